/* Owners, admission by measured use, and nodes that fail tasks. */
#include "world.h"

#define MIB   (1ull << 20)
#define ADMIN CLASS_ADMIN
#define USER  0u
#define ANN   (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)
#define BOB   ((OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT)

static uint64_t submit_as(uint32_t classes, const char *options)
{
    world.classes = classes;
    return submit(options);
}

static void test_who_preempts_whom(void)
{
    static const struct {
        uint32_t victim;
        int priority;
        uint32_t other;
        bool preempts;
    } cases[] = {{ADMIN, 0, USER, false}, {ADMIN, -9, ANN, false}, {ADMIN, 0, ADMIN, true}, {USER, 0, ADMIN, true},
                 {USER, 0, USER, true},   {ANN, 0, BOB, false},    {ANN, -1, BOB, true},    {ANN, 0, ANN, true}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char options[64];
        world_reset();
        snprintf(options, sizeof options, "count=3;cpu=1;restart=always;priority=%d", cases[i].priority);
        submit_as(cases[i].victim, options);
        submit_as(cases[i].other, "cpu=1;priority=1");
        CHECK_EQUAL(obey_stops(), cases[i].preempts);
    }
}

static void test_owners_get_equal_shares(void)
{
    world_with_history();
    uint64_t first = submit_as(ANN, "count=100000;priority=1000"), second = submit_as(ANN, "count=100000"),
             other = submit_as(BOB, "count=100000");
    CHECK_EQUAL(job(first).running, 48);
    for (uint32_t round = 0; round < 60; round++) {
        exit_on(round % NODES + 1, first, 0);
        exit_on(round % NODES + 1, other, 0);
    }
    CHECK(job(first).running == 24 && job(other).running == 24 && !job(second).running);
    CHECK(job(other).succeeded > job(first).succeeded * 3 / 4);
}

static void test_idle_tasks_do_not_keep_other_owners_out(void)
{
    world_with_history();
    uint64_t idle = submit_as(ADMIN, "count=48;restart=always;priority=1"), his = submit_as(BOB, "count=1000");
    CHECK(job(his).running == 12 && !job(submit_as(BOB, "")).running);
    CHECK(job(submit_as(ANN, "count=1000")).running == 9 && !obey_stops());
    CHECK(exit_all(his, 0) == 12 && job(his).running == 9);
    CHECK_EQUAL(exit_all(idle, 1), 48);
    pass_time(1000);
    CHECK_EQUAL(job(idle).running, 48);
    world_with_history();
    submit_as(ADMIN, "count=1000;priority=1");
    CHECK_EQUAL(job(submit_as(BOB, "")).running, 0);
}

static void test_a_name_means_the_callers_job(void)
{
    world_with_history();
    uint64_t web = submit_as(ADMIN, "name=job;restart=always"), unnamed = submit_as(ANN, "");
    uint64_t hers = submit_as(ANN, "name=prep"), his = submit_as(BOB, "name=prep");
    CHECK(his && !submit_as(BOB, "name=prep") && !submit_as(BOB, "name=job") && submit_as(ADMIN, ""));
    CHECK(sched_find_host(s, "prep", ANN)->id == hers && sched_find_host(s, "prep", BOB)->id == his);
    CHECK(sched_find_host(s, "job", ANN)->id == web && sched_find_name(s, "job", ADMIN)->id == web);
    exit_all(hers, 0);
    CHECK(sched_find_name(s, "job", ANN)->id == unnamed && sched_find_name(s, "prep", ANN)->id == hers);
    CHECK_EQUAL(sched_find_name(s, "prep", ADMIN)->id, his);
}

static void test_a_job_avoids_no_batch_job_of_another_account(void)
{
    world_with_history();
    submit_as(ANN, "name=prep;count=3;per-node=1");
    CHECK_EQUAL(job(submit_as(BOB, "avoid=prep")).running, 1);
    CHECK_EQUAL(job(submit_as(ANN, "avoid=prep")).running, 0);
    submit_as(ANN, "name=web;restart=always;count=3;per-node=1");
    CHECK_EQUAL(job(submit_as(BOB, "avoid=web")).running, 0);
}

static void test_a_service_keeps_its_place_through_a_restart(void)
{
    world_with_history();
    uint64_t web = submit_as(ADMIN, "restart=always"), array = submit_as(ANN, "count=200");
    for (uint32_t status = 0; status < 2; status++) {
        CHECK(exit_all(web, status) == 1 && job(array).running == 47);
        pass_time(1000);
        CHECK_EQUAL(job(web).running, 1);
    }
}

static void test_a_long_queue_does_not_block_another_owner(void)
{
    world_with_history();
    for (uint32_t i = 0; i < 300; i++)
        submit_as(ANN, i % 2 ? "cpu=1" : "cpu=0.9");
    uint64_t other = submit_as(BOB, "cpu=1");
    exit_all(1, 0);
    CHECK_EQUAL(job(other).running, 1);
}

