/* steps --seeds COUNT [--seed FIRST]: steps of random shapes, each with at most one fault.
 * steps --job NODES RANKS [OPTION NUMBER]...: one job, with RANKS on each node. It prints figures. The options are
 *   --key-bytes, --agent-ns, --rank-ns, --slow (the factor for one node) and --lose-at-ms (one node). */
#include "sim.h"

#include <abi/cluster.h>
#include <abi/info.h>
#include <abi/job.h>
#include <abi/node_set.h>
#include <base/time_units.h>
#include <sched/step.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RANDOM_NODES_MAX 150u

/* 10 Gbit/s are 0.8 ns for a byte, and the cipher and the copies take about as long again.
 * `make bench-scale` replaces the prices of an agent and a rank with those of a live guest. */
static const struct scenario plain = {.prices = {.agent_ns = NS_PER_MS,
                                                 .rank_ns = NS_PER_MS,
                                                 .key_ns = 200,
                                                 .latency_ns = 100 * NS_PER_US,
                                                 .byte_ns = 2,
                                                 .loss_ns = 5 * NS_PER_S,
                                                 .line_ns = 10 * NS_PER_US},
                                      .branches = AGENT_BRANCHES,
                                      .keeps_keys = 1,
                                      .message_bytes = 65536,
                                      .slow_position = NO_FAULT,
                                      .unstartable_position = NO_FAULT,
                                      .faulty_rank = NO_FAULT};

/* ---- random steps ---- */

static void choose_layout(struct random *r, struct agent_layout *layout)
{
    const uint32_t nodes = 1 + random_below(r, random_below(r, 2) ? RANDOM_NODES_MAX : 4),
                   each = 1 + random_below(r, 3);
    for (uint32_t position = 0; position < nodes; position++)
        agent_layout_add(layout, position, each);
    for (uint32_t more = random_below(r, 2) ? random_below(r, nodes) : 0; more; more--)
        agent_layout_add(layout, random_below(r, nodes), 1);
}

static void choose_fault(struct random *r, struct scenario *s)
{
    const uint32_t kind = random_below(r, 6), position = random_below(r, s->layout.positions);
    const uint64_t at_ns = 1 + random_below(r, 10 * NS_PER_MS);
    if (kind == 0) {
        s->lost_position = position;
        s->lost_at_ns = at_ns;
    } else if (kind == 1) {
        s->unstartable_position = position;
    } else if (kind == 2) {
        s->cancel_at_ns = at_ns;
    } else if (kind == 3 && s->key_bytes && s->layout.ranks > 1) {
        s->faulty_rank = random_below(r, s->layout.ranks);
        s->fault = (enum rank_fault)random_below(r, RANK_FAULTS);
    }
}

/* The first failure that srun sees is the cause, and never one of its consequences. */
static void check_cause(const struct scenario *s, const struct outcome *o)
{
    static const uint32_t statuses[] = {[RANK_FAILS] = 7, [RANK_ABORTS] = 5, [RANK_SKIPS_FINALIZE] = 1};
    const struct agent_event *first = &o->first_failure;
    if (s->lost_at_ns)
        REQUIRE(!first->kind || (first->kind != AGENT_FAILED && first->end.node == s->nodes[s->lost_position]),
                "the lost node is not the step's cause");
    else if (s->unstartable_position != NO_FAULT)
        REQUIRE(first->kind == AGENT_NOT_STARTED && first->end.node == s->nodes[s->unstartable_position],
                "the agent that could not start is not the step's cause");
    else if (s->cancel_at_ns)
        REQUIRE(!first->kind || first->end.cause == EXIT_KILLED, "a cancelled step has another cause");
    else if (s->faulty_rank != NO_FAULT && s->fault == RANK_SKIPS_INIT)
        REQUIRE(o->succeeded == 1 && !o->exchanged, "ranks have passed a barrier that one has never entered");
    else if (s->faulty_rank != NO_FAULT)
        REQUIRE(first->kind == AGENT_FAILED && first->end.rank == s->faulty_rank &&
                    first->end.code == statuses[s->fault],
                "the failed rank is not the step's cause");
    else
        REQUIRE(!first->kind && (!s->key_bytes || o->exchanged == s->layout.ranks),
                "a step without a fault has failed");
}

