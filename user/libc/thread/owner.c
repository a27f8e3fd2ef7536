/* Threads as owners of locks in shared memory. abi/held_locks.h has the format. */
#include <abi/held_locks.h>
#include <shoal/process_calls.h>
#include <shoal/runtime.h>
#include <unistd.h>

#include "process/process.h"

/* The first thread's id is the pid. The others' lie above all pids. They fit a lock's 30 bits, and bit 28 is clear so
 * that Linux's CPU clock ids for them are negative. */
#define THREAD_ID_FIRST 0x28000000u
#define THREAD_IDS      0x08000000u

uint32_t shoal_thread_id(void)
{
    volatile struct held_locks *held = held_locks_of(os_ipc_buffer());
    struct thread_info info = {0};
    if (held->owner)
        return held->owner;
    if (os_self()->handle == os_startup_handle(STARTUP_THREAD))
        return held->owner = (uint32_t)getpid();
    os_control(os_self()->handle, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0);
    return held->owner = THREAD_ID_FIRST + info.serial % THREAD_IDS;
}

pid_t gettid(void)
{
    return (pid_t)shoal_thread_id();
}

void shoal_release_held_locks(void)
{
    os_syscall(SYS_futex, FUTEX_OP_RELEASE_HELD, 0, 0, 0, 0, 0);
}

void shared_lock(uint32_t *word)
{
    const uint32_t id = shoal_thread_id();
    held_locks_of(os_ipc_buffer())->word = (uint64_t)word;
    for (;;) {
        uint32_t seen = __atomic_load_n(word, __ATOMIC_RELAXED);
        const bool taken = seen & HELD_OWNER_MASK;
        if (!__atomic_compare_exchange_n(word, &seen, taken ? seen | HELD_WAITERS : id, false, __ATOMIC_ACQUIRE,
                                         __ATOMIC_RELAXED))
            continue;
        if (!taken)
            return;
        os_futex_wait(word, seen | HELD_WAITERS, DEADLINE_NEVER);
    }
}

void shared_unlock(uint32_t *word)
{
    if (__atomic_exchange_n(word, 0, __ATOMIC_RELEASE) & HELD_WAITERS)
        os_futex_wake(word, UINT32_MAX);
    held_locks_of(os_ipc_buffer())->word = 0;
}
