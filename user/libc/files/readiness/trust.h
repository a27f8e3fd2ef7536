/* How long a process believes what shared memory says about readiness.
 *
 * A server that ends leaves its memory as it was, so a process asks it again after TRUST_TICKS. A server learns of a
 * closed file later, but before the next call, so a process also asks again after it has closed one or reaped a child.
 * Times are in ticks of the TSC, which takes no system call to read. */
#pragma once

#include <abi/types.h>

#define TRUST_TICKS (1ull << 28) /* 0.1 s at 2.7 GHz */

struct trust {
    uint64_t answered_at;
    uint32_t epoch_asked, epoch_answered;
};

extern uint32_t trust_epoch;

static inline void trust_end_all(void)
{
    __atomic_add_fetch(&trust_epoch, 1, __ATOMIC_SEQ_CST);
}

/* False: ask the server, and call trust_renew. */
static inline bool trust_holds(struct trust *t)
{
    t->epoch_asked = __atomic_load_n(&trust_epoch, __ATOMIC_SEQ_CST);
    return t->epoch_asked == t->epoch_answered && __builtin_ia32_rdtsc() - t->answered_at < TRUST_TICKS;
}

static inline void trust_renew(struct trust *t)
{
    t->answered_at = __builtin_ia32_rdtsc();
    t->epoch_answered = t->epoch_asked;
}
