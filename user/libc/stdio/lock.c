/* Locks of streams. The lock word holds the owner's number; lockcount counts its calls of flockfile. */
#include "musl/stream.h"

#include <locale.h>
#include <os/syscall.h>

__thread struct stream_user __stream_user;
__thread locale_t __locale_override;

void __stream_user_start(void)
{
    static unsigned users;
    __stream_user.tid = (int)(__atomic_fetch_add(&users, 1, __ATOMIC_RELAXED) % (MAYBE_WAITERS - 1)) + 1;
}

void __futexwait(volatile int *word, int expected, int private)
{
    (void)os_futex_wait((const uint32_t *)word, (uint32_t)expected, DEADLINE_NEVER);
}

void __wake(volatile int *word, int count, int private)
{
    os_futex_wake((const uint32_t *)word, (uint32_t)count);
}

/* The caller may hold the lock already without a count: in a signal handler, or in a function of fopencookie. The count
 * then goes below zero, and funlockfile leaves the lock to the interrupted call. */
static void count_lock(FILE *f, bool acquired)
{
    f->lockcount = acquired ? 1 : f->lockcount + (f->lockcount > 0 ? 1 : -1);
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
