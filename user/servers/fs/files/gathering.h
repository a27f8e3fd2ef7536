/* Lets those that sync one file in step share a commit. The first to arrive waits for the others, but no longer than
 * the last commit took. So a wait in vain at most doubles a sync, and a lone writer never waits. */
#pragma once

#include "peers/rpc.h"

struct PACKED gathering {
    uint32_t met;      /* how many were in the last commit, or arrived during it */
    uint32_t expected; /* the most that met in the last two, since the last may have had only a latecomer */
    uint64_t patience;
};

/* gathering.c has the rules. */
struct sync_rounds {
    uint32_t user;
    uint32_t syncs;   /* of that user, from their arrival until their commit has ended */
    uint32_t waiting; /* of those, in the present round */
    uint32_t number;  /* of the present round */
    bool had_company; /* the last round had several syncs */
    uint64_t commit_time, ends_at, limit_at;
    struct event ended;
};

struct gathered_sync {
    bool is_counted; /* in `syncs` */
    uint64_t began_at;
};

/* For a commit that has just ended. */
static inline struct gathering gathering_after(struct gathering before, uint32_t met, uint64_t began_at)
{
    return (struct gathering){met, (uint32_t)larger(met, before.met), smaller(host_now() - began_at, HEDGE_DELAY)};
}

/* Gives each field the larger of its two values. */
static inline struct gathering gathering_union(struct gathering a, struct gathering b)
{
    return (struct gathering){(uint32_t)larger(a.met, b.met), (uint32_t)larger(a.expected, b.expected),
                              larger(a.patience, b.patience)};
}
