/* Jobs whose tasks are saved together. tests/sim/jobs/members.c adds faults at every step. */
#include "world.h"

#define SOLVER "nodes=2;checkpoint=1m;cpu=1"

static void begin(uint32_t nodes)
{
    struct node_set numbers = {0};
    for (uint32_t node = 1; node <= nodes; node++)
        node_set_add(&numbers, node);
    world_with_history();
    world_use_nodes(&numbers);
}

static struct sched_task *member(uint64_t id, uint32_t rank)
{
    struct sched_task *task = sched_find(s, id)->tasks;
    while (task->row.rank != rank)
        task = task->next;
    return task;
}

static struct barrier_report addressed(uint64_t id, uint32_t rank, struct barrier_report report)
{
    const struct task_row *row = &member(id, rank)->row;
    report.job = id;
    report.fence = row->fence;
    report.node = row->node;
    report.allocation = row->allocation;
    return report;
}

static struct barrier_answer report_of(uint64_t id, uint32_t rank, struct barrier_report given)
{
    const struct barrier_report report = addressed(id, rank, given);
    struct barrier_answer answer;
    if (sched_barrier_report(s, &report))
        plan();
    CHECK_EQUAL(sched_barrier_answer(s, &report, &answer), E_OK);
    return answer;
}

static struct barrier_answer ask(uint64_t id)
{
    return report_of(id, 0, (struct barrier_report){0});
}

static struct barrier_answer all_pass(uint64_t id, enum barrier barrier)
{
    const uint64_t cut = ask(id).cut;
    struct barrier_answer answer = {0};
    for (uint32_t rank = 0; rank < job(id).count; rank++)
        answer = report_of(id, rank, (struct barrier_report){.barrier = (uint8_t)barrier, .cut = cut});
    CHECK_EQUAL(answer.verdict, VERDICT_PASSED);
    return answer;
}

static uint64_t start(const char *options)
{
    const uint64_t id = submit(options);
    all_pass(id, BARRIER_RESUMED);
    return id;
}

static uint64_t save(uint64_t id)
{
    pass_time(60000);
    return all_pass(id, BARRIER_SAVED).checkpoint;
}

static void end(uint64_t id, uint32_t rank, uint32_t cause, uint32_t code)
{
    tell(member(id, rank), (struct task_news){.report = {.cause = cause, .code = code}});
    plan();
}

static uint64_t leave(uint64_t id)
{
    CHECK(ask(id).leaves);
    const struct barrier_answer answer = all_pass(id, BARRIER_SAVED);
    CHECK(answer.exact);
    for (uint32_t rank = 0; rank < job(id).count; rank++)
        end(id, rank, TASK_MOVED, 0);
    return answer.checkpoint;
}

static void resume(uint64_t id, uint64_t checkpoint, bool is_exact)
{
    CHECK(member(id, 0)->row.flags & member(id, 1)->row.flags & TASK_RESUMING);
    CHECK(ask(id).checkpoint == checkpoint && ask(id).exact == is_exact);
    CHECK(!all_pass(id, BARRIER_RESUMED).exact);
}

static struct barrier_answer refuse(uint64_t id, uint32_t rank, enum member_trouble trouble)
{
    const struct barrier_report report = {
        .barrier = BARRIER_COPIED, .cut = ask(id).cut, .trouble = (uint8_t)trouble, .reason = "it has a device open"};
    const struct barrier_answer answer = report_of(id, rank, report);
    CHECK(report.cut && answer.verdict == VERDICT_ABANDONED);
    return answer;
}

static void reboot(uint32_t node)
{
    static uint64_t last_fence = CLUSTER_NODES_MAX;
    world.fences[node] = ++last_fence;
    plan();
}

/* ---- leaving ---- */

static void test_a_suspended_job_continues_exactly(void)
{
    begin(3);
    const uint64_t id = start("nodes=2;movable=yes");
    pass_time(86400000);
    CHECK(!ask(id).cut);
    sched_suspend(s, sched_find(s, id), true, false, world.refusal);
    plan();
    const uint64_t checkpoint = leave(id);
    failover();
    CHECK(!job(id).running && strstr(job(id).reason, "suspended"));
    sched_suspend(s, sched_find(s, id), false, false, world.refusal);
    plan();
    CHECK(strstr(job(id).reason, "all ranks wait for rank 0 to be restored on node"));
    resume(id, checkpoint, true);
    CHECK(member(id, 1)->row.attempt == 1 && sched_move_row(member(id, 1)).moves == 1);
}

