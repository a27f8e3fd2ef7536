/* The size of a NIC's receive ring. It holds the frames that arrive at full speed while the driver waits for a CPU. */
#pragma once

#include <stdint.h>

enum { RECEIVE_RING_MIN = 256, RECEIVE_RING_MAX = 4096 };

/* Returns a power of two. The speed is the NIC's highest, because a ring cannot change when the link does. */
static inline uint32_t receive_ring_entries(uint32_t megabits_per_s)
{
    enum { WAIT_US = 2000, FRAME_BITS = 1538 * 8 };
    const uint64_t frames = (uint64_t)megabits_per_s * WAIT_US / FRAME_BITS;
    uint32_t entries = RECEIVE_RING_MIN;
    while (entries < frames && entries < RECEIVE_RING_MAX)
        entries *= 2;
    return entries;
}
