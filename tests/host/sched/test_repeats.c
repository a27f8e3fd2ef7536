/* A task is repeated unasked only on the files that it first found. */
#include "world.h"

#include <sched/outcome.h>

#define BATCH "cpu=1;note=slurm=sbatch"
#define DATA  (1u << REACH_DATA)

enum event { LOSS, PREEMPTION, EVICTION, EVENTS };
enum sequel { REPEATED, UNDONE, FAILED };

static uint64_t id;

static const struct sched_task *task(uint32_t rank)
{
    const struct sched_task *found = sched_find(s, id)->tasks;
    while (found->row.rank != rank)
        found = found->next;
    return found;
}

/* As sbatch does, in this release and in 0.8. */
static void begin(uint32_t level, const char *options, enum sched_rerun rerun)
{
    world_with_history();
    s->level = level;
    struct sched_spec spec = *spec_of(options);
    spec.rerun_lost = rerun;
    id = sched_submit(s, &spec, world.refusal);
    CHECK(id && plan());
}

/* What the task's node is told. */
static uint32_t flags(uint32_t rank)
{
    struct task_row rows[8];
    const struct task_row *own = &task(rank)->row;
    const uint32_t count = sched_changes(s, own->node, own->fence, &(uint64_t){0}, rows, 8);
    for (uint32_t i = 0; i < count; i++)
        if (rows[i].job == id && rows[i].rank == rank)
            return rows[i].flags;
    CHECK(!"it is placed");
    return 0;
}

static void act(uint32_t rank, uint32_t deeds)
{
    const struct task_row *t = &task(rank)->row;
    CHECK(!sched_reach(s, t->node, t->fence, id, t->allocation, 0, deeds, &(uint32_t){0}) && plan());
    failover();
}

static void end(uint32_t rank, uint32_t cause, uint32_t code)
{
    tell(task(rank), (struct task_news){.report = {.cause = cause, .code = code}});
    pass_time(70000);
}

static void suffer(uint32_t rank, enum event event)
{
    if (event == LOSS) {
        world.fences[task(rank)->row.node] += NODES;
        plan();
    } else if (event == PREEMPTION) {
        const uint64_t urgent = submit("name=urgent;priority=5;cpu=1;count=3");
        CHECK(obey_stops() > 0);
        exit_all(urgent, 0);
    } else {
        end(rank, EXIT_MEMORY, EXIT_MEMORY_NODE);
    }
    obey_stops();
    failover();
    pass_time(70000);
}

static enum sequel sequel(void)
{
    if (job(id).state == JOB_FAILED)
        return FAILED;
    return flags(0) & TASK_OWES_UNDO ? UNDONE : REPEATED;
}

static uint32_t outcome(uint32_t rank)
{
    return sched_outcome_of(&task(rank)->row, task(rank)->row.cause == EXIT_MEMORY ? 137 : -1, false).state;
}

static void test_the_trace_decides(void)
{
    static const uint32_t outcomes[EVENTS] = {OUTCOME_NODE_FAIL, OUTCOME_PREEMPTED, OUTCOME_OUT_OF_MEMORY};
    static const struct {
        uint32_t deeds;
        enum sequel sequel;
    } cases[] = {{0, REPEATED},
                 {1u << REACH_CLIENT, REPEATED},
                 {DATA, UNDONE},
                 {DATA | TRACE_LATE, FAILED},
                 {DATA | 1u << REACH_CLIENT, FAILED},
                 {1u << REACH_UNJOURNALED, FAILED},
                 {1u << REACH_STATE, FAILED},
                 {1u << REACH_WORK, FAILED}};
    for (enum event event = 0; event < EVENTS; event++) {
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            begin(LEVEL_FRESH_STARTS, BATCH, SCHED_RERUN_FRESH);
            CHECK_EQUAL(flags(0), TASK_WATCHED);
            act(0, cases[i].deeds);
            suffer(0, event);
            CHECK_EQUAL(sequel(), cases[i].sequel);
            if (cases[i].sequel != FAILED)
                continue;
            CHECK_EQUAL(outcome(0), outcomes[event]);
            CHECK(strstr(job(id).reason, "`job retry` continues"));
            CHECK(sched_retry(s, sched_find(s, id), 0, (uint8_t[JOB_RETRY_RANKS / 8]){1}, world.refusal) && plan());
            CHECK_EQUAL(sequel(), REPEATED);
        }
    }
}