static void test_a_drain_without_a_spare_node_makes_the_job_wait(void)
{
    begin(2);
    const uint64_t id = start(SOLVER);
    world.drained[2] = true;
    plan();
    const uint64_t checkpoint = leave(id);
    CHECK_EQUAL(job(id).running, 0);
    world.drained[2] = false;
    plan();
    resume(id, checkpoint, true);
}

static void test_a_job_leaves_before_a_window(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    const uint32_t node = member(id, 1)->row.node;
    s->now_s = 1000;
    struct job_window_row window = {.name = "w", .start_s = 1100, .end_s = 2000, .lead_s = 50};
    window.nodes = (struct job_node_list){.is_listed = true, .count = 1, .numbers = {(uint16_t)node}};
    sched_set_window(s, &window, false, world.refusal);
    CHECK(!world.refusal[0] && plan() && !ask(id).cut);
    s->now_s = 1050;
    plan();
    resume(id, leave(id), true);
    CHECK_EQUAL(tasks_on(node, id), 0);
}

static void test_one_member_moves_with_all(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    const uint32_t spare = 6 - member(id, 0)->row.node - member(id, 1)->row.node;
    sched_move(s, sched_find(s, id), 1, spare, false, world.refusal);
    plan();
    refuse(id, 0, TROUBLE_LASTING);
    CHECK(sched_move_row(member(id, 1)).refused && !ask(id).cut);
    CHECK_STRING(sched_move_row(member(id, 1)).reason, "it waits for rank 0: it has a device open");
    sched_move(s, sched_find(s, id), 1, spare, false, world.refusal);
    plan();
    resume(id, leave(id), true);
    CHECK_EQUAL(member(id, 1)->row.node, spare);
}

static void test_preemption_saves_all_members(void)
{
    begin(2);
    const uint64_t id = start(SOLVER), urgent = submit("name=urgent;cpu=1;priority=5");
    CHECK(ask(id).force);
    const uint64_t checkpoint = leave(id);
    CHECK(job(urgent).running == 1 && job(id).running == 0);
    exit_all(urgent, 0);
    resume(id, checkpoint, true);
}

static void test_a_preempted_job_that_cannot_be_saved_goes_back(void)
{
    begin(2);
    const uint64_t id = start(SOLVER), checkpoint = save(id), urgent = submit("name=urgent;cpu=1;priority=5");
    for (uint32_t repeats = 0; repeats < 5; repeats++)
        CHECK(refuse(id, 1, TROUBLE_BRIEF).cut);
    CHECK(!refuse(id, 1, TROUBLE_BRIEF).cut);
    CHECK(member(id, 0)->row.stop == TASK_STOP_ROLLBACK && member(id, 1)->row.stop == TASK_STOP_ROLLBACK);
    obey_stops();
    exit_all(urgent, 0);
    resume(id, checkpoint, false);
}

static void test_a_node_that_shuts_down_learns_of_an_obstacle(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    CHECK(report_of(id, 1, (struct barrier_report){.has_to_leave = true}).force);
    const struct barrier_answer answer = refuse(id, 0, TROUBLE_LASTING);
    CHECK(answer.is_refused && !answer.cut);
    CHECK_STRING(answer.reason, "rank 0: it has a device open");

    const uint32_t node = member(id, 1)->row.node;
    report_of(id, 1, (struct barrier_report){.has_to_leave = true});
    resume(id, leave(id), true);
    CHECK_EQUAL(tasks_on(node, id), 0);
}

static void upgrade_node(uint32_t node, uint64_t id)
{
    world.drained[node] = true;
    plan();
    if (tasks_on(node, id))
        resume(id, leave(id), true);
    world.drained[node] = false;
    reboot(node);
}

/* As `upgrade` does, it takes the nodes without members first. Returns how often a job of three members stops. */
static uint32_t stops_in_an_upgrade(uint32_t nodes)
{
    begin(nodes);
    const uint64_t id = start("nodes=3;checkpoint=1h");
    for (struct node_set pending = world.nodes; !node_set_is_empty(&pending);) {
        const struct node_set with_members = sched_member_nodes(s);
        struct node_set first = pending;
        CHECK_EQUAL(node_set_count(&with_members), 3);
        node_set_subtract(&first, &with_members);
        const uint32_t node = node_set_next(node_set_is_empty(&first) ? &pending : &first, 0);
        upgrade_node(node, id);
        node_set_remove(&pending, node);
    }
    CHECK_EQUAL(job(id).running, 3);
    return sched_move_row(member(id, 0)).moves;
}

