#include "topology.h"

#include <idl/process.h>
#include <shoal/affinity.h>
#include <string.h>

#include "processor.h"

struct topology topology_now(void)
{
    struct topology t = {.cpus = shoal_cpu_count(), .numa_nodes = 1};
    (void)process_topology(shoal_process_server(), DEADLINE_NEVER, &t, sizeof t, NULL);
    return t;
}

uint32_t numa_node_of(uint32_t cpu)
{
    const struct topology t = topology_now();
    return t.numa_node_of[cpu];
}

uint32_t nodes_with_memory(void)
{
    const struct topology t = topology_now();
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < t.numa_nodes; node++)
        nodes |= (uint32_t)(t.total_pages[node] > 0) << node;
    return nodes ? nodes : 1;
}

int topology_next_number(const char *pattern, size_t length, int outer, int least)
{
    if (strncmp(pattern, SYS_CPU "cpu#", length) == 0)
        return least < (int)shoal_cpu_count() ? least : -1;
    if (strncmp(pattern, SYS_CPU "cpu#/cache/index#", length) == 0)
        return outer < (int)shoal_cpu_count() && cache_at((uint32_t)least).type ? least : -1;
    const struct topology t = topology_now();
    if (strncmp(pattern, SYS_CPU "cpu#/node#", length) == 0)
        return outer < (int)t.cpus && least <= t.numa_node_of[outer] ? t.numa_node_of[outer] : -1;
    if (strncmp(pattern, SYS_NODE "node#", length) == 0)
        return least < (int)t.numa_nodes ? least : -1;
    for (int cpu = least; cpu < (int)t.cpus; cpu++)
        if (t.numa_node_of[cpu] == outer)
            return cpu;
    return -1;
}

/* ---- sets ---- */

void write_ranges(FILE *to, const struct cpu_mask *mask, uint32_t count)
{
    const char *separator = "";
    for (uint32_t first = 0, last; first < count; first = last + 1) {
        last = first;
        if (!cpu_mask_has(mask, first))
            continue;
        while (last + 1 < count && cpu_mask_has(mask, last + 1))
            last++;
        fprintf(to, last > first ? "%s%u-%u" : "%s%u", separator, first, last);
        separator = ",";
    }
    fputc('\n', to);
}

void write_bitmap(FILE *to, const struct cpu_mask *mask, uint32_t count)
{
    for (uint32_t bit = count, digit = 0; bit-- > 0;) {
        digit = digit << 1 | cpu_mask_has(mask, bit);
        if (bit % 4 == 0)
            fprintf(to, bit && bit % 32 == 0 ? "%x," : "%x", digit & 15);
    }
    fputc('\n', to);
}

static uint32_t bits_of(const struct topology *t, const struct proc_subject *s, int group)
{
    if (group == OF_CORE)
        return t->thread_bits;
    if (group == OF_CACHE)
        return cache_at((uint32_t)s->number).bits;
    if (group == OF_DIE)
        return die_bits();
    return socket_bits();
}

static uint32_t apic_id_of(const struct topology *t, const struct proc_subject *s, int group)
{
    return t->apic_ids[group == OF_CACHE ? s->outer : s->number];
}

static bool is_member(const struct topology *t, const struct proc_subject *s, int group, uint32_t bits, uint32_t n)
{
    switch (group) {
    case OF_NODE:
        return t->numa_node_of[n] == s->number;
    case ALL_CPUS:
    case ALL_NODES:
        return true;
    case NODES_WITH_CPUS:
        return memchr(t->numa_node_of, (int)n, t->cpus);
    case NODES_WITH_MEMORY:
        return t->total_pages[n];
    default:
        return (t->apic_ids[n] ^ apic_id_of(t, s, group)) >> bits == 0;
    }
}

static void write_group(FILE *to, const struct proc_subject *s, int group,
                        void (*write_set)(FILE *, const struct cpu_mask *, uint32_t))
{
    const struct topology t = topology_now();
    const uint32_t count = group >= ALL_NODES ? t.numa_nodes : t.cpus;
    const uint32_t bits = group <= OF_CACHE ? bits_of(&t, s, group) : 0;
    struct cpu_mask mask = {0};
    for (uint32_t n = 0; n < count; n++)
        if (is_member(&t, s, group, bits, n))
            cpu_mask_add(&mask, n);
    write_set(to, &mask, count);
}

void write_group_list(FILE *to, const struct proc_subject *s, int group)
{
    write_group(to, s, group, write_ranges);
}

void write_group_map(FILE *to, const struct proc_subject *s, int group)
{
    write_group(to, s, group, write_bitmap);
}

/* Cores and dies are numbered within their socket. */
void write_group_id(FILE *to, const struct proc_subject *s, int group)
{
    const struct topology t = topology_now();
    const uint32_t id = apic_id_of(&t, s, group);
    fprintf(to, "%u\n", (group < OF_SOCKET ? id % (1u << socket_bits()) : id) >> bits_of(&t, s, group));
}

/* ---- single values ---- */

void write_cache_field(FILE *to, const struct proc_subject *s, int offset)
{
    static const char *const types[] = {"", "Data", "Instruction", "Unified"};
    const struct cache c = cache_at((uint32_t)s->number);
    uint32_t value;
    memcpy(&value, (const char *)&c + offset, sizeof value);
    if (offset == offsetof(struct cache, type))
        fprintf(to, "%s\n", types[value]);
    else
        fprintf(to, offset == offsetof(struct cache, kib) ? "%uK\n" : "%u\n", value);
}

void write_cpu_link(FILE *to, int cpu)
{
    fprintf(to, "../../cpu/cpu%d", cpu);
}

void write_node_link(FILE *to, int node)
{
    fprintf(to, "../../node/node%d", node);
}

void write_node_distances(FILE *to, int node)
{
    const struct topology t = topology_now();
    for (uint32_t other = 0; other < t.numa_nodes; other++)
        fprintf(to, other + 1 < t.numa_nodes ? "%u " : "%u\n", t.distances[node][other]);
}

void write_node_memory(FILE *to, int node)
{
    const struct topology t = topology_now();
    const uint64_t total_kib = t.total_pages[node] * PAGE_BYTES / 1024,
                   free_kib = t.free_pages[node] * PAGE_BYTES / 1024;
    fprintf(to, "Node %d MemTotal:       %8lu kB\n", node, total_kib);
    fprintf(to, "Node %d MemFree:        %8lu kB\n", node, free_kib);
    fprintf(to, "Node %d MemUsed:        %8lu kB\n", node, total_kib - free_kib);
}

void write_smt_active(FILE *to, int unused)
{
    const struct topology t = topology_now();
    bool active = false;
    for (uint32_t cpu = 1; cpu < t.cpus; cpu++)
        active |= (t.apic_ids[cpu] ^ t.apic_ids[0]) >> t.thread_bits == 0;
    fprintf(to, "%d\n", active);
}
