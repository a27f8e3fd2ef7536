/* Arrays, the history's hold on rows, retries, periodic jobs and MPI jobs. */
#include "world.h"

#define NEW_YEAR_2027 1798761600ull /* a Friday */

static uint32_t retry_all(uint64_t id)
{
    uint8_t bits[JOB_RETRY_RANKS / 8];
    uint32_t queued = 0;
    memset(bits, 0xff, sizeof bits);
    for (uint32_t first = 0; first < job(id).count; first += JOB_RETRY_RANKS)
        queued += sched_retry(s, sched_find(s, id), first, bits, world.refusal);
    plan();
    return queued;
}

static void stop_rank(uint64_t id, uint32_t rank)
{
    sched_stop_rank(s, sched_find(s, id), rank, world.refusal);
    plan();
}

static void test_failures_stay_in_the_tables_until_they_are_archived(void)
{
    world_with_history();
    uint64_t id = submit("count=5000");
    while (exit_all(id, 1))
        continue;
    CHECK(job(id).failed < 2200 && strstr(job(id).reason, "history"));
    failover(); /* the queue is lost */
    do
        archive();
    while (exit_all(id, 1));
    CHECK(world.stored_failures == 5000 && world.stored_jobs == 1 && world.keys == 4 + 2 + SCHED_SMALL_JOB);
    failover();
    archive();
    CHECK(world.stored_failures == 5000 && world.stored_jobs == 1);
}

static void test_only_archived_jobs_leave_the_tables(void)
{
    world_with_history();
    s->now_s = 100;
    exit_all(submit(""), 0);
    sched_collect(s, 0);
    sched_expire(s, 200);
    CHECK_EQUAL(s->job_count, 1);
    archive();
    sched_expire(s, 100);
    CHECK_EQUAL(s->job_count, 1);
    sched_expire(s, 101);
    CHECK_EQUAL(s->job_count, 0);
}

static void test_retry_runs_each_failed_rank_once(void)
{
    world_with_history();
    uint64_t id = submit("count=5000");
    while (exit_all(id, 1))
        archive();
    CHECK(retry_all(id) == 5000);
    CHECK(retry_all(id) == 0 && job(id).failed == 0);
    uint32_t runs = 0;
    for (uint32_t ended = exit_all(id, 0); ended; ended = exit_all(id, 0)) {
        if (runs % 1000 < 48)
            failover();
        archive();
        runs += ended;
    }
    CHECK(runs == 5000 && job(id).state == JOB_SUCCEEDED && world.stored_jobs == 2 && world.keys == 4 + 2);
}

static void test_a_job_returns_from_the_history_for_a_retry(void)
{
    struct job_summary past;
    uint8_t spec[JOB_SPEC_MAX];
    world_with_history();
    uint64_t id = submit("count=6;max-running=2;max-fails=2"), later = submit("after-any=1");
    CHECK(exit_all(id, 0) == 2 && exit_all(id, 1) == 2);
    archive();
    sched_summarize(s, sched_find(s, id), &past);
    uint32_t bytes = sched_spec_encode(&sched_find(s, id)->spec, spec);
    sched_collect(s, 0);
    CHECK(!sched_find(s, id) && sched_restore(s, &past, spec, bytes, world.refusal));
    CHECK_EQUAL(sched_retry(s, sched_find(s, id), 0, (uint8_t[JOB_RETRY_RANKS / 8]){0x0c}, world.refusal), 2);
    plan();
    failover();
    const struct task_row *first = &sched_find(s, id)->tasks->row;
    CHECK(first->rank == 2 && first->allocation == 5 && job(later).running == 1);
    CHECK(exit_all(id, 0) == 2 && exit_all(id, 0) == 2 && job(id).state == JOB_SUCCEEDED && job(id).succeeded == 6);
    past.row.id = later + 1;
    CHECK(!sched_restore(s, &past, spec, bytes, world.refusal) && strstr(world.refusal, "restored"));
}

static void test_limits_of_running_and_failed_tasks(void)
{
    world_with_history();
    uint64_t id = submit("count=20;max-running=2;max-fails=3"), after = submit("after-any=1"),
             strict = submit("after=1");
    CHECK(job(id).running == 2 && strstr(job(id).reason, "limit of 2") && !job(after).running);
    CHECK(exit_all(id, 1) == 2 && exit_all(id, 1) == 2);
    failover();
    CHECK(job(id).state == JOB_FAILED && job(id).failed == 4 && job(id).cancelled == 16);
    CHECK(job(after).running == 1 && job(strict).state == JOB_FAILED);
    CHECK(retry_all(strict) == 0 && strstr(world.refusal, "retry that first"));
    CHECK_EQUAL(retry_all(id), 4);
    while (exit_all(id, 0))
        continue;
    CHECK(job(id).state == JOB_SUCCEEDED && job(id).succeeded == 20);
    CHECK_EQUAL(retry_all(strict), 1);
    failover();
    CHECK(exit_all(strict, 0) == 1 && job(strict).state == JOB_SUCCEEDED);
}

static void test_stopping_one_rank(void)
{
    world_with_history();
    uint64_t id = submit("count=6;cpu=1;restart=on-failure");
    stop_rank(id, 1);
    stop_rank(id, 5);
    failover();
    CHECK(obey_stops() == 1 && exit_all(id, 0) == 3 && exit_all(id, 0) == 1);
    CHECK(job(id).state == JOB_FAILED && job(id).succeeded == 4 && job(id).failed == 2);
    CHECK(retry_all(id) == 2 && exit_all(id, 0) == 2 && job(id).state == JOB_SUCCEEDED);
}

