/* For tools/shoalbench/scale_jobs.py: the CPU time in which the scheduler places an element of an array. Commits are
 * encoded and then discarded. Each figure is the best of several rounds. */
#include <time.h>

#include "world.h"

#define CPUS     8u
#define ROUNDS   7u
#define ELEMENTS 16000u /* in each round, at any size */
#define REFILLS  200u

static err_t discard(void *context, const struct sched_record *records, uint32_t count)
{
    return E_OK;
}

static uint64_t cpu_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* Returns the time of the submission and of the pass that fills an empty cluster. */
static uint64_t fill(uint32_t nodes)
{
    const struct sched_spec *spec = spec_of("count=1000000;cpu=1");
    sched_clear(s);
    for (uint32_t n = 1; n <= nodes; n++) {
        *sched_add_node(s, n) = (struct sched_node){.node = n, .up = true};
        sched_register(s, n, n, 64ull << 30, CPUS);
    }
    CHECK(sched_plan(s) == E_OK);
    const uint64_t begin = cpu_ns();
    CHECK(sched_submit(s, spec, world.refusal) && sched_plan(s) == E_OK);
    const uint64_t end = cpu_ns();
    CHECK_EQUAL(s->jobs[0]->allocated, nodes * CPUS);
    return end - begin;
}

static uint64_t fill_ns(uint32_t nodes)
{
    uint64_t ns = 0, placed = 0;
    for (; placed < ELEMENTS; placed += (uint64_t)nodes * CPUS)
        ns += fill(nodes);
    return ns / placed;
}

/* On a full cluster, one task ends, and a whole pass replaces it. */
static uint64_t refill_ns(uint32_t nodes)
{
    (void)fill(nodes);
    const uint64_t begin = cpu_ns();
    for (uint32_t i = 0; i < REFILLS; i++) {
        tell(s->on_node[i % nodes], (struct task_news){.report.cause = EXIT_EXITED});
        CHECK(sched_plan(s) == E_OK);
    }
    const uint64_t end = cpu_ns();
    CHECK(s->jobs[0]->succeeded == REFILLS && s->jobs[0]->allocated == nodes * CPUS);
    return (end - begin) / REFILLS;
}

static uint64_t best_of(uint64_t (*measure)(uint32_t nodes), uint32_t nodes)
{
    uint64_t best = UINT64_MAX;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        const uint64_t ns = measure(nodes);
        if (ns < best)
            best = ns;
    }
    return best;
}

int main(int argc, char **argv)
{
    s->host = (struct sched_host){.allocate = malloc, .release = free, .commit = discard};
    s->level = TABLES_LEVEL_NOW;
    for (int i = 1; i < argc; i++) {
        const uint32_t nodes = (uint32_t)strtoul(argv[i], NULL, 10);
        CHECK(node_number_is_valid(nodes));
        printf("%u %" PRIu64 " %" PRIu64 "\n", nodes, best_of(fill_ns, nodes), best_of(refill_ns, nodes));
    }
    return 0;
}
