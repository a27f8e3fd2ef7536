/* Long work runs in slices. Each is followed by a pause of the same length, because the servers that carry heartbeats
 * have a lower priority than this thread. The round after a slice tells how long it took. */
#pragma once

#include <base/compare.h>

#define SLICE_BYTES        65536u /* of a snapshot, captured in one round */
#define SLICE_PAUSE_MIN_NS 200000ull
#define SLICE_PAUSE_MAX_NS 20000000ull

struct pace {
    uint64_t slice_ns, next_ns; /* when the last slice began, and the next is due; 0: not decided yet */
};

static inline void pace_begin_slice(struct pace *p, uint64_t now_ns)
{
    *p = (struct pace){.slice_ns = now_ns};
}

static inline bool pace_is_due(struct pace *p, uint64_t now_ns)
{
    if (!p->next_ns && now_ns > p->slice_ns)
        p->next_ns = now_ns + SLICE_PAUSE_MIN_NS + smaller(now_ns - p->slice_ns, SLICE_PAUSE_MAX_NS);
    return p->next_ns && now_ns >= p->next_ns;
}

static inline uint64_t pace_deadline(const struct pace *p)
{
    return p->next_ns ? p->next_ns : p->slice_ns + 1;
}
