/* Services: restarts, health, moves and updates. */
#include "world.h"

#define WEB "name=web;restart=always;health=true;"

enum behaviour { WORKS, CRASHES, STAYS_UNHEALTHY };

static void update(uint64_t id, const char *options)
{
    sched_update(s, sched_find(s, id), spec_of(options), world.refusal);
    plan();
}

/* A second passes: tasks obey stops, start, and become healthy, except that those of `version` behave as told. */
static void step(uint32_t version, enum behaviour behaviour)
{
    struct task_row rows[64];
    obey_stops();
    for (uint32_t n = 1; n <= NODES; n++) {
        uint32_t count = sched_changes(s, n, world.fences[n], &(uint64_t){0}, rows, 64);
        for (const struct task_row *row = rows; row < rows + count; row++) {
            enum behaviour own = row->version == version ? behaviour : WORKS;
            const struct task_report report = {
                row->job, 1, row->allocation, 1, own == CRASHES ? EXIT_EXITED : EXIT_RUNNING, 0};
            sched_news(s, n, row->fence, &(struct task_news){.report = report, .healthy = own == WORKS});
        }
    }
    pass_time(1000);
}

static uint32_t serving(uint64_t id)
{
    const struct node_set nodes = sched_serving(s, sched_find(s, id));
    return node_set_count(&nodes);
}

static bool all_run(uint64_t id, uint32_t version)
{
    const struct sched_job *j = sched_find(s, id);
    for (const struct sched_task *task = j->tasks; task; task = task->next)
        if (task->row.version != version || task->row.state != TASK_RUNNING)
            return false;
    return j->spec.version == version && !j->previous && !j->successor && j->allocated == j->count;
}

static void test_a_service_never_gives_up(void)
{
    world_reset();
    uint64_t id = submit("restart=always"), limited = submit("restart=always;retries=2");
    for (uint32_t i = 0; i < 100; i++) {
        CHECK_EQUAL(exit_all(id, 1), 1);
        exit_all(limited, 1);
        pass_time(30000);
    }
    CHECK(job(id).state == JOB_RUNNING && job(limited).state == JOB_FAILED);
}

static void test_only_healthy_tasks_serve(void)
{
    world_with_history();
    uint64_t id = submit(WEB "count=3");
    step(0, STAYS_UNHEALTHY);
    CHECK_EQUAL(serving(id), 0);
    step(0, WORKS);
    tell(s->on_node[1], (struct task_news){.healthy = false});
    plan();
    failover();
    CHECK_EQUAL(sched_serving(s, sched_find(s, id)).words[0], sched_node_bit(1) | sched_node_bit(3));
}

static void test_a_move_starts_the_new_task_first(void)
{
    world_with_history();
    uint64_t id = submit(WEB), single = submit("restart=always;overlap=no;placement=pack");
    step(0, WORKS);
    CHECK(tasks_on(1, id) == 1 && tasks_on(1, single) == 1);
    world.drained[1] = true;
    plan();
    CHECK(sched_find(s, id)->allocated == 2 && job(id).running == 1 && sched_find(s, single)->allocated == 1);
    for (uint32_t i = 0; i < 5; i++) {
        failover();
        pass_time(i * 1000ull);
        CHECK(serving(id) >= 1);
        step(0, WORKS);
        step(0, WORKS);
    }
    CHECK(!s->on_node[0] && all_run(id, 0) && all_run(single, 0));
}

static void test_a_service_of_release_0_2_never_runs_twice(void)
{
    world_reset();
    uint64_t id = submit("restart=always");
    sched_find(s, id)->spec.overlap = SCHED_OVERLAP_UNSET; /* as that release stored it */
    step(0, WORKS);
    world.drained[1] = true;
    plan();
    CHECK(sched_find(s, id)->allocated == 1 && obey_stops() == 1 && !s->on_node[0]);
}

/* Each run loses its scheduler at another commit. */
static void check_update(uint32_t count, enum behaviour behaviour, uint32_t fail_at)
{
    char options[64];
    world_with_history();
    snprintf(options, sizeof options, WEB "count=%u", count);
    uint64_t id = submit(options);
    step(0, WORKS);
    update(id, WEB "mem=20M");
    world.fail_at = world.commits + fail_at / 2;
    world.applied = fail_at % 2;
    for (uint32_t second = 0; second < 250; second++) {
        step(1, behaviour);
        CHECK(serving(id) >= (count == NODES ? count - 1 : count));
    }
    world.fail_at = 0;
    failover();
    archive();
    CHECK(all_run(id, behaviour == WORKS) && world.keys == 4 + 2 + count);
    CHECK_EQUAL(sched_find(s, id)->update, behaviour == WORKS ? JOB_UPDATE_DONE : JOB_UPDATE_REVERTED);
    CHECK_EQUAL(s->nodes[0].memory_reserved + s->nodes[1].memory_reserved + s->nodes[2].memory_reserved,
                count * (behaviour == WORKS ? 20 << 20 : SCHED_DEFAULT_MEMORY));
}

