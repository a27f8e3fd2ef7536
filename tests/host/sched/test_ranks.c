/* Settings of single ranks, dependencies on them, deadlines, nice values and lists of partitions. */
#include "world.h"

#define ACCOUNT (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)

static bool by_admin;

static void reset(void)
{
    world_with_history();
    s->now_s = 1800000000;
    by_admin = true;
}

static void wait_s(uint32_t seconds)
{
    s->now_ms += seconds * 1000ull;
    s->now_s += seconds;
    plan();
}

/* A new scheduler takes over after each change. */
static const char *set(uint64_t id, const char *ranks, enum job_rank_setting setting, uint64_t value)
{
    uint64_t values[JOB_RANK_SETTINGS] = {0};
    values[setting] = value;
    sched_set_ranks(s, sched_find(s, id), ranks, 1u << setting, values, by_admin, world.refusal);
    plan();
    failover();
    plan();
    return world.refusal;
}

static const struct sched_task *running(uint64_t id, uint32_t rank)
{
    for (const struct sched_task *task = sched_find(s, id)->tasks; task; task = task->next)
        if (task->row.rank == rank && (task->row.state == TASK_PLACED || task->row.state == TASK_RUNNING))
            return task;
    return NULL;
}

static void end_rank(uint64_t id, uint32_t rank, uint32_t status)
{
    tell(running(id, rank), (struct task_news){.report = {.cause = EXIT_EXITED, .code = status}});
    plan();
}

static void add_partition(struct job_partition_row row)
{
    sched_set_partition_plan(s, &(struct job_partition_plan){.row = row}, false, world.refusal);
    CHECK(!world.refusal[0]);
}

static void test_a_rank_passes_held_ones_in_a_million(void)
{
    reset();
    const uint64_t id = submit("count=1000000;hold=yes");
    CHECK(!*set(id, "2,1000", JOB_RANK_HOLD, 0) && job(id).running == 2 && running(id, 2) && running(id, 1000));
    CHECK(sched_find(s, id)->next_rank == 1001 && wait_row(id).cause == JOB_WAIT_HELD);
    CHECK(strcmp(sched_runs_of(&sched_find(s, id)->spec, JOB_RANK_HOLD), "1=0-1,3-999,1001-999999") == 0);
    CHECK(strstr(set(id, "4099", JOB_RANK_HOLD, 0), "pass 4097 held") && strstr(job(id).reason, "rank 0 is held"));
    CHECK(!*set(id, "4098", JOB_RANK_HOLD, 0) && running(id, 4098));
    sched_hold(s, sched_find(s, id), false, true, world.refusal);
    plan();
    CHECK(running(id, 0) && !sched_item_next(&sched_find(s, id)->spec, SCHED_RANKS, NULL));
}

static void test_a_job_ends_once_its_held_ranks_are_stopped(void)
{
    reset();
    const uint64_t id = submit("count=3;hold=yes");
    set(id, "1", JOB_RANK_HOLD, 0);
    end_rank(id, 1, 0);
    sched_stop_rank(s, sched_find(s, id), 0, world.refusal);
    sched_stop_rank(s, sched_find(s, id), 2, world.refusal);
    plan();
    CHECK(job(id).state == JOB_FAILED && job(id).succeeded == 1);
}

static void test_a_hold_strands_no_later_rank(void)
{
    reset();
    const uint64_t id = submit("count=10000;max-running=1");
    CHECK(strstr(set(id, "0-5000", JOB_RANK_HOLD, 1), "pass 5000 held") && !*set(id, "5-9999", JOB_RANK_HOLD, 1));
}

static void test_stopping_pending_ranks_spares_one_that_has_started(void)
{
    reset();
    const uint64_t id = submit("count=3;max-running=1");
    for (uint32_t rank = 0; rank < 3; rank++)
        sched_stop_pending_rank(s, sched_find(s, id), rank, world.refusal);
    plan();
    CHECK(!obey_stops() && exit_all(id, 0) == 1 && job(id).state == JOB_FAILED && job(id).succeeded == 1);
}