static void test_tasks_are_admitted_by_measured_memory(void)
{
    world_reset();
    uint64_t id = submit("count=200");
    tell(s->on_node[0], (struct task_news){.memory_bytes = 30 * MIB});
    CHECK(exit_all(id, 0) == 48 && job(id).running == 9);
    CHECK_STRING(job(id).reason, "memory in use by other tasks (3 nodes)");
    CHECK_EQUAL(job(submit("")).running, 1);
    tell(s->on_node[0], (struct task_news){.memory_bytes = 500 * MIB});
    exit_all(id + 1, 0);
    CHECK(exit_all(id, 0) == 9 && job(id).running == 3); /* an estimate never keeps a job off an empty node */
}

static void test_a_busy_node_gets_no_more_of_the_same_job(void)
{
    world_reset();
    uint64_t id = submit("count=200");
    s->loads[0].saturated = true;
    CHECK(exit_all(id, 0) == 48 && tasks_on(1, id) == 2 && tasks_on(2, id) == 16);
    CHECK_EQUAL(tasks_on(1, submit("")), 1);
}

static void run_out_of_memory(uint64_t id, uint32_t code, uint64_t peak_bytes)
{
    tell(sched_find(s, id)->tasks,
         (struct task_news){.report = {.cause = EXIT_MEMORY, .code = code}, .usage.peak_bytes = peak_bytes});
    pass_time(60000);
}

static void test_only_overcommit_queues_a_task_again(void)
{
    world_with_history();
    s->level = LEVEL_FRESH_STARTS;
    uint64_t crowded = submit(""), over_its_limit = submit("mem=8M"), too_large = submit("");
    run_out_of_memory(too_large, EXIT_MEMORY_NODE, 90 * MIB);
    run_out_of_memory(crowded, EXIT_MEMORY_NODE, 10 * MIB);
    run_out_of_memory(over_its_limit, 0, 8 * MIB);
    CHECK(job(crowded).running == 1 && job(over_its_limit).failed == 1 && job(too_large).failed == 1);
    for (uint32_t i = 0; i < 8; i++) {
        failover();
        CHECK_EQUAL(job(crowded).running, 1);
        run_out_of_memory(crowded, EXIT_MEMORY_NODE, 10 * MIB);
    }
    CHECK_EQUAL(job(crowded).state, JOB_FAILED);
}

static void test_a_retry_waits_for_another_node(void)
{
    world_reset();
    uint64_t id = submit("count=3;cpu=1;restart=on-failure");
    exit_on(3, id, 1);
    pass_time(1000);
    CHECK_EQUAL(tasks_on(3, id), 0);
    exit_on(1, id, 0);
    CHECK_EQUAL(tasks_on(1, id), 1);
    exit_on(1, id, 1);
    world.drained[3] = true;
    pass_time(31000); /* node 2 stays busy */
    CHECK_EQUAL(tasks_on(1, id), 1);
    uint64_t pinned = submit("node=n2;restart=on-failure");
    exit_all(pinned, 1);
    pass_time(250);
    CHECK_EQUAL(tasks_on(2, pinned), 1);
}

static void test_a_node_that_fails_tasks_is_set_aside(void)
{
    for (uint32_t retries = 0; retries < 2; retries++) {
        world_reset();
        uint64_t id = submit(retries ? "count=60;cpu=1;restart=on-failure;retries=1" : "count=60;cpu=1");
        uint32_t failures = 0;
        for (uint32_t round = 0; round < 100; round++) {
            failures += exit_on(3, id, 1);
            exit_on(1, id, 0);
            exit_on(2, id, 0);
            pass_time(1000);
        }
        CHECK(failures == 3 && job(id).succeeded == (retries ? 60 : 57));
    }
    uint64_t hopeless = submit("count=60;cpu=1");
    while (exit_all(hopeless, 1))
        continue;
    CHECK_EQUAL(job(hopeless).failed, 60);
}

int main(void)
{
    RUN(test_who_preempts_whom);
    RUN(test_owners_get_equal_shares);
    RUN(test_idle_tasks_do_not_keep_other_owners_out);
    RUN(test_a_name_means_the_callers_job);
    RUN(test_a_job_avoids_no_batch_job_of_another_account);
    RUN(test_a_service_keeps_its_place_through_a_restart);
    RUN(test_a_long_queue_does_not_block_another_owner);
    RUN(test_tasks_are_admitted_by_measured_memory);
    RUN(test_a_busy_node_gets_no_more_of_the_same_job);
    RUN(test_only_overcommit_queues_a_task_again);
    RUN(test_a_retry_waits_for_another_node);
    RUN(test_a_node_that_fails_tasks_is_set_aside);
    return 0;
}
