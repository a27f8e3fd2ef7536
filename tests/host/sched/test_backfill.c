/* Backfill, expected starts, starvation, and MPI jobs that preempt. */
#include "world.h"

#define ANN    (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)
#define BOB    ((OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT)
#define HOUR_S 3600u
#define GRACE  (SCHED_GRACE_MS / 1000)

static void begin(void)
{
    world_with_history();
}

static uint64_t submit_as(uint32_t classes, const char *options)
{
    world.classes = classes;
    return submit(options);
}

static uint64_t starts_in_s(uint64_t id)
{
    return wait_row(id).start_s - s->now_s;
}

static void test_only_a_job_that_ends_in_time_fills_the_gap(void)
{
    begin();
    const uint64_t running = submit("cpu=1;timeout=1h"), wide = submit("count=3;cpu=1;mpi=yes;timeout=2h");
    const uint64_t endless = submit("cpu=1"), long_one = submit("cpu=1;timeout=61m");
    CHECK(!job(endless).running && !job(long_one).running && job(submit("cpu=1;timeout=59m")).running);
    CHECK(wait_row(wide).cause == JOB_WAIT_RESOURCES && wait_row(endless).cause == JOB_WAIT_PRIORITY);
    CHECK_EQUAL(starts_in_s(wide), HOUR_S + GRACE);
    CHECK_EQUAL(starts_in_s(long_one), 3 * HOUR_S + 2 * GRACE);
    CHECK(strstr(job(endless).reason, "held for a job ahead"));
    exit_all(long_one + 1, 0);
    CHECK(exit_all(running, 0) && job(wide).running == 3);
}

static void test_a_long_job_takes_what_the_first_does_not_need(void)
{
    begin();
    submit("count=2;cpu=1;timeout=1h");
    const uint64_t wide = submit("count=5;cpu=0.5;mpi=yes");
    CHECK(job(submit("count=9;cpu=0.5")).running == 1 && starts_in_s(wide) == HOUR_S + GRACE);
}

static void test_while_a_job_waits_small_ones_keep_whole_nodes_free(void)
{
    begin();
    submit("cpu=0.25;node=n1;timeout=1m");
    submit("cpu=0.25;node=n2;timeout=9h");
    submit("count=3;cpu=1;mpi=yes");
    CHECK_EQUAL(tasks_on(2, submit("cpu=0.25;timeout=1h")), 1);
    CHECK_EQUAL(tasks_on(2, submit("count=2;cpu=0.25;timeout=1h;mpi=yes")), 2);
}

static void test_a_start_behind_a_task_without_a_limit_is_unknown(void)
{
    begin();
    submit("cpu=1");
    const uint64_t wide = submit("count=3;cpu=1;mpi=yes"), early = submit("cpu=1");
    CHECK(!wait_row(wide).start_s && exit_all(early, 0) == 1);
    pass_time(60000);
    CHECK(!job(submit("cpu=1;timeout=1s")).running && exit_all(1, 0) && job(wide).running == 3);
}

static void test_the_next_scheduler_learns_how_long_a_task_has_run(void)
{
    begin();
    s->now_s = 1800000000;
    const uint64_t running = submit("count=3;cpu=1;timeout=1h"), next = submit("cpu=1");
    failover();
    tell(sched_find(s, running)->tasks,
         (struct task_news){.report.cause = EXIT_RUNNING, .usage.started_ms = (s->now_s - 600) * 1000});
    CHECK(plan() && starts_in_s(next) == HOUR_S - 600 + GRACE);
}

static void test_jobs_for_other_nodes_have_their_own_reservation(void)
{
    begin();
    submit("cpu=1;node=n1;timeout=9h");
    submit("cpu=1;node=n2;timeout=1h");
    const uint64_t pinned = submit("cpu=1;node=n1"), wide = submit("count=2;cpu=1;mpi=yes;require=node!=n1");
    CHECK(!job(submit("cpu=1;timeout=2h")).running && wait_row(wide).cause == JOB_WAIT_RESOURCES);
    CHECK(starts_in_s(pinned) == 9 * HOUR_S + GRACE && starts_in_s(wide) == HOUR_S + GRACE);
}

/* Ann has used far more than Bob, and keeps a service, a held job and one for a lost node ahead of her wide job. */
static void test_a_wide_job_starts_behind_an_owner_who_uses_less(void)
{
    for (uint32_t has_limits = 0; has_limits < 2; has_limits++) {
        begin();
        const uint64_t past = submit_as(ANN, "count=3;cpu=1");
        pass_time(72ull * HOUR_S * 1000);
        exit_all(past, 0);
        world.fences[3] = 0;
        submit("restart=always");
        submit("hold=yes");
        submit("node=n3");
        const uint64_t small = submit_as(BOB, has_limits ? "count=9999;cpu=1;timeout=1m" : "count=9999;cpu=1");
        const uint64_t wide = submit_as(ANN, "count=2;cpu=1;mpi=yes");
        for (uint32_t round = 0; round < 60 && !job(wide).running; round++) {
            pass_time(10000);
            exit_on(round % 2 + 1, small, 0);
        }
        CHECK_EQUAL(job(wide).running, 2);
    }
}

static void test_a_wide_job_lends_its_turn_to_no_other_job_of_its_owner(void)
{
    begin();
    const uint64_t hers = submit_as(ANN, "count=9999;cpu=0.5");
    submit("count=3;cpu=1;mpi=yes");
    pass_time(60000);
    const uint64_t his = submit_as(BOB, "count=9999;cpu=0.5");
    exit_all(hers, 0);
    CHECK(job(hers).running == 3 && job(his).running == 3);
}

static void test_an_mpi_job_preempts_only_if_it_then_fits(void)
{
    begin();
    const uint64_t low = submit("count=2;cpu=1;priority=-10"), high = submit("cpu=1;priority=20");
    const uint64_t wide = submit("count=3;cpu=1;mpi=yes;priority=10");
    CHECK(!obey_stops() && exit_all(high, 0));
    CHECK(obey_stops() == 2 && job(wide).running == 3 && !job(low).running);
}

int main(void)
{
    RUN(test_only_a_job_that_ends_in_time_fills_the_gap);
    RUN(test_a_long_job_takes_what_the_first_does_not_need);
    RUN(test_while_a_job_waits_small_ones_keep_whole_nodes_free);
    RUN(test_a_start_behind_a_task_without_a_limit_is_unknown);
    RUN(test_the_next_scheduler_learns_how_long_a_task_has_run);
    RUN(test_jobs_for_other_nodes_have_their_own_reservation);
    RUN(test_a_wide_job_starts_behind_an_owner_who_uses_less);
    RUN(test_a_wide_job_lends_its_turn_to_no_other_job_of_its_owner);
    RUN(test_an_mpi_job_preempts_only_if_it_then_fits);
    return 0;
}
