/* The counters of /proc/PID/io. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Each array has reading first. */
struct io_counts {
    uint64_t bytes[2], calls[2], data_bytes[2];
};
extern struct io_counts io_counts;

/* Counts a call, and returns its result. */
static inline long counted(bool writes, long moved)
{
    __atomic_fetch_add(&io_counts.calls[writes], 1, __ATOMIC_RELAXED);
    if (moved > 0)
        __atomic_fetch_add(&io_counts.bytes[writes], (uint64_t)moved, __ATOMIC_RELAXED);
    return moved;
}

void io_counts_publish(void);
void io_counts_before_exec(void);
