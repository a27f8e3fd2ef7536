/* See rounds.h. */
#include "rounds.h"

#include <stddef.h>

#define LITTLE_BYTES     (256u << 10) /* a round that sends less is not worth another */
#define FREE_ROUNDS_MAX  8u
#define LAST_LEVEL_TRIES 3u /* the first still sends what has changed at the level before */
#define LEVELS           (sizeof throttles / sizeof *throttles)

/* The steps are steep, because each that is too mild costs a round of all the pages that the task keeps changing. */
static const struct throttle throttles[] = {
    {.run_ns = 10000000, .stop_ns = 40000000},
    {.run_ns = 2000000, .stop_ns = 100000000},
    {.run_ns = 500000, .stop_ns = 200000000},
};

bool rounds_continue(struct rounds *r, uint64_t bytes, uint64_t sending_ns)
{
    const bool shrinks = !r->count || bytes < r->last_bytes - r->last_bytes / 4;
    const bool halves = bytes <= r->last_bytes / 2;
    r->last_bytes = bytes;
    r->count++;
    r->count_at_level++;
    if (bytes <= LITTLE_BYTES || r->count == ROUNDS_MAX)
        return false;
    if (!r->level && shrinks && r->count < FREE_ROUNDS_MAX)
        return true;
    if (sending_ns <= PAUSE_GOAL_NS)
        return false;
    if (r->level == LEVELS)
        return shrinks || r->count_at_level < LAST_LEVEL_TRIES;
    if (r->level && halves)
        return true;
    r->level++;
    r->count_at_level = 0;
    return true;
}

const struct throttle *rounds_throttle(const struct rounds *r)
{
    return r->level ? &throttles[r->level - 1] : NULL;
}