static void test_options_and_levels(void)
{
    static const struct {
        uint32_t level;
        const char *options;
        enum sched_rerun rerun;
        enum sequel sequel;
    } cases[] = {{LEVEL_FRESH_STARTS, BATCH, SCHED_RERUN_ASKED, REPEATED},
                 {LEVEL_FRESH_STARTS, BATCH ";restart=on-failure", SCHED_RERUN_FRESH, REPEATED},
                 {LEVEL_FRESH_STARTS, BATCH, SCHED_RERUN_NO, FAILED},
                 {LEVEL_PREVIOUS_RELEASE, BATCH, SCHED_RERUN_FRESH, FAILED},
                 {LEVEL_PREVIOUS_RELEASE, BATCH, SCHED_RERUN_ASKED, REPEATED},
                 {LEVEL_PREVIOUS_RELEASE, "cpu=1", SCHED_RERUN_FRESH, REPEATED},
                 {LEVEL_PREVIOUS_RELEASE, "cpu=1", SCHED_RERUN_NO, FAILED}};
    for (enum event event = 0; event < EVENTS; event++) {
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            begin(cases[i].level, cases[i].options, cases[i].rerun);
            CHECK_EQUAL(flags(0), 0);
            suffer(0, event);
            CHECK_EQUAL(sequel(), cases[i].sequel);
        }
    }
}

static void test_an_attempt_from_before_the_upgrade_is_not_repeated(void)
{
    begin(LEVEL_PREVIOUS_RELEASE, BATCH, SCHED_RERUN_FRESH);
    s->level = LEVEL_FRESH_STARTS;
    suffer(0, LOSS);
    CHECK_EQUAL(sequel(), FAILED);
}

static void test_a_movable_task_without_checkpoints_is_not_repeated(void)
{
    begin(LEVEL_FRESH_STARTS, BATCH ";movable=yes", SCHED_RERUN_FRESH);
    suffer(0, LOSS);
    CHECK_EQUAL(sequel(), FAILED);
}

static void test_a_task_that_ends_before_its_preemption_keeps_its_result(void)
{
    begin(LEVEL_FRESH_STARTS, BATCH, SCHED_RERUN_FRESH);
    act(0, DATA | TRACE_LATE);
    submit("name=urgent;priority=5;cpu=1;count=3");
    CHECK_EQUAL(task(0)->row.stop, TASK_STOP_PREEMPT);
    end(0, EXIT_EXITED, 0);
    CHECK_EQUAL(job(id).state, JOB_SUCCEEDED);
}

static void begin_undo(void)
{
    begin(LEVEL_FRESH_STARTS, BATCH, SCHED_RERUN_FRESH);
    act(0, DATA);
    suffer(0, LOSS);
}

static void test_an_undo_is_owed_until_it_is_done(void)
{
    for (enum event event = 0; event < EVENTS; event++) {
        begin_undo();
        suffer(0, event);
        CHECK_EQUAL(sequel(), UNDONE);
        act(0, 0);
        suffer(0, event);
        CHECK_EQUAL(sequel(), REPEATED);
    }
}

static void test_an_undo_that_fails_ends_the_task(void)
{
    begin_undo();
    end(0, TASK_UNRESTORABLE, LOSS_INEXACT);
    CHECK(sequel() == FAILED && outcome(0) == OUTCOME_NODE_FAIL);
    begin_undo();
    uint32_t tries = 0;
    for (; sequel() == UNDONE && tries < 100; tries++)
        end(0, TASK_NOT_RESTORED, 0);
    CHECK(tries > 3 && sequel() == FAILED && task(0)->row.cause == TASK_UNRESTORABLE);
}

static void test_the_elements_of_a_large_array_differ(void)
{
    begin(LEVEL_FRESH_STARTS, BATCH ";count=100", SCHED_RERUN_FRESH);
    act(1, DATA);
    act(2, DATA | TRACE_LATE);
    for (uint32_t node = 1; node <= NODES; node++)
        world.fences[node] += NODES;
    plan();
    CHECK(flags(0) == TASK_WATCHED && flags(1) == (TASK_WATCHED | TASK_OWES_UNDO) && job(id).failed == 1);
}

static void test_every_rank_of_an_allocation_counts(void)
{
    static const struct {
        uint32_t rank, deeds;
        bool has_succeeded;
        enum sequel sequel;
    } cases[] = {{0, 0, false, REPEATED},
                 {0, DATA, false, UNDONE},
                 {0, DATA, true, FAILED},
                 {0, 1u << REACH_WORK, false, FAILED},
                 {2, DATA | 1u << REACH_UNJOURNALED, false, FAILED}};
    for (enum event event = 0; event < EVENTS; event++) {
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            begin(LEVEL_FRESH_STARTS, BATCH ";nodes=3", SCHED_RERUN_FRESH);
            act(cases[i].rank, cases[i].deeds);
            if (cases[i].has_succeeded)
                end(0, EXIT_EXITED, 0);
            suffer(1, event);
            CHECK_EQUAL(sequel(), cases[i].sequel);
        }
    }
}

int main(void)
{
    RUN(test_the_trace_decides);
    RUN(test_options_and_levels);
    RUN(test_an_attempt_from_before_the_upgrade_is_not_repeated);
    RUN(test_a_movable_task_without_checkpoints_is_not_repeated);
    RUN(test_a_task_that_ends_before_its_preemption_keeps_its_result);
    RUN(test_an_undo_is_owed_until_it_is_done);
    RUN(test_an_undo_that_fails_ends_the_task);
    RUN(test_the_elements_of_a_large_array_differ);
    RUN(test_every_rank_of_an_allocation_counts);
    return 0;
}
