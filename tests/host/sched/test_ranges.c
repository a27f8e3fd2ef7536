/* Ranges of nodes, and minimum time limits. */
#include "world.h"

static void begin(void)
{
    world_with_history();
}

static void test_a_range_takes_the_nodes_that_are_free_at_its_start(void)
{
    begin();
    const uint64_t first = submit("nodes=1-2;cpu=1"), second = submit("nodes=1-9;cpu=1"),
                   third = submit("nodes=2-9;cpu=1");
    CHECK(job(first).running == 2 && job(second).running == 1 && job(third).running == 0);
    exit_all(second, 0);
    failover();
    CHECK_EQUAL(job(third).count, 2);
    exit_all(first, 0);
    CHECK_EQUAL(exit_all(third, 0), 3);
    CHECK_EQUAL(job(third).state, JOB_SUCCEEDED);
    CHECK(!submit("nodes=4-9") && strstr(world.refusal, "needs 4 nodes"));
}

static void test_a_range_stays_within_its_owners_limit(void)
{
    begin();
    world.classes = 0;
    sched_set_limits(s, cluster_user(0), 1u << JOB_LIMIT_MILLICORES,
                     (uint64_t[JOB_LIMITS]){[JOB_LIMIT_MILLICORES] = 2000}, world.refusal);
    CHECK_EQUAL(job(submit("nodes=1-3;cpu=1")).running, 2);
}

static void test_a_range_runs_again_on_fewer_nodes_whichever_commit_fails(void)
{
    for (uint32_t round = 0; round < 8 * NODES; round++) {
        begin();
        const uint64_t id = submit("nodes=1-3;rerun-lost=yes");
        world.fences[1 + round / 8] = 0;
        world.fail_at = world.commits + 1 + round % 4;
        world.applied = round / 4 % 2;
        for (uint32_t pass = 0; pass < 4; pass++) {
            pass_time(60000);
            plan();
            obey_stops();
        }
        world.fail_at = 0;
        failover();
        CHECK(job(id).count == 2 && job(id).running == 2);
        for (const struct sched_task *task = sched_find(s, id)->tasks; task; task = task->next)
            CHECK(task->row.attempt == 2 && task->row.count == 2 && task->failures == 1);
    }
}

static void retry(uint64_t id)
{
    sched_retry(s, sched_find(s, id), 0, (uint8_t[JOB_RETRY_RANKS / 8]){1}, world.refusal);
    plan();
}

static void leave_only_the_history(uint64_t id)
{
    struct job_summary past;
    uint8_t spec[JOB_SPEC_MAX];
    archive();
    sched_summarize(s, sched_find(s, id), &past);
    const uint32_t bytes = sched_spec_encode(&sched_find(s, id)->spec, spec);
    sched_collect(s, 0);
    CHECK(!sched_find(s, id) && sched_restore(s, &past, spec, bytes, world.refusal));
}

static void test_a_failed_range_is_retried_on_the_nodes_that_are_free(void)
{
    for (uint32_t round = 0; round < 4; round++) {
        begin();
        const uint64_t id = submit("nodes=1-3;cpu=1");
        const struct task_row row = sched_find(s, id)->tasks->next->row;
        const struct task_report success = {.job = id, .allocation = row.allocation, .cause = EXIT_EXITED};
        if (round & 1)
            sched_news(s, row.node, row.fence, &(struct task_news){.report = success});
        retry(id);
        CHECK(strstr(world.refusal, "has not finished"));
        exit_all(id, 1);
        CHECK_EQUAL(job(id).state, JOB_FAILED);
        submit("cpu=1");
        if (round & 2)
            leave_only_the_history(id);
        retry(id);
        failover();
        CHECK_EQUAL(exit_all(id, 0), 2);
        CHECK(job(id).state == JOB_SUCCEEDED && job(id).succeeded == 2);
    }
}

static void test_a_shorter_limit_fills_a_gap(void)
{
    begin();
    submit("cpu=1;timeout=1h");
    submit("nodes=3;cpu=1");
    const uint64_t too_long = submit("cpu=1;timeout=5h;min-timeout=2h");
    const uint64_t fits = submit("cpu=1;timeout=30m;min-timeout=1m"),
                   lowered = submit("cpu=1;timeout=5h;min-timeout=10m");
    failover();
    CHECK(!job(too_long).running && sched_find(s, too_long)->spec.timeout_ms == 5 * 3600000);
    CHECK(job(fits).running && sched_find(s, fits)->spec.timeout_ms == 1800000);
    CHECK_EQUAL(job(lowered).running, 1);
    CHECK_EQUAL(sched_find(s, lowered)->spec.timeout_ms, 3600000);
}

static void test_a_deadline_counts_with_the_minimum(void)
{
    begin();
    struct sched_spec spec = *spec_of("timeout=5h;min-timeout=10m;hold=yes");
    spec.deadline_s = (uint32_t)s->now_s + 3600;
    const uint64_t id = sched_submit(s, &spec, world.refusal);
    s->now_s += 49 * 60;
    plan();
    CHECK_EQUAL(job(id).state, JOB_PENDING);
    s->now_s += 2 * 60;
    plan();
    CHECK_EQUAL(job(id).state, JOB_FAILED);
}

int main(void)
{
    test_a_range_takes_the_nodes_that_are_free_at_its_start();
    test_a_range_stays_within_its_owners_limit();
    test_a_range_runs_again_on_fewer_nodes_whichever_commit_fails();
    test_a_failed_range_is_retried_on_the_nodes_that_are_free();
    test_a_shorter_limit_fills_a_gap();
    test_a_deadline_counts_with_the_minimum();
    return 0;
}
