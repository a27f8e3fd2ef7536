/* A rate limit that allows bursts. Threads that share one need a lock. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct rate {
    uint32_t per_second, burst;
    uint64_t paid_until_ns; /* when the events so far would have ended at the steady rate */
};

/* Counts one event. Returns false, and counts nothing, if it exceeds the limit. */
static inline bool rate_admit(struct rate *rate, uint64_t now_ns)
{
    uint64_t cost_ns = 1000000000u / rate->per_second;
    uint64_t until_ns = (rate->paid_until_ns > now_ns ? rate->paid_until_ns : now_ns) + cost_ns;
    if (until_ns - now_ns > cost_ns * rate->burst)
        return false;
    rate->paid_until_ns = until_ns;
    return true;
}
