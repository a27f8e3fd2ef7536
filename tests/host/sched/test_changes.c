/* Changes to jobs whose tasks have started, and dependencies by index. tests/sim/jobs has the seeded model. */
#include "world.h"

static void reset(uint32_t level)
{
    world_with_history();
    s->level = level;
}

static struct sched_task *first_task(uint64_t id)
{
    return sched_find(s, id)->tasks;
}

static const char *amend(uint64_t id, const char *options)
{
    sched_amend(s, sched_find(s, id), spec_of(options), true, world.refusal);
    plan();
    return world.refusal;
}

static void suspend(uint64_t id)
{
    const struct task_row *row = &first_task(id)->row;
    sched_suspend(s, sched_find(s, id), true, false, world.refusal);
    CHECK(!sched_move_step(s, row->node, row->fence, id, row->allocation, MOVE_LEFT, 7, "", &(struct move_row){0}));
    tell(first_task(id), (struct task_news){.report.cause = TASK_MOVED});
    plan();
}

/* Returns the specification with which the task continues. */
static const struct sched_spec *resume(uint64_t id)
{
    failover();
    sched_suspend(s, sched_find(s, id), false, false, world.refusal);
    plan();
    const struct sched_task *task = first_task(id);
    CHECK(task->row.flags & TASK_RESUMING && task->move->row.checkpoint == 7 && task->row.attempt == 1);
    return &sched_version(task->job, task->row.version)->spec;
}

static void test_a_saved_task_keeps_its_reservation_and_is_charged_for_it(void)
{
    reset(TABLES_LEVEL_NOW);
    const uint64_t id = submit("movable=yes;mem=60M;count=2;max-running=1");
    suspend(id);
    CHECK(!*amend(id, "movable=yes;mem=8M;count=2"));
    CHECK_EQUAL(resume(id)->memory_bytes, 60 << 20);
    CHECK_EQUAL(job(id).running, 2);
    plan();
    CHECK_EQUAL(sched_find(s, id)->owner->memory_bytes, 68 << 20);
}

static void test_a_saved_task_follows_new_constraints_unless_they_strand_it(void)
{
    for (uint32_t has_other_cpu = 0; has_other_cpu < 2; has_other_cpu++) {
        reset(TABLES_LEVEL_NOW);
        world.cpu_features[3] = has_other_cpu;
        const uint64_t id = submit("movable=yes;node=1");
        suspend(id);
        CHECK(!*amend(id, "movable=yes;node=3"));
        resume(id);
        CHECK_EQUAL(first_task(id)->row.node, has_other_cpu ? 1 : 3);
    }
}

/* Up to release 0.4, an update kept no specification for a saved task. */
static void test_a_job_that_was_updated_before_the_upgrade_continues(void)
{
    reset(LEVEL_PREVIOUS_RELEASE);
    const uint64_t id = submit("movable=yes;env=A=1");
    suspend(id);
    CHECK(!*amend(id, "movable=yes;env=A=1;priority=3"));
    overwrite("l/000000000001.00000", NULL);
    failover();
    CHECK(!sched_find(s, id)->kept && first_task(id)->row.version != sched_find(s, id)->version);
    CHECK(!*amend(id, "movable=yes;env=A=2"));
    CHECK(strcmp(sched_item_next(resume(id), SCHED_ENV, NULL), "A=1") == 0);
}

static void test_updates_leave_no_records_behind(void)
{
    reset(TABLES_LEVEL_NOW);
    const uint64_t id = submit("env=A=1");
    const uint32_t keys = world.keys;
    for (uint32_t i = 0; i <= UINT16_MAX; i++) /* until the numbers wrap */
        CHECK(!*amend(id, "env=A=2") && world.keys == keys + 1);
    CHECK(sched_find(s, id)->version != first_task(id)->row.version);
    exit_all(id, 1);
    CHECK(job(id).state == JOB_FAILED && world.keys == keys);
}

