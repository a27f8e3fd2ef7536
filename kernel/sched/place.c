/* Where a thread should run, without a look at every CPU.
 *
 * - Each NUMA node has a mask of its idle CPUs, and one of those with queued threads. The second is exact for the
 * holder of the kernel lock. The first is a hint: a CPU joins it each time that it finds nothing to run, and whoever
 * gives it a thread takes it out.
 * - A thread's *home* is the node from which it has taken most of its pages, once that node leads by HOME_PAGES. With
 *   less, a core of its own is worth more to it. So new threads spread over all sockets before they fill their memory.
 * - A thread takes any idle CPU at home. Otherwise an idle core goes before the idle sibling of a busy one, and then
 * the nearer node goes first. */
#include "place.h"

#include <base/mem.h>
#include <kernel/process.h>

#include "sched_local.h"

#define HOME_PAGES 256u

static struct numa_node {
    alignas(64) struct cpu_mask cpus[CPU_CLASSES]; /* the two that change fill one cache line */
    uint8_t nearest[NUMA_NODES_MAX];               /* all nodes by distance, itself first */
} nodes[NUMA_NODES_MAX];
static uint32_t node_count;
static uint8_t siblings[CPUS_MAX]; /* cpu.sibling, away from the cache lines that their CPUs write */

void place_mark(enum cpu_class kind, uint32_t cpu, bool is_member)
{
    uint64_t *word = &nodes[node_of(cpu)].cpus[kind].words[cpu / 64];
    const uint64_t bit = 1ull << cpu % 64;
    if (is_member && !(peek(*word) & bit))
        __atomic_fetch_or(word, bit, __ATOMIC_SEQ_CST);
    else if (!is_member && (peek(*word) & bit))
        __atomic_fetch_and(word, ~bit, __ATOMIC_SEQ_CST);
}

static bool has_nothing_to_do(uint32_t cpu)
{
    const struct cpu *c = cpu_get(cpu);
    return is_idle(c) && !peek(c->ready) && !peek(mailboxes[cpu].has_mail);
}

static void sort_by_distance(uint32_t origin)
{
    const uint8_t *distances = topology.distances[origin];
    uint8_t *nearest = nodes[origin].nearest;
    for (uint32_t i = 0; i < node_count; i++) {
        const uint32_t node = (origin + i) % node_count;
        uint32_t at = i;
        for (; at > 1 && distances[nearest[at - 1]] > distances[node]; at--)
            nearest[at] = nearest[at - 1];
        nearest[at] = (uint8_t)node;
    }
}

void place_survey(uint32_t online_count)
{
    memset(nodes, 0, sizeof nodes);
    node_count = topology.numa_nodes ? topology.numa_nodes : 1;
    for (uint32_t node = 0; node < node_count; node++)
        sort_by_distance(node);
    for (uint32_t cpu = 0; cpu < online_count; cpu++) {
        siblings[cpu] = (uint8_t)cpu_get(cpu)->sibling;
        place_mark(CPUS_ONLINE, cpu, true);
        place_mark(CPUS_IDLE, cpu, has_nothing_to_do(cpu));
        place_mark(CPUS_QUEUED, cpu, online_count > 1 && cpu_get(cpu)->ready); /* a lone CPU does not keep it up */
    }
}

static struct cpu_mask members(uint32_t node, enum cpu_class kind, const struct cpu_mask *allowed)
{
    struct cpu_mask mask;
    for (uint32_t i = 0; i < CPU_MASK_WORDS; i++)
        mask.words[i] = peek(nodes[node].cpus[kind].words[i]) & (allowed ? allowed->words[i] : UINT64_MAX);
    return mask;
}

uint32_t place_next(struct cpu_walk *walk)
{
    while (!cpu_mask_fold(&walk->left)) {
        if (walk->nodes_begun == node_count)
            return NO_CPU;
        walk->left = members(nodes[walk->origin].nearest[walk->nodes_begun++], walk->kind, walk->allowed);
    }
    uint32_t word = walk->from / 64;
    uint64_t bits = walk->left.words[word] & UINT64_MAX << walk->from % 64;
    while (!bits) {
        word = (word + 1) % CPU_MASK_WORDS;
        bits = walk->left.words[word];
    }
    walk->left.words[word] ^= bits & -bits;
    return word * 64 + (uint32_t)__builtin_ctzll(bits);
}

uint32_t place_origin(const struct thread *t)
{
    return t->has_home ? t->home : node_of(t->cpu);
}

/* What speaks against an idle CPU. They add up, and the lowest sum is best. */
enum { BUSY_SIBLING = 1, AWAY = 2, UNAVAILABLE = 4 };

static uint32_t drawbacks(const struct thread *t, uint32_t cpu)
{
    const uint32_t of_place = is_away(t, cpu) ? AWAY : 0;
    for (uint32_t other = siblings[cpu]; other != cpu; other = siblings[other])
        if (!(peek(nodes[node_of(other)].cpus[CPUS_IDLE].words[other / 64]) >> other % 64 & 1))
            return of_place + BUSY_SIBLING;
    return of_place;
}

/* Its last CPU is asked directly: if the thread was mailed there, that CPU has left the mask for its sake. */
uint32_t place_idle_cpu(const struct thread *t)
{
    uint32_t best = NO_CPU, least = UNAVAILABLE;
    if (may_run_on(t, t->cpu) && has_nothing_to_do(t->cpu)) {
        best = t->cpu;
        least = drawbacks(t, best);
    }
    struct cpu_walk walk = {.kind = CPUS_IDLE, .origin = place_origin(t), .allowed = &t->affinity};
    while (least) {
        const uint32_t cpu = place_next(&walk);
        if (cpu == NO_CPU || (least <= AWAY && is_away(t, cpu)))
            break;
        const uint32_t sum = drawbacks(t, cpu);
        if (sum < least && has_nothing_to_do(cpu)) {
            best = cpu;
            least = sum;
        }
    }
    return best;
}

void place_review_home(struct thread *t)
{
    const struct cpu_mask usable = members(t->home, CPUS_ONLINE, &t->affinity);
    t->has_home = t->home_lead_pages >= HOME_PAGES && cpu_mask_fold(&usable);
}

/* A majority vote. Freed pages are not seen here, so the lead is limited to what the Budget still pays for. */
void place_note_pages(struct thread *t, uint32_t pages)
{
    if (node_count == 1)
        return;
    const uint64_t most = t->process->object.budget->used / PAGE_BYTES + HOME_PAGES;
    const uint64_t lead = t->home_lead_pages < most ? t->home_lead_pages : most;
    if (t->home == node_of(t->cpu)) {
        t->home_lead_pages = lead + pages;
    } else if (lead >= pages) {
        t->home_lead_pages = lead - pages;
    } else {
        t->home = (uint8_t)node_of(t->cpu);
        t->home_lead_pages = pages - lead;
    }
    place_review_home(t);
}