static void test_held_ranks_preempt_nothing(void)
{
    reset();
    submit("count=3;cpu=1");
    set(submit("count=3;cpu=1;priority=1;hold=yes"), "0", JOB_RANK_HOLD, 0);
    CHECK(obey_stops() == 1);
}

static void test_a_rank_gets_no_more_than_its_job_could(void)
{
    reset();
    add_partition((struct job_partition_row){.name = "short", .max_ms = 600000, .is_default = true});
    world.classes = ACCOUNT;
    const uint64_t id = submit("count=3;max-running=1;timeout=1m");
    set(id, "2", JOB_RANK_HOLD, SCHED_HOLD_ADMIN);
    by_admin = false;
    CHECK(strstr(set(id, "1-2", JOB_RANK_HOLD, 0), "only an admin"));
    sched_hold(s, sched_find(s, id), false, false, world.refusal);
    CHECK(strstr(world.refusal, "only an admin"));
    CHECK(strstr(set(id, "0", JOB_RANK_TIMEOUT, 120000), "only an admin"));
    CHECK(strstr(set(id, "0", JOB_RANK_FROZEN, 1), "only an admin"));
    CHECK(strstr(set(id, "1", JOB_RANK_TIMEOUT, 600001), "above that of its partition"));
    CHECK(strstr(set(id, "1", JOB_RANK_MEMORY, 1u << 30), "largest eligible node"));
    CHECK(strstr(set(id, "3", JOB_RANK_HOLD, 1), "no rank 3") && !*set(id, "1", JOB_RANK_TIMEOUT, 600000));
    const uint64_t copy = sched_submit(s, &sched_find(s, id)->spec, world.refusal);
    CHECK(copy > id && !sched_item_next(&sched_find(s, copy)->spec, SCHED_RANKS, NULL));
}

static void test_too_many_separate_settings_change_nothing(void)
{
    char ranks[3000];
    uint32_t first, next = 100000, lists = 0;
    reset();
    const uint64_t id = submit("count=200000;hold=yes");
    do {
        first = next;
        int used = sprintf(ranks, "%u", first);
        for (uint32_t i = 0; i < 400; i++)
            used += sprintf(ranks + used, ",%u", next += 2 + i % 3); /* no range can stand for these */
        next += 10;
        lists++;
    } while (!*set(id, ranks, JOB_RANK_TIMEOUT, 60000));
    const struct sched_spec *spec = &sched_find(s, id)->spec;
    CHECK(lists > 20 && strstr(world.refusal, "too many"));
    CHECK(sched_rank_spec(spec, first - 10).timeout_ms == 60000 && !sched_rank_spec(spec, first).timeout_ms);
}

static void test_a_suspended_job_lends_its_cpus_and_gets_them_back_first(void)
{
    reset();
    const uint64_t gang = submit("count=3;mpi=yes;cpu=1;mem=8M"), urgent = submit("count=4;cpu=1");
    CHECK(!*set(gang, "", JOB_RANK_FROZEN, 1) && job(urgent).running == 3);
    CHECK(!*set(gang, "", JOB_RANK_FROZEN, 0) && strstr(job(gang).reason, "once their CPUs are free"));
    for (uint32_t rank = 0; rank < 3; rank++) {
        CHECK(strstr(job(gang).reason, "3 of 3 tasks continue"));
        end_rank(urgent, rank, 0);
    }
    CHECK(!running(gang, 0)->row.flags && sched_find(s, gang)->allocations == 3 && !job(urgent).running);
}

static void test_a_verdict_outlives_the_row_of_its_rank(void)
{
    reset();
    const uint64_t array = submit("count=200;max-running=20"), gate = submit("hold=yes");
    const uint64_t rescue = submit("after-failure=1:0;after-any=2"), next = submit("after=1:1"),
                   lost = submit("after=1:0");
    end_rank(array, 1, 0);
    CHECK(job(next).running && job(lost).state == JOB_PENDING);
    while (exit_all(array, 1))
        archive();
    CHECK(job(lost).state == JOB_FAILED && sched_find(s, array)->tasks->row.rank > 1 && !submit("after=1:0"));
    failover();
    sched_stop(s, sched_find(s, gate));
    plan();
    CHECK(job(rescue).running);
}