static void test_a_rolling_upgrade_stops_a_job_as_seldom_as_it_can(void)
{
    CHECK_EQUAL(stops_in_an_upgrade(20), 1);
    CHECK_EQUAL(stops_in_an_upgrade(6), 1);
    CHECK_EQUAL(stops_in_an_upgrade(5), 2);
    CHECK_EQUAL(stops_in_an_upgrade(4), 3);
}

static void test_each_member_needs_its_own_kind_of_cpu(void)
{
    begin(3);
    world.drained[3] = true;
    world.cpu_features[2] = 7;
    plan();
    const uint64_t id = start(SOLVER);
    const uint32_t special = member(id, 0)->row.node == 2 ? 0 : 1;
    world.drained[3] = false;
    world.drained[2] = true;
    plan();
    leave(id);
    CHECK_EQUAL(job(id).running, 0);
    world.drained[2] = false;
    world.drained[1] = true;
    plan();
    CHECK(member(id, special)->row.node == 2 && member(id, 1 - special)->row.node == 3);
}

/* ---- cuts ---- */

static void test_jobs_that_share_nodes_take_turns(void)
{
    begin(2);
    const uint64_t ids[] = {start("nodes=2;checkpoint=1s"), start("nodes=2;checkpoint=1s"),
                            start("nodes=2;checkpoint=1s")};
    for (uint32_t turn = 0; turn < 9; turn++) {
        pass_time(5000);
        CHECK(!ask(ids[(turn + 1) % 3]).cut && !ask(ids[(turn + 2) % 3]).cut);
        all_pass(ids[turn % 3], BARRIER_SAVED);
    }
}

static void test_an_obstacle_is_shown_with_the_last_checkpoint(void)
{
    struct saved_job_row row;
    begin(2);
    const uint64_t id = start(SOLVER);
    s->now_s = 1234;
    save(id);
    pass_time(60000);
    CHECK(!refuse(id, 1, TROUBLE_LASTING).cut);
    CHECK_STRING(job(id).reason, "rank 1 is not saved: it has a device open");
    CHECK(sched_saved_jobs(s, 0, &row, 1) == 1 && row.saved_s == 1234);
    CHECK_STRING(row.obstacle, "rank 1: it has a device open");
    save(id);
    CHECK(!job(id).reason[0] && sched_saved_jobs(s, 0, &row, 1) == 1 && !row.obstacle[0]);
    CHECK_EQUAL(sched_saved_jobs(s, id, &row, 1), 0);
}

static void test_a_checkpoint_outdates_the_refusal_of_a_withdrawn_request(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    for (uint32_t drains = 0; drains < 2; drains++) {
        struct saved_job_row row;
        const uint32_t node = member(id, 1)->row.node;
        world.drained[node] = drains;
        sched_suspend(s, sched_find(s, id), !drains, false, world.refusal);
        plan();
        refuse(id, 0, TROUBLE_LASTING);
        world.drained[node] = false;
        sched_suspend(s, sched_find(s, id), false, false, world.refusal);
        plan();
        CHECK(strstr(job(id).reason, "it has a device open"));
        save(id);
        CHECK_STRING(job(id).reason, "");
        CHECK(sched_saved_jobs(s, 0, &row, 1) == 1 && !row.obstacle[0]);
    }
}

/* It cannot know whether that cut's journal was committed. */
static void test_a_deposed_scheduler_does_not_judge_a_later_cut(void)
{
    begin(2);
    const uint64_t id = start(SOLVER);
    const struct barrier_report report =
        addressed(id, 0, (struct barrier_report){.barrier = BARRIER_CAPTURED, .cut = save(id) + 1});
    CHECK(!sched_barrier_report(s, &report));
    CHECK_EQUAL(sched_barrier_answer(s, &report, &(struct barrier_answer){0}), E_AGAIN);
}

/* ---- ends ---- */

static void test_the_result_is_that_of_the_script(void)
{
    begin(2);
    for (uint32_t status = 0; status < 2; status++) {
        const uint64_t id = start(SOLVER);
        end(id, 0, EXIT_EXITED, status);
        CHECK(job(id).state == JOB_RUNNING && member(id, 1)->row.stop == TASK_STOP_GANG);
        failover();
        obey_stops();
        CHECK_EQUAL(job(id).state, status ? JOB_FAILED : JOB_SUCCEEDED);
        CHECK(member(id, 0)->row.code == status && !member(id, 0)->row.stop && !job(id).lost);
    }
}

static void test_a_failure_that_a_loss_has_caused_is_no_result(void)
{
    begin(3);
    const uint64_t id = start(SOLVER), checkpoint = save(id);
    end(id, 0, EXIT_EXITED, 1);
    reboot(member(id, 1)->row.node);
    resume(id, checkpoint, false);
    CHECK(!job(id).failed && member(id, 0)->row.attempt == 1);
}

