/* Placement, queueing, restarts, preemption, dependencies and limits of lib/sched. */
#include "world.h"

static void test_spread_pack_and_queue(void)
{
    world_reset();
    for (int i = 0; i < 6; i++)
        submit("");
    CHECK(s->nodes[0].tasks == 2 && s->nodes[1].tasks == 2);
    CHECK_EQUAL(tasks_on(1, submit("count=5;placement=pack")), 5);
    uint64_t id = submit("count=4;mem=60M");
    CHECK_EQUAL(job(id).running, 3);
    CHECK_STRING(job(id).reason, "not enough free memory (3 nodes)");
    CHECK_EQUAL(job(submit("")).running, 1); /* small jobs pass it */
    CHECK(exit_all(id, 0) == 3);
    CHECK(exit_all(id, 0) == 1 && job(id).state == JOB_SUCCEEDED);
}

static void test_local_input_is_preferred(void)
{
    world_reset();
    struct sched_spec spec = {.items = "", .preferred = sched_node_bit(2)};
    struct sched_demand demand;
    sched_demand_begin(&demand, &spec, &s->known);
    CHECK_EQUAL(sched_best(s->nodes, &demand).words[0], sched_node_bit(2));
}

static void test_refusals(void)
{
    world_reset();
    CHECK(!submit("mem=1G") && strstr(world.refusal, "1024M") && strstr(world.refusal, "96M"));
    CHECK(!submit("cpu=1.5") && strstr(world.refusal, "1.50 CPUs"));
    CHECK(!submit("require=gpu") && strstr(world.refusal, "gpu"));
    CHECK(!submit("after=7") && s->job_count == 0);
    CHECK(submit("name=a") && !submit("name=a"));
    exit_all(1, 0);
    CHECK(submit("name=a") == 2 && sched_find_name(s, "a", 0)->id == 2);
    struct sched_spec repeated = sched_find(s, 2)->spec;
    repeated.named = false;
    repeated.token = 77;
    CHECK_EQUAL(sched_submit(s, &repeated, world.refusal), 3);
    plan();
    CHECK_EQUAL(sched_submit(s, &repeated, world.refusal), 3);
}

static void test_labels_and_anti_affinity(void)
{
    static const char *const changes[] = {"disk=hdd", "rack=a", "old=1", "disk=ssd", "old-"};
    world_reset();
    for (int i = 0; i < 5; i++)
        CHECK_STRING(sched_label(s, 2, changes[i]), "");
    plan();
    failover();
    CHECK_STRING(s->nodes[1].labels, "disk=ssd rack=a ");
    CHECK(!submit("require=disk=ss"));
    CHECK_EQUAL(tasks_on(2, submit("name=db;count=2;require=disk=ssd;avoid=web")), 2);
    CHECK_EQUAL(tasks_on(2, submit("count=4;require=rack!=a")), 0);
    CHECK_EQUAL(tasks_on(2, submit("count=4;avoid=db")), 0);
    CHECK_EQUAL(tasks_on(2, submit("name=web;count=4")), 0);
    CHECK_EQUAL(tasks_on(3, submit("count=2;node=n3")), 2);
    CHECK_EQUAL(job(submit("count=5;per-node=1")).running, 3);
}

static void test_backoff_and_retry_limit(void)
{
    world_reset();
    uint64_t id = submit("restart=on-failure;retries=2");
    for (uint64_t delay = 250; delay <= 500; delay *= 2) {
        CHECK_EQUAL(exit_all(id, 1), 1);
        pass_time(delay - 1);
        CHECK_EQUAL(job(id).running, 0);
        pass_time(1);
    }
    CHECK(exit_all(id, 1) == 1 && job(id).state == JOB_FAILED);
}

static void test_node_loss_and_drain(void)
{
    world_reset();
    uint64_t once = submit("count=3"), again = submit("count=3;restart=on-failure");
    world.fences[3] = 0;
    plan();
    CHECK(job(once).lost == 1 && job(once).running == 2 && job(again).running == 3 && !tasks_on(3, again));
    uint64_t service = submit("count=4;restart=always");
    world.drained[2] = true;
    plan();
    for (int i = 0; i < 2; i++)
        CHECK_EQUAL(obey_stops(), 1);
    CHECK(tasks_on(1, service) == 4 && tasks_on(2, once) == 1 && !tasks_on(2, submit("count=3")));
}

