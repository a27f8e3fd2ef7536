#include "model_tlb.h"

#include <arch/x86_64/cpu/features.h>
#include <test/check.h>

#define ENTRIES 1024u
#define DROP_IF(condition)                                                                                             \
    for (uint32_t i = here()->count; i-- > 0;) {                                                                       \
        struct entry *e = &here()->entries[i];                                                                         \
        if (condition)                                                                                                 \
            *e = here()->entries[--here()->count];                                                                     \
    }

struct entry {
    enum cached kind;
    bool global;
    uint64_t pcid, address, value;
};

static struct processor {
    uint64_t cr3, cr4;
    uint32_t count;
    struct entry entries[ENTRIES];
} processors[MODEL_CPUS];

struct cpu *model_cpu;
uint32_t model_misses;

static struct processor *here(void)
{
    return &processors[model_cpu->index];
}

static bool is_current(const struct entry *e)
{
    return e->pcid == (here()->cr3 & CR3_PCID);
}

void model_reset(uint64_t cr4)
{
    *here() = (struct processor){.cr4 = cr4};
}

uint64_t model_root(void)
{
    return here()->cr3 & ~CR3_PCID;
}

void model_cr3_write(uint64_t value)
{
    CHECK((here()->cr4 & CR4_PCIDE) || !(value & (CR3_KEEP | CR3_PCID)));
    here()->cr3 = value & ~CR3_KEEP;
    if (!(value & CR3_KEEP))
        DROP_IF(is_current(e) && !e->global);
}

uint64_t model_cr4_read(void)
{
    return here()->cr4;
}

void model_cr4_write(uint64_t value)
{
    CHECK(features.pcid || !(value & CR4_PCIDE));
    if ((value ^ here()->cr4) & CR4_PGE)
        here()->count = 0;
    here()->cr4 = value;
}

void model_invlpg(uint64_t address)
{
    DROP_IF(is_current(e) && (e->address == address || e->kind == CACHED_TABLE));
    if (!features.invlpg_misses_globals)
        DROP_IF(e->global && e->address == address);
}

void model_invpcid(uint64_t kind, uint64_t pcid, uint64_t address)
{
    CHECK(features.invpcid && pcid <= CR3_PCID && (here()->cr4 & CR4_PCIDE));
    DROP_IF(e->pcid == pcid && !e->global && (kind == INVPCID_CONTEXT || e->address == address));
}

uint64_t model_look_up(enum cached kind, uint64_t address, uint64_t in_memory)
{
    struct processor *p = here();
    for (const struct entry *e = p->entries; e < p->entries + p->count; e++)
        if (e->address == address && e->kind == kind && (e->global || is_current(e)))
            return e->value;
    if (!in_memory)
        return 0;
    CHECK(p->count < ENTRIES);
    const bool global = address >= USER_END && (p->cr4 & CR4_PGE);
    p->entries[p->count++] = (struct entry){kind, global, p->cr3 & CR3_PCID, address, in_memory};
    if (kind == CACHED_PAGE)
        model_misses++;
    return in_memory;
}
