/* Inode numbers that a file can keep on every node.
 *
 * Each server counts on from a random start, so it never gives a number twice. Two servers share a number only if their
 * ranges overlap: with a million files each, that has a probability of 2^-40. */
#pragma once

#include <os/startup.h>
#include <os/syscall.h>

#define OS_INODE_BITS 61

static inline uint64_t os_inode_random_start(void)
{
    uint64_t start = os_clock(CLOCK_ID_REALTIME_NS); /* all that a machine without entropy has */
    (void)os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)&start, sizeof start, 0, 0);
    return start;
}

/* Returns a number of OS_INODE_BITS bits. `*count` starts at 0, and threads may share it.
 *
 * JavaScript rounds such large numbers, so they lie far apart. Their low bits repeat as late as those of a counter,
 * which ftok and the ids of System V need. */
static inline uint64_t os_inode_next(uint64_t *count)
{
    const uint64_t golden_section = 0x13c6ef372fe94f83; /* of the range, and odd */
    uint64_t unset = 0;
    if (!__atomic_load_n(count, __ATOMIC_RELAXED))
        __atomic_compare_exchange_n(count, &unset, os_inode_random_start(), false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
    return __atomic_add_fetch(count, 1, __ATOMIC_RELAXED) * golden_section % (1ull << OS_INODE_BITS);
}
