#include <base/acpi.h>
#include <base/little_endian.h>
#include <base/mem.h>
#include <base/numa.h>

#define SRAT_ENTRIES 48u
#define SLIT_ENTRIES 44u
#define ENABLED      1u

enum { SRAT_APIC, SRAT_MEMORY, SRAT_X2APIC };

struct decoder {
    struct topology *t;
    struct numa_ranges *ranges;
    uint32_t domains[NUMA_NODES_MAX]; /* the firmware's number of each node */
    bool failed;
};

static uint32_t checked_length(const uint8_t *table, const char signature[4])
{
    const uint32_t length = table ? acpi_table_length(table) : 0;
    return acpi_table_check(table, length, signature) == E_OK ? length : 0;
}

static uint8_t node_of(struct decoder *d, uint32_t domain)
{
    uint8_t node = 0;
    while (node < d->t->numa_nodes && d->domains[node] != domain)
        node++;
    if (node == NUMA_NODES_MAX)
        d->failed = true;
    else if (node == d->t->numa_nodes)
        d->domains[d->t->numa_nodes++] = domain;
    return node;
}

static void place_cpu(struct decoder *d, uint32_t apic_id, uint32_t domain)
{
    const uint8_t node = node_of(d, domain);
    for (uint32_t cpu = 0; cpu < d->t->cpus; cpu++)
        if (d->t->apic_ids[cpu] == apic_id)
            d->t->numa_node_of[cpu] = node;
}

static void place_memory(struct decoder *d, uint64_t base, uint32_t domain)
{
    struct numa_ranges *r = d->ranges;
    if (r->count == NUMA_RANGES_MAX) {
        d->failed = true;
        return;
    }
    uint32_t i = r->count++;
    for (; i > 0 && r->at[i - 1].base > base; i--)
        r->at[i] = r->at[i - 1];
    r->at[i] = (struct numa_range){base, node_of(d, domain)};
}

/* Reads either the entries of memory or those of CPUs. Revision 1 has 8-bit domains. */
static void read_entries(struct decoder *d, const uint8_t *srat, uint32_t length, bool of_memory)
{
    for (uint32_t at = SRAT_ENTRIES; at + 2 <= length && !d->failed; at += srat[at + 1]) {
        const uint8_t *e = srat + at;
        const uint32_t domain_bits = srat[8] < 2 ? UINT8_MAX : UINT32_MAX;
        if (e[1] < 2 || at + e[1] > length)
            d->failed = true;
        else if (of_memory && e[0] == SRAT_MEMORY && e[1] >= 40 && e[28] & ENABLED && get_le64(e + 16))
            place_memory(d, get_le64(e + 8), get_le32(e + 2) & domain_bits);
        else if (!of_memory && e[0] == SRAT_APIC && e[1] >= 16 && e[4] & ENABLED)
            place_cpu(d, e[3], (get_le32(e + 8) >> 8 << 8 | e[2]) & domain_bits);
        else if (!of_memory && e[0] == SRAT_X2APIC && e[1] >= 24 && e[12] & ENABLED)
            place_cpu(d, get_le32(e + 8), get_le32(e + 4));
    }
}

static uint8_t distance(const uint8_t *slit, uint32_t length, uint32_t from, uint32_t to)
{
    const uint64_t count = length >= SLIT_ENTRIES ? get_le32(slit + ACPI_HEADER_BYTES) : 0;
    const uint64_t at = SLIT_ENTRIES + from * count + to;
    if (from == to)
        return NUMA_LOCAL;
    return from < count && to < count && at < length && slit[at] > NUMA_LOCAL ? slit[at] : 2 * NUMA_LOCAL;
}

bool numa_decode(const void *srat, const void *slit, struct topology *t, struct numa_ranges *ranges_out)
{
    const uint32_t srat_length = checked_length(srat, "SRAT"), slit_length = checked_length(slit, "SLIT");
    struct decoder d = {.t = t, .ranges = ranges_out, .failed = srat && !srat_length};
    t->numa_nodes = ranges_out->count = 0;
    read_entries(&d, srat, srat_length, false);
    read_entries(&d, srat, srat_length, true);
    if (d.failed || !ranges_out->count) {
        t->numa_nodes = ranges_out->count = 1;
        ranges_out->at[0] = (struct numa_range){0};
        memset(t->numa_node_of, 0, sizeof t->numa_node_of);
    }
    for (uint32_t from = 0; from < t->numa_nodes; from++)
        for (uint32_t to = 0; to < t->numa_nodes; to++)
            t->distances[from][to] = distance(slit, slit_length, d.domains[from], d.domains[to]);
    return !d.failed;
}
