/* NUMA nodes from the firmware's SRAT and SLIT. Pure. */
#pragma once

#include <abi/topology.h>

#define NUMA_RANGES_MAX 128u

/* Sorted by address. Each reaches to the next one. */
struct numa_ranges {
    uint32_t count;
    struct numa_range {
        uint64_t base;
        uint32_t node;
    } at[NUMA_RANGES_MAX];
};

/* Fills in the nodes and distances of `t`, which has its CPUs. Either table may be NULL. Nodes are numbered as Linux
 * numbers them. If the SRAT is damaged or exceeds the limits, the result is false and describes one node. */
bool numa_decode(const void *srat, const void *slit, struct topology *t, struct numa_ranges *ranges_out);