static void test_a_requeue_overrides_a_preemption(void)
{
    reset(TABLES_LEVEL_NOW);
    const uint64_t id = submit("movable=yes;cpu=1;node=1");
    submit("cpu=1;node=1;priority=1");
    CHECK_EQUAL(first_task(id)->row.stop, TASK_STOP_PREEMPT);
    sched_requeue(s, sched_find(s, id), 0, UINT32_MAX, world.refusal);
    CHECK_EQUAL(first_task(id)->row.stop, TASK_STOP_REQUEUE);
}

static void test_after_rank_pairs_indices(void)
{
    reset(TABLES_LEVEL_NOW);
    const uint64_t first = submit("indices=1-2"), second = submit("indices=2;after-rank=1");
    CHECK(!submit("indices=2-3;after-rank=1") && strstr(world.refusal, "no task with the index 3"));
    tell(first_task(first), (struct task_news){.report.cause = EXIT_EXITED});
    plan();
    CHECK_EQUAL(job(second).running, 0);
    exit_all(first, 0);
    CHECK_EQUAL(job(second).running, 1);
}

static void test_after_rank_admits_any_subset_and_pairs_a_plain_array_by_rank(void)
{
    reset(TABLES_LEVEL_NOW);
    submit("count=3");
    submit("hold=yes;indices=0,2,4-40:4,2000-999999");
    CHECK(submit("indices=1-3;after-rank=1") && submit("hold=yes;indices=0-4:2,8-40:8,2000-999998;after-rank=2"));
    CHECK(!submit("indices=4-40:2;after-rank=2") && strstr(world.refusal, "index 6"));
    CHECK(!submit("indices=2000-1000000;after-rank=2") && strstr(world.refusal, "index 1000000"));
}

static void test_a_rank_fails_if_its_partner_is_scaled_away(void)
{
    reset(TABLES_LEVEL_NOW);
    const uint64_t first = submit("count=1000;max-running=1"), second = submit("count=1000;after-rank=1");
    sched_scale(s, sched_find(s, first), 1, world.refusal);
    exit_all(first, 0);
    for (uint32_t pass = 0; pass < 4; pass++)
        archive();
    CHECK(job(second).running == 1 && job(second).failed == 999);
}

static void test_a_retry_that_leaves_a_job_at_max_fails_ends_it(void)
{
    reset(LEVEL_PREVIOUS_RELEASE);
    const uint64_t id = submit("count=4;cpu=1;max-fails=1");
    CHECK(exit_all(id, 1) == 3);
    CHECK(sched_retry(s, sched_find(s, id), 0, (uint8_t[JOB_RETRY_RANKS / 8]){1}, world.refusal) == 1);
    pass_time(60000);
    CHECK(job(id).state == JOB_FAILED);
}

static void test_a_task_that_once_refused_to_move_may_end_during_its_preemption(void)
{
    reset(LEVEL_PREVIOUS_RELEASE);
    const uint64_t id = submit("movable=yes;node=1;cpu=1");
    const struct task_row *row = &first_task(id)->row;
    CHECK(!sched_move_step(s, row->node, row->fence, id, row->allocation, MOVE_REFUSED, 0, "", &(struct move_row){0}));
    submit("node=1;cpu=1;priority=1");
    CHECK(row->stop == TASK_STOP_PREEMPT && exit_all(id, 0) && job(id).state == JOB_SUCCEEDED);
}

int main(void)
{
    RUN(test_a_saved_task_keeps_its_reservation_and_is_charged_for_it);
    RUN(test_a_saved_task_follows_new_constraints_unless_they_strand_it);
    RUN(test_a_job_that_was_updated_before_the_upgrade_continues);
    RUN(test_updates_leave_no_records_behind);
    RUN(test_a_requeue_overrides_a_preemption);
    RUN(test_after_rank_pairs_indices);
    RUN(test_after_rank_admits_any_subset_and_pairs_a_plain_array_by_rank);
    RUN(test_a_rank_fails_if_its_partner_is_scaled_away);
    RUN(test_a_retry_that_leaves_a_job_at_max_fails_ends_it);
    RUN(test_a_task_that_once_refused_to_move_may_end_during_its_preemption);
    return 0;
}
