/* Hold, requeue, begin times, dependencies and changes to a queued job. */
#include "world.h"

#define ANN (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)

static void begin(void)
{
    world_with_history();
    s->now_s = 1800000000; /* 2027-01-15 08:00 */
}

static bool hold(uint64_t id, bool held, bool by_admin)
{
    sched_hold(s, sched_find(s, id), held, by_admin, world.refusal);
    plan();
    return !world.refusal[0];
}

static bool amend(uint64_t id, const char *options, bool by_admin)
{
    sched_amend(s, sched_find(s, id), spec_of(options), by_admin, world.refusal);
    plan();
    return !world.refusal[0];
}

static void end_rank(uint64_t id, uint32_t rank, uint32_t status)
{
    const struct sched_task *task = sched_find(s, id)->tasks;
    while (task->row.rank != rank)
        task = task->next;
    tell(task, (struct task_news){.report = {.cause = EXIT_EXITED, .code = status}});
    plan();
}

static void test_hold_and_release(void)
{
    begin();
    world.classes = ANN;
    const uint64_t id = submit("count=4;cpu=1;hold=yes");
    failover();
    CHECK(!job(id).running && wait_row(id).cause == JOB_WAIT_HELD);
    CHECK(hold(id, false, false) && job(id).running == 3 && hold(id, true, true) && hold(id, true, false));
    failover();
    CHECK(exit_all(id, 0) == 3 && !job(id).running && !hold(id, false, false));
    CHECK_STRING(job(id).reason, "held by an admin until `job release`");
    CHECK(hold(id, false, true) && exit_all(id, 0) == 1 && job(id).state == JOB_SUCCEEDED && !hold(id, true, true));
}

static void test_requeue_happens_once_and_is_no_failure(void)
{
    for (uint32_t mpi = 0; mpi < 2; mpi++) {
        begin();
        const uint64_t id = submit(mpi ? "count=2;mpi=yes" : "count=2");
        for (uint32_t repeated = 0; repeated < 2; repeated++) {
            sched_requeue(s, sched_find(s, id), UINT32_MAX, 2, world.refusal);
            plan();
            failover();
            CHECK_EQUAL(obey_stops(), repeated ? 0 : 2);
        }
        CHECK(sched_find(s, id)->tasks->row.attempt == 2 && exit_all(id, 0) == 2 && job(id).state == JOB_SUCCEEDED);
    }
}

static void test_begin_times(void)
{
    static const struct {
        const char *text;
        uint32_t begin_s;
    } good[] = {{"now", 0},
                {"+90s", 1800000090},
                {"@17", 17},
                {"09:30", 1800005400},
                {"07:59:59", 1800086399},
                {"2027-01-15T08:00", 1800000000},
                {"2028-02-29", 1835395200}};
    static const char *const bad[] = {"", "+", "24:00", "2027-02-29", "2027-13-01", "1969-12-31", "2h", "+99999d"};
    uint32_t begin_s;
    begin();
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++)
        CHECK(sched_read_begin(good[i].text, s->now_s, &begin_s) && begin_s == good[i].begin_s);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        CHECK(!sched_read_begin(bad[i], s->now_s, &begin_s));
    struct sched_spec spec = *spec_of("");
    spec.begin_s = 1800000090;
    const uint64_t id = sched_submit(s, &spec, world.refusal);
    plan();
    failover();
    CHECK_STRING(job(id).reason, "begins at 2027-01-15 08:01:30 UTC");
    CHECK_EQUAL(wait_row(id).start_s, spec.begin_s);
    s->now_s += 90;
    CHECK(plan() && job(id).running);
}

static void test_kinds_of_dependency(void)
{
    for (uint32_t status = 0; status < 2; status++) {
        begin();
        const uint64_t first = submit("hold=yes"), started = submit("after-start=1");
        const uint64_t rescue = submit("after-failure=1");
        CHECK(!job(started).running && hold(first, false, false) && plan() && job(started).running);
        failover();
        CHECK(wait_row(rescue).cause == JOB_WAIT_DEPENDENCY && exit_all(first, status));
        CHECK_EQUAL(job(rescue).state, status ? JOB_RUNNING : JOB_FAILED);
        CHECK(status || strstr(job(rescue).reason, "did not fail"));
    }
}