static void run_seed(void)
{
    uint32_t nodes[RANDOM_NODES_MAX];
    struct random r = {seed};
    struct scenario s = plain;
    choose_layout(&r, &s.layout);
    for (uint32_t position = 0; position < s.layout.positions; position++)
        nodes[position] = CLUSTER_NODES_MAX - 3 * position;
    s.nodes = nodes;
    if (random_below(&r, 3) == 0)
        s.branches = 1 + random_below(&r, 4);
    s.key_bytes = random_below(&r, 4) ? 8 + random_below(&r, 400) : 0;
    s.lines = random_below(&r, random_below(&r, 8) || s.layout.ranks > 100 ? 3 : 300);
    s.keeps_keys = 1 + s.layout.positions / 8;
    if (s.layout.ranks < 50)
        s.message_bytes = 20 + random_below(&r, 3000);
    s.slow_position = random_below(&r, s.layout.positions);
    s.slowness = 1 + random_below(&r, 20);
    choose_fault(&r, &s);
    const struct outcome o = run_step(&s);
    check_cause(&s, &o);
    agent_layout_free(&s.layout);
}

/* ---- one job ---- */

static uint64_t option(char **words, const char *name, uint64_t otherwise)
{
    for (; words[0] && words[1]; words++)
        if (strcmp(words[0], name) == 0)
            return strtoull(words[1], NULL, 10);
    return otherwise;
}

/* What srun keeps for each node outside lib/agent: its task, its rows as a member and in the scheduler, and its entries
 * in the arrays of srun_layout.c and root.c. */
#define NODE_ROWS_BYTES                                                                                                \
    (sizeof(struct task_row) + sizeof(struct cluster_node) + sizeof(struct job_node_row) +                             \
     sizeof(struct sched_step_node) + sizeof(struct sched_step_part) + sizeof(struct agent_site) + sizeof(uint64_t) +  \
     3 * sizeof(uint32_t))

static void measure_job(uint32_t nodes, uint32_t each, char **options)
{
    struct scenario s = plain;
    for (uint32_t position = 0; position < nodes; position++)
        agent_layout_add(&s.layout, position, each);
    s.key_bytes = (uint32_t)option(options, "--key-bytes", 200);
    s.prices.agent_ns = option(options, "--agent-ns", s.prices.agent_ns);
    s.prices.rank_ns = option(options, "--rank-ns", s.prices.rank_ns);
    s.keeps_keys = 1 + nodes / 4;
    s.slow_position = s.lost_position = nodes - nodes / AGENT_BRANCHES - 1; /* among 1,000, it has children */
    s.slowness = (uint32_t)option(options, "--slow", 1);
    s.lost_at_ns = option(options, "--lose-at-ms", 0) * NS_PER_MS;
    const struct job_outcome job = run_job(&s);
    check_cause(&s, &job.step);
    REQUIRE(job.has_succeeded == !s.lost_at_ns, "the job's state does not follow from its step");
    printf("figure exchange_s %.3f\nfigure done_s %.3f\n", (double)job.step.exchanged_ns / NS_PER_S,
           (double)job.step.done_ns / NS_PER_S);
    printf("figure root_sent_bytes %llu\nfigure root_heap_bytes %llu\nfigure root_events %llu\nfigure commits %u\n",
           (unsigned long long)job.step.root_sent_bytes, (unsigned long long)job.step.root_peak_bytes,
           (unsigned long long)job.step.root_events, job.commits);
    printf("figure root_rows_bytes %zu\n", nodes * NODE_ROWS_BYTES);
    agent_layout_free(&s.layout);
}

int main(int argc, char **argv)
{
    if (argc >= 4 && strcmp(argv[1], "--job") == 0) {
        measure_job((uint32_t)strtoul(argv[2], NULL, 10), (uint32_t)strtoul(argv[3], NULL, 10), argv + 4);
        return 0;
    }
    const uint64_t first = option(argv, "--seed", 1), count = option(argv, "--seeds", 1);
    for (seed = first; seed < first + count; seed++)
        run_seed();
    printf("%llu seeds passed\n", (unsigned long long)count);
    return 0;
}