static void test_updates_roll_or_go_back(void)
{
    for (uint32_t count = 1; count <= NODES; count++)
        for (uint32_t behaviour = WORKS; behaviour <= STAYS_UNHEALTHY; behaviour++)
            for (uint32_t fail_at = 0; fail_at < 24; fail_at++)
                check_update(count, behaviour, fail_at);
}

static void test_an_update_repairs_a_crashing_service(void)
{
    world_with_history();
    uint64_t id = submit(WEB "count=2");
    for (uint32_t second = 0; second < 100; second++)
        step(0, CRASHES);
    update(id, WEB);
    update(id, WEB);
    CHECK_STRING(world.refusal, "an update is in progress");
    for (uint32_t second = 0; second < 5; second++)
        step(0, CRASHES);
    CHECK(all_run(id, 1));
    update(id, WEB "mem=1G");
    CHECK(strstr(world.refusal, "1024M") && all_run(id, 1));
}

static void test_going_back_ends_although_the_old_version_fails(void)
{
    for (int overlaps = 0; overlaps < 2; overlaps++) {
        world_with_history();
        uint64_t id = submit(overlaps ? WEB "count=2" : WEB "count=2;overlap=no");
        step(0, WORKS);
        update(id, WEB);
        while (sched_find(s, id)->tasks->row.version != 1 || sched_find(s, id)->tasks->next->row.state == TASK_WAITING)
            step(0, WORKS);
        for (uint32_t second = 0; sched_find(s, id)->update == JOB_UPDATE_ROLLING; second++) {
            const struct sched_task *last = sched_find(s, id)->successor;
            if (!last)
                last = sched_find(s, id)->tasks->next;
            CHECK(second < 100);
            if (last->row.version == 1)
                tell(last, (struct task_news){.report = {.cause = EXIT_EXITED, .code = 1}});
            else
                step(0, WORKS);
        }
        for (uint32_t second = 0; second < 300; second++)
            step(0, CRASHES);
        CHECK(sched_find(s, id)->update == JOB_UPDATE_REVERTED && !sched_find(s, id)->previous);
    }
}

static void test_a_drain_ends_although_tasks_cannot_share_a_node(void)
{
    world_with_history();
    uint64_t id = submit(WEB "count=3");
    step(0, WORKS);
    world.drained[3] = true;
    plan();
    tell(sched_find(s, id)->successor, (struct task_news){.report = {.cause = EXIT_EXITED, .code = 1}});
    pass_time(10000);
    CHECK(obey_stops() == 1 && !s->on_node[2] && serving(id) == 2);
}

static void test_eviction_stops_only_what_cannot_move(void)
{
    world_with_history();
    uint64_t each = submit("restart=always;count=3;per-node=1"), pinned = submit("restart=always;node=n2"),
             large = submit("restart=always;count=3;mem=60M");
    step(0, WORKS);
    world.drained[2] = true;
    plan();
    CHECK_EQUAL(obey_stops(), 0);
    sched_evict(s, 2);
    CHECK(obey_stops() == 2 && tasks_on(2, large) == 1);
    world.drained[2] = false;
    plan();
    CHECK(tasks_on(2, each) == 1 && tasks_on(2, pinned) == 1);
}

static void test_eviction_has_a_pinned_movable_task_save_itself(void)
{
    world_with_history();
    const uint64_t pinned = submit("restart=always;node=n2;movable=true");
    step(0, WORKS);
    const struct sched_task *task = sched_find(s, pinned)->tasks;
    world.drained[2] = true;
    plan();
    CHECK(!(task->row.flags & TASK_LEAVING));
    sched_evict(s, 2);
    plan();
    CHECK(task->row.flags & TASK_LEAVING && !task->row.stop);
    world.drained[2] = false;
    plan();
    CHECK(!(task->row.flags & TASK_LEAVING));
}

static void test_an_array_does_not_hold_up_a_move_or_an_update(void)
{
    world_with_history();
    uint64_t web = submit(WEB), array = submit("count=1000");
    step(0, WORKS);
    update(web, WEB "env=V=2");
    CHECK(sched_find(s, web)->successor && !obey_stops() && job(array).running == 47);
    world_with_history();
    web = submit(WEB "cpu=1"), array = submit("count=1000;cpu=1");
    step(0, WORKS);
    world.drained[1] = true;
    CHECK(tasks_on(1, web) == 1 && exit_on(2, array, 0) == 1 && tasks_on(2, web) == 1);
}

int main(void)
{
    RUN(test_a_service_never_gives_up);
    RUN(test_only_healthy_tasks_serve);
    RUN(test_a_move_starts_the_new_task_first);
    RUN(test_a_service_of_release_0_2_never_runs_twice);
    RUN(test_updates_roll_or_go_back);
    RUN(test_an_update_repairs_a_crashing_service);
    RUN(test_going_back_ends_although_the_old_version_fails);
    RUN(test_a_drain_ends_although_tasks_cannot_share_a_node);
    RUN(test_eviction_stops_only_what_cannot_move);
    RUN(test_eviction_has_a_pinned_movable_task_save_itself);
    RUN(test_an_array_does_not_hold_up_a_move_or_an_update);
    return 0;
}
