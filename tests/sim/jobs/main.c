/* One seed is a time of commands and faults, and then a calm in which every job has to end. */
#include "job_model.h"

#include <malloc.h>
#include <signal.h>
#include <stdarg.h>

#define NOT_CORRECT 129 /* as tools/check/mutants.py expects */
#define STEPS       600u
#define CALM_ROUNDS 3000u
#define FIRST_DAY_S 1800000000u

#define SEEDS_FOR_ALL_BARRIERS 5000u /* so many must have a loss and a failover at each */

#define HEAP_KEPT_BYTES (16 << 20)

/* Free space changes, so the scheduler admits an MPI job that must wait for more. This is 1G for each task slot. */
#define CALM_SCRATCH_MIB (16u << 10)

bool has_faults, favours_members;
static bool is_traced;
static uint32_t node_count, member_count; /* of --nodes and --members */
static uint64_t seed = 1, passed, random_state;

uint32_t draw(uint32_t bound)
{
    random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(random_state >> 33) % bound;
}

__attribute__((format(printf, 1, 0))) static void say(const char *format, va_list arguments)
{
    fprintf(stderr, "seed %" PRIu64 " at %.3f s: ", seed, (double)s->now_ms / 1000);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
}

void trace(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (is_traced)
        say(format, arguments);
    va_end(arguments);
}

void violated(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    say(format, arguments);
    va_end(arguments);
    printf("FAILED seed %" PRIu64 ": jobs (status %d); see it with --seed %" PRIu64 " --trace", seed, NOT_CORRECT,
           seed);
    if (node_count)
        printf(" --nodes %u", node_count);
    if (member_count)
        printf(" --members %u", member_count);
    putchar('\n');
    printf("%" PRIu64 " passed, 1 failed\n", passed);
    exit(NOT_CORRECT);
}

bool settle(void)
{
    const bool is_committed = plan();
    if (!is_committed)
        trace("a commit fails, and a new scheduler takes over");
    if (!is_committed || draw(16) == 0) {
        compare_settings(is_committed);
        compare_plans(is_committed);
    }
    check_plans();
    check_state();
    return is_committed;
}

static void wait_ms(uint64_t ms)
{
    s->now_ms += ms;
    s->now_s = FIRST_DAY_S + s->now_ms / 1000;
    settle();
}

static void disturb(void)
{
    const uint32_t node = draw_node(), what = draw(8);
    if (!world.fences[node]) {
        node_boot(node);
    } else if (what == 0) {
        node_lose(node);
    } else if (what == 1 || world.drained[node]) {
        world.drained[node] = !world.drained[node];
        trace("node %u is drained: %d", node, world.drained[node]);
    } else if (what == 2) {
        trace("a new scheduler takes over");
        failover();
    } else if (what == 3 && draw(4) == 0) {
        s->level = TABLES_LEVEL_NOW;
        trace("the upgrade is finalized");
    } else {
        world.fail_at = world.commits + 1 + draw(3);
        world.applied = draw(2);
    }
    settle();
}

/* Members need many steps for each checkpoint. */
static void hurry_members(void)
{
    for (uint32_t steps = draw(12); steps; steps--) {
        const uint32_t what = draw(16);
        if (what == 0)
            members_deliver_late_report();
        else if (what < 3)
            node_synchronize(draw_node());
        else
            node_work_on_members(draw_node());
    }
}

static void step(void)
{
    const uint32_t what = draw(20);
    if (favours_members)
        hurry_members();
    if (what == 0)
        disturb();
    else if (what == 1)
        wait_ms(draw(4000));
    else if (what == 2)
        send_submission();
    else if (what < 5)
        node_synchronize(draw_node());
    else if (what < 7)
        node_work(draw_node());
    else
        send_message();
}

/* ---- the calm ---- */

static void repair(void)
{
    has_faults = false;
    world.fail_at = 0;
    plans_relax();
    EACH_NODE_OF (node, &world.nodes) {
        world.drained[node] = false;
        world.scratch[node].mib = CALM_SCRATCH_MIB;
        if (!world.fences[node])
            node_boot(node);
        sched_label(s, node, "fast=yes");
    }
    for (const struct sched_owner *owner = s->owners; owner; owner = owner->next)
        sched_set_limits(s, owner->user, (1u << JOB_LIMITS) - 1, (uint64_t[JOB_LIMITS]){0}, world.refusal);
    for (uint32_t i = 0; i < s->job_count; i++) {
        struct sched_job *each = s->jobs[i];
        sched_suspend(s, each, false, false, world.refusal);
        sched_set_ranks(s, each, "", 1u << JOB_RANK_FROZEN, (uint64_t[JOB_RANK_SETTINGS]){0}, true, world.refusal);
        if (!world.refusal[0])
            note_settings(each, EVERY_RANK, JOB_RANK_FROZEN, 0);
        if (each->periodic || !each->count || each->spec.restart == JOB_RESTART_ALWAYS) {
            model_of(each->id)->was_stopped = true;
            sched_stop(s, each);
        }
    }
    settle();
}