static void test_cron_expressions(void)
{
    static const struct {
        const char *expression;
        uint64_t minutes; /* after the new year; 0: invalid */
    } cases[] = {{"* * * * *", 1},
                 {"*/15 * * * *", 15},
                 {"5,50 3-4 * * *", 185},
                 {"@daily", 1440},
                 {"0 0 * * Mon-wed", 3 * 1440},
                 {"0 0 * * 7", 2 * 1440},
                 {"0 0 20 * sat", 1440},
                 {" 0\t0 1 feb * ", 31 * 1440},
                 {"0 0 29 2 *", (365 + 59) * 1440},
                 {"0 0 31 2 *", 0},
                 {"60 * * * *", 0},
                 {"* * * *", 0},
                 {"* * * * * *", 0},
                 {"*/0 * * * *", 0},
                 {"5-1 * * * *", 0},
                 {"1, * * * *", 0},
                 {"0 0 * j", 0},
                 {"", 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        CHECK_EQUAL(sched_cron_next(cases[i].expression, NEW_YEAR_2027),
                    cases[i].minutes ? NEW_YEAR_2027 + cases[i].minutes * 60 : 0);
}

static void pass_minutes(uint64_t minutes)
{
    s->now_s += minutes * 60;
    plan();
}

static void test_a_periodic_job(void)
{
    world_with_history();
    s->now_s = NEW_YEAR_2027;
    uint64_t id = submit("name=tick;count=2;cron=*/10 * * * *");
    pass_minutes(9);
    CHECK_EQUAL(s->last_id, id);
    CHECK_STRING(job(id).reason, "next run at 20270101-0010 UTC");
    pass_minutes(1);
    CHECK_STRING(job(id + 1).name, "tick.20270101-0010");
    failover();
    pass_minutes(10); /* the first run has not finished */
    CHECK(s->last_id == id + 1 && exit_all(id + 1, 0) == 2);
    pass_minutes(100);
    CHECK(s->last_id == id + 2 && exit_all(id + 2, 0) == 2);
    sched_stop(s, sched_find(s, id));
    pass_minutes(100);
    CHECK(s->last_id == id + 2 && job(id).state == JOB_STOPPED);
}

static bool always(uint32_t classes)
{
    return true;
}

static void test_a_removed_account_gets_no_periodic_runs(void)
{
    world_with_history();
    s->now_s = NEW_YEAR_2027;
    const uint64_t id = submit("name=tick;cron=*/10 * * * *");
    s->host.is_removed = always;
    pass_minutes(25);
    CHECK_EQUAL(s->last_id, id);
    CHECK_STRING(job(id).reason, "starts no runs, since its account was removed");
    s->host.is_removed = NULL;
    pass_minutes(5);
    CHECK_STRING(job(id + 1).name, "tick.20270101-0030");
}

static uint64_t submit_mpi(const char *options)
{
    struct sched_spec spec = *spec_of(options);
    spec.mpi = 1;
    uint64_t id = sched_submit(s, &spec, world.refusal);
    plan();
    return id;
}

static bool all_run_attempt(uint64_t id, uint32_t attempt)
{
    for (const struct sched_task *task = sched_find(s, id)->tasks; task; task = task->next)
        if (task->row.attempt != attempt || task->row.stop)
            return false;
    return job(id).running == job(id).count;
}

static void test_mpi_ranks_start_and_fail_together(void)
{
    world_with_history();
    CHECK(!submit_mpi("count=4;cpu=1") && strstr(world.refusal, "can run 3"));
    uint64_t other = submit("cpu=1"), id = submit_mpi("count=3;cpu=1;restart=on-failure;retries=1");
    CHECK_EQUAL(job(id).running, 0);
    exit_all(other, 0);
    CHECK(all_run_attempt(id, 1) && exit_on(1, id, 0) == 1 && exit_on(2, id, 1) == 1 && obey_stops() == 1);
    pass_time(250);
    CHECK(all_run_attempt(id, 2) && exit_on(3, id, 1) == 1 && obey_stops() == 2);
    CHECK(job(id).state == JOB_FAILED && job(id).failed == 3);
}

static void test_the_next_scheduler_completes_an_mpi_start(void)
{
    world_with_history();
    world.fail_at = world.commits + 2; /* 48 rows need two commits */
    uint64_t id = submit_mpi("count=48");
    CHECK(all_run_attempt(id, 1) && exit_all(id, 0) == 48 && job(id).state == JOB_SUCCEEDED);
}

int main(void)
{
    RUN(test_failures_stay_in_the_tables_until_they_are_archived);
    RUN(test_only_archived_jobs_leave_the_tables);
    RUN(test_retry_runs_each_failed_rank_once);
    RUN(test_a_job_returns_from_the_history_for_a_retry);
    RUN(test_limits_of_running_and_failed_tasks);
    RUN(test_stopping_one_rank);
    RUN(test_cron_expressions);
    RUN(test_a_periodic_job);
    RUN(test_a_removed_account_gets_no_periodic_runs);
    RUN(test_mpi_ranks_start_and_fail_together);
    RUN(test_the_next_scheduler_completes_an_mpi_start);
    return 0;
}
