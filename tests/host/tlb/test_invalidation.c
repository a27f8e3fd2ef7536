/* flush.c and pcid.c on the model, for each kind of processor. A page-table entry is a number that is never used twice,
 * so a new one stands for any change: another frame, fewer rights, or a cleared mark of access. */
#include <arch/x86_64/cpu/features.h>
#include <arch/x86_64/cpu/protection.h>
#include <arch/x86_64/interrupts/apic.h>
#include <arch/x86_64/memory/flush.h>
#include <arch/x86_64/memory/paging.h>
#include <arch/x86_64/memory/pcid.h>
#include <kernel/debug.h>
#include <test/check.h>

#include "model_tlb.h"

enum { SPACES = TLB_SLOTS + 4, BUSY_SPACES = 3, PAGES = 3, STEPS = 10000 };
enum { HAS_PCID = 1, HAS_INVPCID = 2, HAS_ERRATUM = 4, HAS_ISOLATION = 8, KINDS = 16 };

struct machine_cpu machine_cpus[CPUS_MAX];
uint32_t machine_cpu_count = MODEL_CPUS;
struct features features;
struct protection_info protection;

static struct space {
    struct arch_aspace as;
    uint64_t entries[PAGES], table;
} spaces[SPACES];
static uint64_t kernel_entry, last_number;
static uint32_t interrupts;
static struct arch_thread user_thread = {.frame = &(struct trap_frame){0}}, kernel_thread;

void apic_send(uint32_t id, uint32_t vector)
{
    struct cpu *sender = model_cpu;
    model_cpu = &machine_cpus[id].cpu;
    flush_answer();
    model_cpu = sender;
    interrupts++;
}

uint64_t paging_root(void)
{
    return 0;
}

bool kernel_lock_held(void)
{
    return true;
}

void panic(const char *format, ...)
{
    abort();
}

void trace(uint32_t event, uint64_t a, uint64_t b) {}

static uint32_t below(uint32_t limit)
{
    static uint64_t state;
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(state >> 33) % limit;
}

static void change_entries(struct space *s, uint32_t first, uint32_t end)
{
    for (uint32_t page = first; page < end; page++)
        s->entries[page] = ++last_number;
}

/* It has the address and the roots of the one that ended before it. */
static void create(struct space *s)
{
    const uint64_t root = (uint64_t)(s - spaces + 1) * 2 * PAGE_BYTES;
    *s = (struct space){.as = {.root_phys = root, .user_root_phys = root + PAGE_BYTES}, .table = ++last_number};
    change_entries(s, 0, PAGES);
    tlb_outdate(&s->as);
    arch_aspace_claim(&s->as, below(MODEL_CPUS));
}

static void boot(uint32_t kind)
{
    features = (struct features){
        .pcid = kind & HAS_PCID, .invpcid = kind & HAS_INVPCID, .invlpg_misses_globals = kind & HAS_ERRATUM};
    protection.measures = kind & HAS_ISOLATION ? PROTECT_ISOLATION : 0;
    kernel_entry = ++last_number;
    for (uint32_t i = 0; i < MODEL_CPUS; i++) {
        machine_cpus[i] = (struct machine_cpu){.cpu.index = i, .apic_id = i, .online = 1, .running = &kernel_thread};
        model_cpu = &machine_cpus[i].cpu;
        model_reset(protection.measures ? 0 : CR4_PGE);
        tlb_init_cpu();
    }
    for (uint32_t i = 0; i < SPACES; i++)
        create(&spaces[i]);
}

static void check_tables(const struct space *s)
{
    for (uint32_t page = 0; page < PAGES; page++)
        CHECK_EQUAL(model_look_up(CACHED_TABLE, page * PAGE_BYTES, s->table), s->table);
}

static void check_pages(const struct space *s)
{
    check_tables(s);
    for (uint32_t page = 0; page < PAGES; page++)
        CHECK_EQUAL(model_look_up(CACHED_PAGE, page * PAGE_BYTES, s->entries[page]), s->entries[page]);
}