static void test_singletons_run_one_after_another(void)
{
    begin();
    submit("name=a");
    for (uint64_t id = 2; id <= 3; id++)
        CHECK_EQUAL(submit("name=a;singleton=yes"), id);
    CHECK(!submit("name=a"));
    world.classes = ANN;
    CHECK(job(submit("name=a;singleton=yes")).running);
    sched_stop(s, sched_find(s, 2));
    plan();
    failover();
    CHECK(!job(3).running && exit_all(1, 1) && job(3).running);
}

static void test_each_rank_follows_its_own(void)
{
    begin();
    const uint64_t first = submit("count=3"), second = submit("count=3;after-rank=1");
    CHECK(!submit("count=4;after-rank=1") && wait_row(second).cause == JOB_WAIT_DEPENDENCY);
    end_rank(first, 2, 0);
    CHECK_EQUAL(job(second).running, 1);
    end_rank(first, 1, 1);
    failover();
    CHECK(job(second).running == 1 && job(second).failed == 1);
    end_rank(first, 0, 0);
    CHECK(exit_all(second, 0) == 2 && job(second).state == JOB_FAILED);
}

/* The rows of the failed ranks, and then the whole first job, are gone before the second may start. */
static void test_failed_ranks_are_passed_on_before_they_are_forgotten(void)
{
    begin();
    const uint64_t first = submit("count=480"), second = submit("count=480;after-rank=1;hold=yes");
    for (uint32_t round = 0; exit_all(first, round % 2); round++)
        archive();
    CHECK(!submit("count=480;after-rank=1") && strstr(world.refusal, "too many"));
    sched_collect(s, 0);
    plan();
    failover();
    CHECK(!sched_find(s, first) && hold(second, false, false));
    while (exit_all(second, 0))
        continue;
    CHECK(job(second).succeeded == 240 && job(second).failed == 240);
}

static void test_a_queued_job_changes(void)
{
    begin();
    const uint64_t running = submit("count=3;cpu=1;timeout=1h"), early = submit("cpu=1"), late = submit("cpu=1");
    CHECK(!amend(running, "count=3;cpu=0.5;timeout=1h", true) && !amend(running, "count=3;cpu=1;timeout=2h", false));
    CHECK(amend(running, "count=3;cpu=1;timeout=2h", true) &&
          sched_find(s, running)->kept->planned.timeout_ms == 7200000);
    CHECK(!amend(early, "cpu=1;after=3", true) && !amend(early, "cpu=2", true) && !amend(early, "mpi=yes", true));
    CHECK(amend(early, "cpu=1;priority=-1", false) && amend(late, "cpu=0.5;count=2", false));
    failover();
    end_rank(running, 0, 0);
    CHECK(job(late).running == 2 && !job(early).running);
    CHECK(amend(early, "after=1", false) && !job(early).running && amend(early, "", false) && job(early).running);
}

static void test_a_schedule_changes(void)
{
    begin();
    const uint64_t id = submit("cron=@annually");
    s->now_s += 7260;
    CHECK(amend(id, "cron=*/60 */24 * * *", false) && amend(id, "cron=0 * * * *", false) && s->job_count == 1);
    CHECK(wait_row(id).start_s == 1800010800 && hold(id, true, false));
    s->now_s += 3600;
    CHECK(plan() && hold(id, false, false) && s->job_count == 1);
    s->now_s += 3600;
    CHECK(plan() && job(id + 1).running);
}

int main(void)
{
    RUN(test_hold_and_release);
    RUN(test_requeue_happens_once_and_is_no_failure);
    RUN(test_begin_times);
    RUN(test_kinds_of_dependency);
    RUN(test_singletons_run_one_after_another);
    RUN(test_each_rank_follows_its_own);
    RUN(test_failed_ranks_are_passed_on_before_they_are_forgotten);
    RUN(test_a_queued_job_changes);
    RUN(test_a_schedule_changes);
    return 0;
}
