/* Locks of streams. The lock word holds the owner's number; lockcount counts its calls of flockfile. */
#include "musl/stream.h"

#include <os/service.h>
#include <os/syscall.h>

#include "libc.h"
#include "stdio/streams.h"

#define LAST_WAIT_MS 1000u

__thread struct stream_user __stream_user;

void __stream_user_start(void)
{
    static unsigned users;
    __stream_user.tid = (int)(__atomic_fetch_add(&users, 1, __ATOMIC_RELAXED) % (MAYBE_WAITERS - 1)) + 1;
}

/* An exiting thread breaks a lock that its owner keeps without writing, so that the output is not lost. */
void __futexwait(volatile int *word, int expected, int private)
{
    const FILE *f = (const FILE *)((const char *)word - offsetof(FILE, lock));
    const uint64_t deadline = __stream_user.exiting ? os_deadline_ms(LAST_WAIT_MS) : DEADLINE_NEVER;
    if (os_futex_wait((const uint32_t *)word, (uint32_t)expected, deadline) == E_TIMED_OUT && !f->writing)
        __sync_bool_compare_and_swap(word, expected, 0);
}

void __wake(volatile int *word, int count, int private)
{
    os_futex_wake((const uint32_t *)word, (uint32_t)count);
}

/* The caller may hold the lock already without a count: in a signal handler, or in a function of fopencookie. The count
 * then goes below zero, and funlockfile leaves the lock to the interrupted call. */
static void count_lock(FILE *f, bool acquired)
{
    if (acquired)
        f->lockcount = 1;
    else
        f->lockcount += f->lockcount > 0 ? 1 : -1;
}

void flockfile(FILE *f)
{
    count_lock(f, __lockfile(f));
}

int ftrylockfile(FILE *f)
{
    const int self = __pthread_self()->tid;
    const bool held = (f->lock & ~MAYBE_WAITERS) == self;
    if (!held && !__sync_bool_compare_and_swap(&f->lock, 0, self))
        return -1;
    count_lock(f, !held);
    return 0;
}

void funlockfile(FILE *f)
{
    if (f->lockcount < 0)
        f->lockcount++;
    else if (f->lockcount && --f->lockcount == 0)
        __unlockfile(f);
}

/* A lock of flockfile is left to the program's cleanup handlers. */
static void release_interrupted(FILE *f)
{
    if (f && f->lock > 0 && (f->lock & ~MAYBE_WAITERS) == __stream_user.tid && !f->lockcount)
        __unlockfile(f);
}

void streams_thread_ending(void)
{
    release_interrupted(__stream_user.reading);
    for (FILE *f = __standard_streams; f < __standard_streams + 3; f++) /* an asynchronous cancellation in printf */
        release_interrupted(f);
}
