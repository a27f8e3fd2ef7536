/* Futexes. Every user of a futex must tolerate a spurious wake-up, so a wake that selects waiters by bits wakes them
 * all. Locks with priority inheritance exclude, but lend no priority. */
#include <abi/futex_requeue.h>
#include <abi/held_locks.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <unistd.h>

#include "../linux.h"

enum {
    WAIT = 0,
    WAKE = 1,
    REMOVED_FD = 2,
    REQUEUE = 3,
    CMP_REQUEUE = 4,
    WAKE_OP = 5,
    LOCK_PI = 6,
    UNLOCK_PI = 7,
    TRYLOCK_PI = 8,
    WAIT_BITSET = 9,
    WAKE_BITSET = 10,
    LOCK_PI2 = 13,
    PRIVATE = 128,
    REALTIME = 256
};

static uint64_t deadline_at(const struct timespec *time, bool realtime)
{
    if (!time)
        return DEADLINE_NEVER;
    return shoal_deadline_at(realtime ? CLOCK_REALTIME : CLOCK_MONOTONIC, guest_timespec(time));
}

static long wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    const long value = -shoal_errno(shoal_futex_wait(word, expected, deadline));
    return deadline == DEADLINE_NEVER ? value : never_restarted(value);
}

static long wake(const uint32_t *word, uint32_t count)
{
    return os_futex_wake(word, (int)count > 0 ? count : 1);
}

/* If the kernel cannot move the waiters, they are woken. */
static long requeue(const uint32_t *word, uint32_t to_wake, uint32_t to_move, const uint32_t *other, uint64_t expected)
{
    if ((int)to_wake < 0 || (int)to_move < 0)
        return -EINVAL;
    const struct sys_result done =
        os_syscall(SYS_futex, FUTEX_OP_REQUEUE, (uint64_t)word, to_wake, to_move, (uint64_t)other, expected);
    if (!done.err)
        return (long)done.value;
    return expected > UINT32_MAX || *IN(word) == expected ? (long)os_futex_wake(word, to_wake + to_move) : -EAGAIN;
}

static long wake_and_change(const uint32_t *word, uint32_t count, uint32_t *other, uint32_t other_count, uint32_t code)
{
    enum { SHIFTED = 8 };
    const uint32_t change = code >> 28 & 7, comparison = code >> 24 & 15;
    const int limit = (int)(code << 20) >> 20, plain = (int)(code << 8) >> 20; /* both are signed 12-bit fields */
    const uint32_t operand = code >> 28 & SHIFTED ? 1u << (plain & 31) : (uint32_t)plain;
    uint32_t old = *OUT(other);
    if (change > 4 || comparison > 5)
        return -ENOSYS;
    for (bool done = false; !done;) {
        const uint32_t results[] = {operand, old + operand, old | operand, old & ~operand, old ^ operand};
        done = __atomic_compare_exchange_n(other, &old, results[change], false, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED);
    }
    const int was = (int)old;
    const bool holds[] = {was == limit, was != limit, was<limit, was <= limit, was> limit, was >= limit};
    return wake(word, count) + (holds[comparison] ? wake(other, other_count) : 0);
}

/* A thread that has waited keeps HELD_WAITERS set, so that its unlock wakes the next. */
static long lock_owned(uint32_t *word, uint64_t deadline, bool only_try)
{
    for (uint32_t waited = 0;;) {
        uint32_t seen = __atomic_load_n(word, __ATOMIC_RELAXED);
        const uint32_t owner = seen & HELD_OWNER_MASK;
        if (owner == (uint32_t)task.id)
            return -EDEADLK;
        if (owner && only_try)
            return -EAGAIN;
        const uint32_t wanted = owner ? seen | HELD_WAITERS : seen | waited | (uint32_t)task.id;
        if (!__atomic_compare_exchange_n(word, &seen, wanted, false, __ATOMIC_ACQUIRE, __ATOMIC_RELAXED))
            continue;
        if (!owner)
            return 0;
        const err_t err = shoal_futex_wait(word, wanted, deadline);
        if (err == E_TIMED_OUT)
            return -ETIMEDOUT;
        if (err == E_INTERRUPTED) { /* this call starts again after any handler */
            call_restart();
            return -NO_RESULT;
        }
        waited = HELD_WAITERS;
    }
}

static long unlock_owned(uint32_t *word)
{
    if ((*word & HELD_OWNER_MASK) != (uint32_t)task.id)
        return -EPERM;
    __atomic_store_n(word, 0, __ATOMIC_RELEASE);
    os_futex_wake(word, UINT32_MAX);
    return 0;
}

/* A private word is known by its address alone, and need not be mapped. */
static void check_word(const uint32_t *word, unsigned operation)
{
    if ((uint64_t)word % sizeof *word)
        call_fail(EINVAL);
    if (!(operation & PRIVATE))
        IN(word);
}

LINUX_CALL(futex, uint32_t *word, unsigned operation, int value, const struct timespec *timeout, uint32_t *other,
           unsigned third)
{
    const unsigned command = operation & ~(PRIVATE | REALTIME);
    const uint32_t first = (uint32_t)value, second = (uint32_t)(uint64_t)timeout;
    if ((operation & REALTIME) && command != WAIT_BITSET && command != LOCK_PI2)
        return -ENOSYS;
    if ((command == WAIT_BITSET || command == WAKE_BITSET) && !third)
        return -EINVAL;
    if (command <= LOCK_PI2 && command != REMOVED_FD)
        check_word(word, operation);
    if (command >= REQUEUE && command <= WAKE_OP)
        check_word(other, operation);
    switch (command) {
    case WAIT:
        return wait(word, first, timeout ? shoal_deadline_after(guest_timespec(timeout)) : DEADLINE_NEVER);
    case WAIT_BITSET:
        return wait(word, first, deadline_at(timeout, operation & REALTIME));
    case WAKE:
        return wake(word, first);
    case WAKE_BITSET:
        return wake(word, third == UINT32_MAX ? first : INT32_MAX);
    case REQUEUE:
    case CMP_REQUEUE:
        return requeue(word, first, second, other, command == REQUEUE ? UINT64_MAX : third);
    case WAKE_OP:
        return wake_and_change(word, first, other, second, third);
    case LOCK_PI:
    case LOCK_PI2:
        return lock_owned(OUT(word), deadline_at(timeout, command == LOCK_PI || (operation & REALTIME)), false);
    case TRYLOCK_PI:
        return lock_owned(OUT(word), DEADLINE_POLL, true);
    case UNLOCK_PI:
        return unlock_owned(OUT(word));
    default:
        return unsupported(ENOSYS, "operation", command);
    }
}

/* ---- robust mutexes ---- */

LINUX_CALL(set_robust_list, struct held_list *head, size_t bytes)
{
    if (bytes != sizeof *head)
        return -EINVAL;
    held_locks_of(os_ipc_buffer())->list = (uint64_t)head;
    return 0;
}

LINUX_CALL(get_robust_list, pid_t thread, struct held_list **head, size_t *bytes)
{
    runtime_lock();
    const struct task *own = task_find(thread);
    const uint64_t list = own ? held_locks_of(own->ipc)->list : 0;
    runtime_unlock();
    if (!own)
        return getpgid(thread) < 0 ? -ESRCH : -EPERM;
    *OUT(head) = (struct held_list *)list;
    *OUT(bytes) = sizeof **head;
    return 0;
}
