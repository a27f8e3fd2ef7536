/* Robust mutexes. The lock word holds the owner's id, and each thread keeps a list of those that it holds, linked
 * through their `owner` fields. The kernel walks it when the thread ends (abi/held_locks.h).
 *
 * A mutex is named in `in_progress` while its word and the list disagree. Its health changes only under the lock. */
#include <abi/held_locks.h>
#include <shoal/runtime.h>
#include <stddef.h>

#include "process/process.h"
#include "thread/robust.h"

enum { HEALTHY, INCONSISTENT, UNRECOVERABLE };

static __thread struct held_list held;
static __thread unsigned held_count;

static uint64_t *entry_of(pthread_mutex_t *mutex)
{
    return (uint64_t *)&mutex->owner;
}

/* A new thread has no list yet, and a forked child holds nothing. */
static void begin(pthread_mutex_t *mutex)
{
    volatile struct held_locks *registered = held_locks_of(os_ipc_buffer());
    if (!registered->list) {
        const int64_t word_offset =
            (int64_t)offsetof(pthread_mutex_t, lock) - (int64_t)offsetof(pthread_mutex_t, owner);
        held = (struct held_list){.first = (uint64_t)&held, .word_offset = word_offset};
        held_count = 0;
        __atomic_signal_fence(__ATOMIC_SEQ_CST);
        registered->list = (uint64_t)&held;
    }
    held.in_progress = (uint64_t)entry_of(mutex);
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}

static int end(int error)
{
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    held.in_progress = 0;
    return error;
}

/* Wakes all, because the one who comes first cannot know whether others still wait. */
static void release(pthread_mutex_t *mutex)
{
    if (__atomic_exchange_n(&mutex->lock, 0, __ATOMIC_RELEASE) & HELD_WAITERS)
        os_futex_wake(&mutex->lock, UINT32_MAX);
}

bool robust_is_own(const pthread_mutex_t *mutex)
{
    return (__atomic_load_n(&mutex->lock, __ATOMIC_RELAXED) & HELD_OWNER_MASK) == shoal_thread_id();
}

int robust_lock(pthread_mutex_t *mutex, uint64_t deadline)
{
    const uint32_t id = shoal_thread_id();
    uint32_t seen;
    begin(mutex);
    if (held_count == HELD_LIST_MAX)
        return end(EAGAIN);
    for (;;) {
        seen = __atomic_load_n(&mutex->lock, __ATOMIC_RELAXED);
        const bool taken = seen & HELD_OWNER_MASK;
        if (taken && deadline == DEADLINE_POLL)
            return end(ETIMEDOUT);
        if (!__sync_bool_compare_and_swap(&mutex->lock, seen, taken ? seen | HELD_WAITERS : id))
            continue;
        if (!taken)
            break;
        if (os_futex_wait(&mutex->lock, seen | HELD_WAITERS, deadline) == E_TIMED_OUT)
            return end(ETIMEDOUT);
    }
    if (mutex->health == UNRECOVERABLE) {
        release(mutex);
        return end(ENOTRECOVERABLE);
    }
    *entry_of(mutex) = held.first;
    __atomic_store_n(&held.first, (uint64_t)entry_of(mutex), __ATOMIC_RELEASE);
    held_count++;
    mutex->health = seen & HELD_OWNER_DIED ? INCONSISTENT : HEALTHY;
    return end(mutex->health == INCONSISTENT ? EOWNERDEAD : 0);
}

void robust_unlock(pthread_mutex_t *mutex)
{
    uint64_t *link = &held.first;
    begin(mutex);
    while (*link != (uint64_t)entry_of(mutex))
        link = (uint64_t *)*link;
    *link = *entry_of(mutex);
    held_count--;
    if (mutex->health == INCONSISTENT)
        mutex->health = UNRECOVERABLE;
    release(mutex);
    end(0);
}

int pthread_mutex_consistent(pthread_mutex_t *mutex)
{
    if (!(mutex->type & MUTEX_ROBUST) || !robust_is_own(mutex) || mutex->health != INCONSISTENT)
        return EINVAL;
    mutex->health = HEALTHY;
    return 0;
}

int pthread_mutexattr_setrobust(pthread_mutexattr_t *attributes, int robust)
{
    if (robust != PTHREAD_MUTEX_STALLED && robust != PTHREAD_MUTEX_ROBUST)
        return EINVAL;
    attributes->type = robust ? attributes->type | MUTEX_ROBUST : attributes->type & ~MUTEX_ROBUST;
    return 0;
}

int pthread_mutexattr_getrobust(const pthread_mutexattr_t *restrict attributes, int *restrict robust)
{
    *robust = attributes->type & MUTEX_ROBUST ? PTHREAD_MUTEX_ROBUST : PTHREAD_MUTEX_STALLED;
    return 0;
}
