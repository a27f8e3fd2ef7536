/* Placement by scratch space. */
#include "world.h"

static void begin(void)
{
    world_with_history();
    world.scratch[1] = (struct sched_scratch){.mib = 40, .in_memory = true};
    world.scratch[2].mib = 100;
    world.scratch[3].mib = 1000;
    plan();
}

static void test_tasks_go_where_the_space_is(void)
{
    begin();
    const uint64_t id = submit("scratch=400M;count=3");
    failover();
    plan();
    CHECK(job(id).running == 2 && tasks_on(3, id) == 2);
    CHECK(strstr(job(id).reason, "scratch space reserved by other tasks (1 node)"));
    CHECK_EQUAL(job(submit("scratch=200M")).running, 1);
    CHECK_EQUAL(job(submit("scratch=20M;mem=8M;node=1")).running, 0);
    CHECK_EQUAL(job(submit("scratch=20M;node=1")).running, 1);
    exit_all(id, 0);
    plan();
    CHECK_EQUAL(job(id).running, 1);
    world.scratch[3].mib = 1;
    CHECK_EQUAL(job(submit("node=3")).running, 1);
}

static void test_a_job_waits_until_a_node_has_the_space(void)
{
    begin();
    const uint64_t id = submit("scratch=2G;mpi=yes;count=2");
    CHECK(strstr(job(id).reason, "too little scratch space (3 nodes); --scratch 2048M exceeds the 1000M available"));
    world.scratch[2].mib = 4096;
    plan();
    CHECK_EQUAL(tasks_on(2, id), 2);
}

static void test_an_mpi_job_that_no_longer_fits_says_so(void)
{
    begin();
    const uint64_t id = submit("scratch=300M;mpi=yes;count=3;restart=on-failure");
    world.scratch[3].mib = 700;
    exit_all(id, 1);
    plan();
    s->now_ms += 3600000;
    plan();
    CHECK(strstr(job(id).reason, "waiting until all 3 ranks fit at once; there is capacity for 2"));
    world.scratch[3].mib = 900;
    plan();
    CHECK_EQUAL(tasks_on(3, id), 3);
}

static void test_preemption_stops_only_a_task_that_has_space(void)
{
    begin();
    const uint64_t low = submit("scratch=400M;count=2"), bystander = submit("node=3;priority=-1");
    const uint64_t high = submit("scratch=500M;priority=1");
    CHECK_EQUAL(obey_stops(), 1);
    plan();
    CHECK(job(high).running == 1 && job(low).running == 1 && job(bystander).running == 1);
}

static void test_small_tasks_do_not_delay_a_large_one(void)
{
    begin();
    submit("scratch=400M;timeout=1h");
    CHECK_EQUAL(job(submit("scratch=900M")).running, 0);
    CHECK_EQUAL(job(submit("scratch=400M;timeout=2h")).running, 0);
    CHECK_EQUAL(job(submit("scratch=400M;timeout=10m")).running, 1);
}

int main(void)
{
    RUN(test_tasks_go_where_the_space_is);
    RUN(test_a_job_waits_until_a_node_has_the_space);
    RUN(test_an_mpi_job_that_no_longer_fits_says_so);
    RUN(test_preemption_stops_only_a_task_that_has_space);
    RUN(test_small_tasks_do_not_delay_a_large_one);
    return 0;
}
