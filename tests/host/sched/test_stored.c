/* The stored state: damaged records, and requests to stop a job. */
#include "world.h"

static void test_foreign_keys_are_skipped(void)
{
    static const char *const names[] = {"",
                                        "x",
                                        "j/1",
                                        "j/zz",
                                        "j/000000000009",
                                        "s/000000000009",
                                        "n/000000000041",
                                        "head",
                                        "j/000000000001x",
                                        "t/000000000001",
                                        "n/000000000001"};
    world_reset();
    uint64_t id = submit("count=3");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        overwrite(names[i], "junk");
    failover();
    CHECK_EQUAL(world.skipped, sizeof names / sizeof names[0]);
    CHECK(exit_all(id, 0) == 3 && job(id).state == JOB_SUCCEEDED && submit("") == id + 1);
}

static void test_a_damaged_record_fails_only_its_job(void)
{
    static const char *const cases[][2] = {{"j/000000000001", "junk"},
                                           {"s/000000000001", "\1junk"},
                                           {"s/000000000001", NULL},
                                           {"t/000000000001.00001", "junk"},
                                           {"t/000000000001.00001", NULL}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        world_reset();
        uint64_t damaged = submit("count=3"), dependent = submit("after=1"), other = submit("count=2");
        overwrite(cases[i][0], cases[i][1]);
        failover();
        exit_all(damaged, 0);
        CHECK(job(damaged).state == JOB_FAILED && job(dependent).state == JOB_FAILED);
        CHECK(exit_all(other, 0) == 2 && job(other).state == JOB_SUCCEEDED);
        sched_collect(s, 0);
        plan();
        failover();
        CHECK(s->job_count == 0 && submit("") == other + 1);
    }
}

/* The kernel of release 0.2 writes this key for cluster.job_kill. */
static void test_a_halt_key_stops_its_job(void)
{
    world_reset();
    uint64_t id = submit("count=3;per-node=1;node=n2");
    uint32_t keys = world.keys;
    overwrite("h/000000000001", "x");
    sched_halt(s, SCHED_HALT_PREFIX "000000000001");
    CHECK(obey_stops() == 1 && job(id).state == JOB_STOPPED && world.keys == keys);
}

static uint64_t archived_start_ms;

static bool note_start(const struct sched_job *of, const struct task_attempt *attempt)
{
    archived_start_ms = attempt->usage.started_ms;
    return true;
}

static uint64_t start_after_a_loss(const char *options)
{
    world_with_history();
    s->host.archive_attempt = note_start;
    archived_start_ms = UINT64_MAX;
    const struct sched_task *task = sched_find(s, submit(options))->tasks;
    const uint32_t commits = world.commits;
    tell(task, (struct task_news){.report.cause = EXIT_RUNNING, .usage.started_ms = 1234});
    plan();
    CHECK_EQUAL(world.commits, commits + 1);
    world.fences[task->row.node] = 0;
    failover();
    pass_time(60000);
    return archived_start_ms;
}

static void test_a_task_that_is_lost_with_the_scheduler_keeps_its_start(void)
{
    CHECK_EQUAL(start_after_a_loss(""), 1234);
    CHECK_EQUAL(start_after_a_loss("checkpoint=1s"), 1234);
}

int main(void)
{
    RUN(test_foreign_keys_are_skipped);
    RUN(test_a_damaged_record_fails_only_its_job);
    RUN(test_a_halt_key_stops_its_job);
    RUN(test_a_task_that_is_lost_with_the_scheduler_keeps_its_start);
    return 0;
}