static void test_without_a_journal_a_loss_costs_the_attempt(void)
{
    begin(3);
    const uint64_t id = start("nodes=2;movable=yes");
    end(id, 0, EXIT_EXITED, 1);
    reboot(member(id, 1)->row.node);
    CHECK(job(id).state == JOB_FAILED && job(id).lost == 1 && member(id, 0)->row.stop == TASK_STOP_GANG);
}

static void test_a_job_without_a_checkpoint_goes_back_to_its_start(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    reboot(member(id, 1)->row.node);
    CHECK_STRING(job(id).reason, "rank 1 was lost, so all ranks go back to their start");
    obey_stops();
    resume(id, 0, false);
    CHECK(member(id, 0)->row.attempt == 2 && member(id, 1)->row.attempt == 2);
}

static void find_damage(uint64_t id)
{
    report_of(id, 1, (struct barrier_report){.barrier = BARRIER_CHECKED, .trouble = TROUBLE_DAMAGE, .reason = "bad"});
    obey_stops();
    pass_time(60000);
}

static void test_damage_sends_all_to_the_previous_checkpoint(void)
{
    begin(3);
    const uint64_t id = start(SOLVER), previous = save(id);
    save(id);
    reboot(member(id, 0)->row.node);
    obey_stops();
    find_damage(id);
    CHECK(ask(id).checkpoint == previous && !ask(id).previous && !ask(id).exact);
    find_damage(id);
    CHECK(job(id).state == JOB_FAILED && member(id, 1)->row.cause == TASK_UNRESTORABLE);
    CHECK_STRING(job(id).reason, "rank 1 cannot continue: bad");
}

static void test_members_with_different_keys_are_placed_again(void)
{
    begin(3);
    const uint64_t id = start(SOLVER);
    world.drained[member(id, 1)->row.node] = true;
    plan();
    const uint64_t checkpoint = leave(id);
    const struct barrier_report old_key = {.barrier = BARRIER_RESUMED, .checksum = 7},
                                new_key = {.barrier = BARRIER_RESUMED, .checksum = 8};
    CHECK_EQUAL(report_of(id, 0, old_key).verdict, VERDICT_WAITING);
    CHECK_EQUAL(report_of(id, 1, new_key).verdict, VERDICT_ABANDONED);
    obey_stops();
    pass_time(60000);
    CHECK(ask(id).checkpoint == checkpoint && ask(id).exact);
    CHECK_EQUAL(report_of(id, 0, new_key).verdict, VERDICT_WAITING);
    CHECK_EQUAL(report_of(id, 1, new_key).verdict, VERDICT_PASSED);
    CHECK(save(id) > checkpoint && member(id, 1)->row.attempt == 1);
}

static void test_a_job_without_its_record_fails(void)
{
    const char *const values[] = {"nonsense", NULL};
    for (uint32_t i = 0; i < 2; i++) {
        begin(2);
        const uint64_t id = start(SOLVER);
        overwrite("q/000000000001", values[i]);
        failover();
        obey_stops();
        CHECK_EQUAL(job(id).state, JOB_FAILED);
    }
}

int main(void)
{
    RUN(test_a_suspended_job_continues_exactly);
    RUN(test_a_drain_without_a_spare_node_makes_the_job_wait);
    RUN(test_a_job_leaves_before_a_window);
    RUN(test_one_member_moves_with_all);
    RUN(test_preemption_saves_all_members);
    RUN(test_a_preempted_job_that_cannot_be_saved_goes_back);
    RUN(test_a_node_that_shuts_down_learns_of_an_obstacle);
    RUN(test_a_rolling_upgrade_stops_a_job_as_seldom_as_it_can);
    RUN(test_each_member_needs_its_own_kind_of_cpu);
    RUN(test_jobs_that_share_nodes_take_turns);
    RUN(test_an_obstacle_is_shown_with_the_last_checkpoint);
    RUN(test_a_checkpoint_outdates_the_refusal_of_a_withdrawn_request);
    RUN(test_a_deposed_scheduler_does_not_judge_a_later_cut);
    RUN(test_the_result_is_that_of_the_script);
    RUN(test_a_failure_that_a_loss_has_caused_is_no_result);
    RUN(test_without_a_journal_a_loss_costs_the_attempt);
    RUN(test_a_job_without_a_checkpoint_goes_back_to_its_start);
    RUN(test_damage_sends_all_to_the_previous_checkpoint);
    RUN(test_members_with_different_keys_are_placed_again);
    RUN(test_a_job_without_its_record_fails);
    return 0;
}