static void test_preemption_stops_only_what_is_needed(void)
{
    world_reset();
    s->level = LEVEL_FRESH_STARTS;
    uint64_t small = submit("count=3;priority=-5"), low = submit("count=12;cpu=0.5"), high = submit("cpu=1;priority=1");
    failover();
    CHECK_EQUAL(obey_stops(), 2);
    CHECK(job(high).running == 1 && job(low).running == 4 && job(small).running == 3 && !obey_stops());
    exit_all(high, 0);
    while (exit_all(low, 0))
        continue;
    CHECK_EQUAL(job(low).succeeded, 12);
}

static void test_a_large_task_is_not_starved(void)
{
    world_reset();
    uint64_t first = submit("count=3;cpu=0.5"), large = submit("cpu=1");
    pass_time(60000);
    CHECK_EQUAL(job(submit("count=100;cpu=0.5")).running, 2);
    exit_all(first, 0);
    CHECK_EQUAL(job(large).running, 1);
}

static void test_dependencies(void)
{
    world_reset();
    submit("");
    submit("after=1");
    submit("after=1;after=2");
    submit("after=3");
    failover();
    CHECK_STRING(job(2).reason, "waiting for job 1");
    exit_all(1, 0);
    CHECK(job(2).running && !job(3).running);
    exit_all(2, 1);
    CHECK(job(3).state == JOB_FAILED && job(4).state == JOB_FAILED && job(4).cancelled == 1);
}

static void scale(uint64_t id, uint32_t count)
{
    sched_scale(s, sched_find(s, id), count, world.refusal);
    plan();
}

static void test_scale_and_stop(void)
{
    world_reset();
    uint64_t id = submit("count=5;restart=always");
    scale(id, 2);
    scale(id, 6);
    CHECK(obey_stops() == 3 && job(id).running == 6);
    scale(id, 0);
    CHECK(obey_stops() == 6 && job(id).state == JOB_PENDING);
    scale(id, 60);
    sched_stop(s, sched_find(s, id));
    CHECK(obey_stops() == 48 && job(id).state == JOB_STOPPED && job(id).cancelled == 60);
}

static void test_an_array_keeps_few_rows(void)
{
    world_reset();
    uint64_t id = submit("count=100000");
    for (uint32_t round = 0; exit_all(id, round < 10); round++)
        CHECK(world.keys <= 6 + 48 + SCHED_SMALL_JOB);
    CHECK(job(id).failed == 480 && job(id).succeeded == 100000 - 480 && world.commits < 10000);
}

static void test_a_full_queue_and_collection(void)
{
    world_reset();
    world.classes = CLASS_ADMIN; /* who has no share */
    struct sched_spec spec = sched_find(s, submit(""))->spec;
    while (sched_submit(s, &spec, world.refusal))
        continue;
    plan();
    failover();
    CHECK(s->queue_count == SCHED_QUEUE_MAX && strstr(world.refusal, "full"));
    while (s->queue_count > 48)
        sched_stop(s, s->queue[48]);
    plan();
    CHECK(s->job_count == 48 + SCHED_HISTORY_MAX && world.keys == 4 + 48 + 2 * s->job_count);
    failover();
    CHECK_EQUAL(submit(""), SCHED_QUEUE_MAX + 1);
}

int main(void)
{
    RUN(test_spread_pack_and_queue);
    RUN(test_local_input_is_preferred);
    RUN(test_refusals);
    RUN(test_labels_and_anti_affinity);
    RUN(test_backoff_and_retry_limit);
    RUN(test_node_loss_and_drain);
    RUN(test_preemption_stops_only_what_is_needed);
    RUN(test_a_large_task_is_not_starved);
    RUN(test_dependencies);
    RUN(test_scale_and_stop);
    RUN(test_an_array_keeps_few_rows);
    RUN(test_a_full_queue_and_collection);
    return 0;
}
