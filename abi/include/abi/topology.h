/* The CPUs and NUMA nodes of a machine, and sets of CPUs. */
#pragma once

#include <abi/types.h>

#define CPU_MASK_BITS  256u
#define CPU_MASK_WORDS (CPU_MASK_BITS / 64)
#define NUMA_NODES_MAX 32u
#define NUMA_LOCAL     10u /* the distance of a NUMA node from itself */

struct cpu_mask {
    uint64_t words[CPU_MASK_WORDS];
};

/* An APIC id holds the numbers of a CPU's thread, core and socket, from the lowest bits up. */
struct topology {
    uint32_t cpus, numa_nodes;
    uint32_t thread_bits;
    uint32_t unused_mib; /* as in struct boot_info */
    uint32_t apic_ids[CPU_MASK_BITS];
    uint8_t numa_node_of[CPU_MASK_BITS];
    uint8_t distances[NUMA_NODES_MAX][NUMA_NODES_MAX];
    uint64_t total_pages[NUMA_NODES_MAX], free_pages[NUMA_NODES_MAX];
};

static inline bool cpu_mask_has(const struct cpu_mask *mask, uint32_t cpu)
{
    return mask->words[cpu / 64] >> cpu % 64 & 1;
}

static inline void cpu_mask_add(struct cpu_mask *mask, uint32_t cpu)
{
    mask->words[cpu / 64] |= 1ull << cpu % 64;
}

/* In a 64-bit mask, bit n stands for CPUs n, n + 64, n + 128 and n + 192. */
static inline struct cpu_mask cpu_mask_widen(uint64_t bits)
{
    return (struct cpu_mask){{bits, bits, bits, bits}};
}

static inline uint64_t cpu_mask_fold(const struct cpu_mask *mask)
{
    return mask->words[0] | mask->words[1] | mask->words[2] | mask->words[3];
}