/* Uses every page in the kernel, and then in user mode. The two writes of CR3 are those of trap_entry.S. */
static void run(struct space *s)
{
    struct machine_cpu *m = machine_this();
    m->running = &user_thread;
    if (!below(4))
        arch_aspace_claim(&s->as, m->cpu.index);
    else if (s->as.claimant != m->cpu.index) /* a claimant passes messages without marking itself */
        arch_aspace_mark(&s->as, m->cpu.index);
    if (m->cpu.aspace != &s->as)
        tlb_load(m, &s->as);
    CHECK_EQUAL(model_root(), s->as.root_phys);
    CHECK_EQUAL(model_look_up(CACHED_PAGE, PHYSMAP_BASE, kernel_entry), kernel_entry);
    check_pages(s);
    if (!protection.measures)
        return;
    cr3_write(s->as.user_root_phys | m->user_cr3_bits);
    CHECK_EQUAL(model_look_up(CACHED_PAGE, PHYSMAP_BASE, 0), 0);
    check_pages(s);
    cr3_write(m->kernel_cr3);
}

static void act(struct space *s)
{
    const uint32_t first = below(PAGES), count = 1 + below(PAGES - first);
    switch (below(20)) {
    case 0:
    case 1:
        change_entries(s, first, first + count);
        flush_user(&s->as, first * PAGE_BYTES, below(4) ? count * PAGE_BYTES : HUGE_BYTES);
        break;
    case 2:
        s->table = ++last_number;
        s->as.lost_table = true;
        flush_user(&s->as, 0, PAGE_BYTES);
        break;
    case 3:
        flush_unload(&s->as);
        s->table = ++last_number;
        if (below(2))
            create(s);
        break;
    case 4:
        if (below(8)) /* rarely, since it may empty every TLB and so hide other faults */
            break;
        kernel_entry = ++last_number;
        flush_kernel(PHYSMAP_BASE, PAGE_BYTES);
        break;
    case 5:
        machine_this()->running = &kernel_thread;
        break;
    case 6:
        flush_wait_begin();
        break;
    default:
        run(s);
    }
}

static void test_no_cpu_uses_an_old_translation(void)
{
    for (uint32_t kind = 0; kind < KINDS; kind++) {
        boot(kind);
        for (uint32_t step = 0; step < STEPS; step++) {
            model_cpu = &machine_cpus[below(MODEL_CPUS)].cpu;
            if (model_cpu->aspace) /* even a CPU that waits walks its tables speculatively */
                check_tables((struct space *)model_cpu->aspace);
            flush_wait_end();
            act(&spaces[below(below(4) ? BUSY_SPACES : SPACES)]);
        }
    }
}

static uint32_t misses_of_a_round(void)
{
    model_misses = 0;
    for (uint32_t i = 0; i < TLB_SLOTS; i++)
        run(&spaces[i]);
    return model_misses;
}

static void test_switches_keep_translations(void)
{
    for (uint32_t kind = 0; kind < KINDS; kind++) {
        boot(kind);
        misses_of_a_round();
        misses_of_a_round();
        CHECK_EQUAL(misses_of_a_round() == 0, features.pcid);
    }
}

static void test_a_flush_costs_only_its_pages(void)
{
    for (uint32_t tables = 1; tables <= 2; tables++) {
        boot(HAS_PCID | HAS_INVPCID | (tables == 2 ? HAS_ISOLATION : 0));
        misses_of_a_round();
        flush_user(model_cpu->aspace, 0, PAGE_BYTES);
        CHECK_EQUAL(misses_of_a_round(), tables);
        flush_user(model_cpu->aspace, 0, USER_END);
        CHECK(misses_of_a_round() <= tables * PAGES + 1);
        model_cpu = &machine_cpus[0].cpu;
        interrupts = 0;
        flush_user(&spaces[0].as, 0, PAGE_BYTES);
        CHECK_EQUAL(interrupts, 0);
    }
}

int main(void)
{
    RUN(test_no_cpu_uses_an_old_translation);
    RUN(test_switches_keep_translations);
    RUN(test_a_flush_costs_only_its_pages);
    return 0;
}
