/* The CPU and memory use of one allocation over time. A series has a fixed size: when it is full, neighbouring points
 * merge and the interval doubles.
 *
 * A job has one file of series beside its logs, which all may read like its history. It has a slot for each of the
 * first SERIES_RANKS ranks, and as many that the failed ranks beyond those share. A slot has a checksum, so a torn
 * write loses only that series. */
#pragma once

#include <jobs/store.h>

#define SERIES_MAGIC     0x31455355u /* "USE1" */
#define SERIES_POINTS    118u
#define SERIES_RANKS     256u
#define SERIES_PAGE      4096u
#define SERIES_FIRST_MS  1000u
#define SERIES_STORED_MS 10000u /* a shorter series is not stored */

struct usage_point {
    uint32_t millicores, pages; /* the mean and the maximum in its interval */
};

struct usage_series {
    uint32_t magic, crc;
    uint32_t rank, allocation, node;
    uint32_t limit_millicores;
    uint64_t limit_bytes;
    uint64_t interval_ms, elapsed_ms;
    uint64_t cpu_us, open_cpu_us; /* in all, and in the last point */
    uint64_t memory_bytes, peak_bytes;
    struct usage_point points[SERIES_POINTS];
};
static_assert(sizeof(struct usage_series) == 1024, "a stored format");

static inline uint32_t series_count(const struct usage_series *s)
{
    return (uint32_t)((s->elapsed_ms + s->interval_ms - 1) / s->interval_ms);
}

bool series_is_valid(const struct usage_series *s);
/* Adds a measurement. All values but `memory_bytes` count from the start. */
void series_add(struct usage_series *s, uint64_t elapsed_ms, uint64_t cpu_us, uint64_t memory_bytes,
                uint64_t peak_bytes);

/* These block, and return 0 or an errno value. The first keeps a later allocation's series. ENOENT: there is none. */
int series_store(uint64_t job, uint64_t token, struct usage_series *s);
int series_load(uint64_t job, uint64_t token, uint32_t rank, struct usage_series *out);