static void test_one_dependency_is_enough_and_a_delay_outlives_its_job(void)
{
    reset();
    const uint64_t first = submit(""), second = submit("");
    const uint64_t either = submit("after=1;after=2;after-either=yes"), late = submit("after-start=1+60");
    const uint64_t neither = submit("after=1;after-failure=2;after-either=yes");
    exit_all(first, 1);
    sched_remove(s, sched_find(s, first));
    wait_s(59);
    failover();
    plan();
    CHECK(job(either).state == JOB_PENDING && job(late).state == JOB_PENDING && wait_row(late).start_s == s->now_s + 1);
    wait_s(1);
    CHECK(job(late).running && job(neither).state == JOB_PENDING);
    exit_all(second, 0);
    CHECK(job(either).running && job(neither).state == JOB_FAILED);
}

static void test_a_deadline_cancels_only_what_has_not_begun(void)
{
    reset();
    struct sched_spec spec = *spec_of("count=5;cpu=1;timeout=60");
    spec.deadline_s = (uint32_t)s->now_s + 59;
    CHECK(!sched_submit(s, &spec, world.refusal) && strstr(world.refusal, "deadline"));
    spec.deadline_s += 11;
    const uint64_t id = sched_submit(s, &spec, world.refusal), follower = submit("after=1");
    wait_s(10);
    CHECK(!job(id).cancelled);
    wait_s(1);
    failover();
    CHECK(job(id).cancelled == 2 && !obey_stops() && exit_all(id, 0) == 3);
    CHECK(job(id).state == JOB_FAILED && strstr(job(id).reason, "deadline") && job(follower).state == JOB_FAILED);
}

static void test_nice_orders_jobs_and_preempts_none(void)
{
    reset();
    const uint64_t first = submit("node=1;cpu=1;nice=50"), humble = submit("node=1;cpu=1;nice=9000");
    const uint64_t plain = submit("node=1;cpu=1");
    CHECK(!obey_stops() && exit_all(first, 0) && job(plain).running);
    world.classes = ACCOUNT;
    const uint64_t other = submit("node=1;cpu=1");
    CHECK(exit_all(plain, 0) && job(other).running && !job(humble).running);
}

static void test_a_job_runs_in_any_partition_that_admits_it(void)
{
    reset();
    add_partition((struct job_partition_row){.name = "a", .require = "node=1", .max_ms = 60000});
    add_partition((struct job_partition_row){.name = "b", .require = "node!=1"});
    const uint64_t both = submit("partition=a,b;count=3;per-node=1");
    const uint64_t longer = submit("partition=a,b;count=3;timeout=1h"), gang = submit("partition=a,b;nodes=2");
    CHECK(job(both).running == 3 && strcmp(sched_find(s, longer)->partition, "b") == 0);
    CHECK(job(gang).running == 2 && !tasks_on(1, gang) && !submit("partition=a,b;nodes=3"));
    CHECK(!submit("partition=a,c") && strstr(world.refusal, "no partition c;"));
}

int main(void)
{
    RUN(test_a_rank_passes_held_ones_in_a_million);
    RUN(test_a_job_ends_once_its_held_ranks_are_stopped);
    RUN(test_a_hold_strands_no_later_rank);
    RUN(test_stopping_pending_ranks_spares_one_that_has_started);
    RUN(test_held_ranks_preempt_nothing);
    RUN(test_a_rank_gets_no_more_than_its_job_could);
    RUN(test_too_many_separate_settings_change_nothing);
    RUN(test_a_suspended_job_lends_its_cpus_and_gets_them_back_first);
    RUN(test_a_verdict_outlives_the_row_of_its_rank);
    RUN(test_one_dependency_is_enough_and_a_delay_outlives_its_job);
    RUN(test_a_deadline_cancels_only_what_has_not_begun);
    RUN(test_nice_orders_jobs_and_preempts_none);
    RUN(test_a_job_runs_in_any_partition_that_admits_it);
    return 0;
}