static uint64_t unfinished_job(void)
{
    for (uint32_t i = 0; i < s->job_count; i++)
        if (!s->jobs[i]->finished)
            return s->jobs[i]->id;
    return 0;
}

static void work_off(uint64_t (*remaining)(void), const char *otherwise)
{
    for (uint32_t round = 0; remaining(); round++) {
        if (round == CALM_ROUNDS)
            violated("job %" PRIu64 " %s: %s", remaining(), otherwise, job(remaining()).reason);
        EACH_NODE_OF (node, &world.nodes) {
            if (node_count > NODES && node_is_idle(node))
                continue;
            node_synchronize(node);
            node_work(node);
        }
        wait_ms(1000);
    }
}

static void run_seed(void)
{
    random_state = seed * 0x9e3779b97f4a7c15ull;
    s->now_ms = 0;
    if (member_count) {
        run_large_cut(member_count);
        return;
    }
    world_with_history();
    s->level = draw(4) || node_count > NODES_MAX ? TABLES_LEVEL_NOW : LEVEL_PREVIOUS_RELEASE;
    favours_members = draw(3) == 0;
    rules_reset();
    members_reset();
    nodes_reset(node_count, seed);
    plans_reset();
    wait_ms(1);
    has_faults = true;
    for (uint32_t steps = 1 + draw(2 * STEPS); steps; steps--)
        step();
    trace("the calm begins");
    repair();
    work_off(job_with_checkpoint, "has a saved task that never continues");
    for (uint32_t i = 0; i < s->job_count; i++)
        send_hold(s->jobs[i], false, true);
    wait_ms(2 * 86400000ull); /* beyond every --begin */
    work_off(unfinished_job, "never ends");
    note_archive();
    check_history();
    while (s->job_count)
        sched_remove(s, s->jobs[0]);
    settle();
    failover(); /* which fails if a record has outlived its job */
}

/* abort() raises the signal itself, so any function is safe here. */
static void name_seed(int signal_number)
{
    violated("an assertion has failed");
}

static void show_by_barrier(const char *what, const uint64_t counts[BARRIERS])
{
    printf("%s at each barrier:", what);
    for (enum barrier barrier = BARRIER_PLACED; barrier < BARRIERS; barrier++)
        printf(" %" PRIu64, counts[barrier]);
    putchar('\n');
    for (enum barrier barrier = BARRIER_PLACED; barrier < BARRIERS; barrier++)
        CHECK(counts[barrier] || passed < SEEDS_FOR_ALL_BARRIERS || node_count);
}

static void show_member_counts(void)
{
    printf("members: %" PRIu64 " checkpoints, %" PRIu64 " restores, %" PRIu64 " undos, %" PRIu64
           " results spoiled by a loss\n",
           member_counts.checkpoints, member_counts.restores, member_counts.undos, member_counts.spoiled);
    show_by_barrier("losses", member_counts.losses);
    show_by_barrier("failovers", member_counts.failovers);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 1;
    for (int i = 1; i < argc; i++) {
        is_traced |= strcmp(argv[i], "--trace") == 0;
        if (strcmp(argv[i - 1], "--seed") == 0)
            seed = strtoull(argv[i], NULL, 10);
        if (strcmp(argv[i - 1], "--nodes") == 0)
            node_count = (uint32_t)strtoul(argv[i], NULL, 10);
        if (strcmp(argv[i - 1], "--members") == 0)
            member_count = (uint32_t)strtoul(argv[i], NULL, 10);
        if (strcmp(argv[i - 1], "--seeds") == 0)
            seeds = strtoull(argv[i], NULL, 10);
    }
    CHECK(!node_count || (node_count >= NODES && node_count <= CLUSTER_NODES_MAX));
    CHECK(!member_count || (member_count >= NODES && member_count <= CLUSTER_NODES_MAX));
    mallopt(M_MMAP_THRESHOLD, HEAP_KEPT_BYTES); /* each new scheduler allocates its arrays by node */
    mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    sigaction(SIGABRT, &(struct sigaction){.sa_handler = name_seed}, NULL);
    for (; passed < seeds; passed++, seed++)
        run_seed();
    if (!member_count)
        show_member_counts();
    printf("%" PRIu64 " passed, 0 failed\n", passed);
    return 0;
}
