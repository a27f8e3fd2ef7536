/* The files that describe CPUs, caches and NUMA nodes. A task can move, so they are never cached. */
#pragma once

#include <abi/topology.h>

#include "proc.h"

#define SYS_CPU  "/sys/devices/system/cpu/"
#define SYS_NODE "/sys/devices/system/node/"

/* A set of CPUs, or from ALL_NODES on, of NUMA nodes. */
enum group { OF_CORE, OF_DIE, OF_SOCKET, OF_CACHE, OF_NODE, ALL_CPUS, ALL_NODES, NODES_WITH_CPUS, NODES_WITH_MEMORY };

/* ---- topology.c ---- */

struct topology topology_now(void);
uint32_t numa_node_of(uint32_t cpu);
uint32_t nodes_with_memory(void); /* a bit for each NUMA node */
/* The lowest number from `least` on for the # at the end of the pattern, or -1. `outer` is the number before it. */
int topology_next_number(const char *pattern, size_t length, int outer, int least);
/* The first `count` bits in Linux's two formats, each as a line. */
void write_ranges(FILE *to, const struct cpu_mask *mask, uint32_t count);
void write_bitmap(FILE *to, const struct cpu_mask *mask, uint32_t count);

part_writer write_group_list, write_group_map, write_group_id; /* the part is an enum group */
part_writer write_cache_field;                                 /* an offset in struct cache */
void write_cpu_link(FILE *to, int cpu);
void write_node_link(FILE *to, int node);
void write_node_distances(FILE *to, int node);
void write_node_memory(FILE *to, int node);
void write_smt_active(FILE *to, int unused);

/* ---- cpuinfo.c ---- */

void write_cpus(FILE *to, int unused);
