/* What follows the loss of a movable task: it goes back exactly, or its restart policy decides. */
#include "world.h"

#define CHECKPOINTED "checkpoint=1s;cpu=1;"
#define STATE        (1u << REACH_STATE)
#define CLIENT       (1u << REACH_CLIENT)

static uint64_t id;

static const struct sched_task *task(void)
{
    return sched_find(s, id)->tasks;
}

static void begin(uint32_t level, const char *options)
{
    world_with_history();
    s->level = level;
    id = submit(options);
}

static void step(enum move_event event, uint64_t checkpoint, const char *reason)
{
    const struct task_row *t = &task()->row;
    struct move_row row;
    CHECK(!sched_move_step(s, t->node, t->fence, id, t->allocation, event, checkpoint, reason, &row));
    plan();
}

static uint32_t reach(uint64_t journal, uint32_t kinds)
{
    const struct task_row *t = &task()->row;
    uint32_t since;
    CHECK(!sched_reach(s, t->node, t->fence, id, t->allocation, journal, kinds, &since));
    plan();
    return since;
}

static void end(uint32_t cause, uint32_t code)
{
    tell(task(), (struct task_news){.report = {.cause = cause, .code = code}});
    pass_time(60000);
}

static void lose_node(void)
{
    world.fences[task()->row.node] += NODES;
    plan();
}

static void preempt(void)
{
    submit("name=urgent;priority=5;cpu=1;count=3");
    CHECK(task()->row.stop == TASK_STOP_PREEMPT);
}

static bool goes_back(uint32_t attempt)
{
    return task()->row.state == TASK_PLACED && task()->row.flags & TASK_RESUMING && task()->row.attempt == attempt;
}

static void test_the_restart_policy_decides_if_a_task_cannot_go_back(void)
{
    for (uint32_t has_checkpoint = 0; has_checkpoint < 2; has_checkpoint++) {
        for (uint32_t restarts = 0; restarts < 2; restarts++) {
            begin(LEVEL_PREVIOUS_RELEASE, restarts ? CHECKPOINTED "restart=on-failure;retries=1" : CHECKPOINTED);
            step(has_checkpoint ? MOVE_SAVED : MOVE_QUERY, 10, "");
            lose_node();
            CHECK(goes_back(1));
            step(MOVE_REFUSED, 0, "it has served a client");
            end(TASK_UNRESTORABLE, LOSS_INEXACT);
            CHECK(job(id).state == (restarts ? JOB_RUNNING : JOB_FAILED));
            CHECK(!task()->row.flags && task()->row.attempt == 1 + restarts && !task()->move->row.checkpoint);
            CHECK_STRING(job(id).reason, restarts ? "" : "rank 0 cannot continue: it has served a client");
        }
    }
}

static void test_a_task_goes_back_to_its_start_whatever_comes_between(void)
{
    begin(LEVEL_PREVIOUS_RELEASE, CHECKPOINTED);
    reach(1, STATE);
    lose_node();
    lose_node();
    static const uint32_t causes[] = {TASK_NOT_RESTORED, TASK_MOVED, TASK_NO_INPUT};
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++) {
        end(causes[i], 0);
        failover();
        CHECK(goes_back(1) && reach(0, 0) == STATE);
    }
    step(MOVE_RESUMED, 0, "");
    CHECK(!task()->row.flags && task()->row.attempt == 2 && !reach(0, 0));
}

static void test_a_failed_attempt_is_not_taken_back(void)
{
    begin(LEVEL_PREVIOUS_RELEASE, CHECKPOINTED "restart=on-failure");
    reach(1, STATE);
    end(EXIT_EXITED, 1);
    CHECK(!task()->row.flags && task()->row.attempt == 2 && !reach(0, 0));
}

static void test_a_preempted_task_that_is_not_saved_is_lost(void)
{
    begin(LEVEL_PREVIOUS_RELEASE, "movable=true;cpu=1");
    preempt();
    step(MOVE_REFUSED, 0, "it holds a lock");
    end(TASK_NOT_SAVED, 0);
    CHECK(job(id).state == JOB_FAILED);
    CHECK_STRING(job(id).reason, "rank 0 was preempted and not saved: it holds a lock");

    begin(LEVEL_PREVIOUS_RELEASE, CHECKPOINTED);
    preempt();
    step(MOVE_REFUSED, 0, "it holds a lock");
    end(TASK_NOT_SAVED, 0);
    exit_all(id + 1, 0);
    CHECK(goes_back(1) && task()->row.cause == TASK_NOT_SAVED);
    preempt();
    end(TASK_UNRESTORABLE, LOSS_INEXACT);
    CHECK(job(id).state == JOB_FAILED);
}

static void test_each_checkpoint_knows_what_followed_it(void)
{
    begin(LEVEL_PREVIOUS_RELEASE, CHECKPOINTED);
    step(MOVE_SAVED, 10, "");
    reach(10, CLIENT);
    step(MOVE_SAVED, 20, "");
    CHECK(!reach(20, 0));
    reach(21, STATE); /* under the journal of a save that failed */
    failover();
    lose_node();
    CHECK(reach(20, 0) == STATE && reach(10, 0) == (CLIENT | STATE));
    step(MOVE_RESUMED, 20, "");
    CHECK(!reach(20, 0) && reach(10, 0) == (CLIENT | STATE));
}

int main(void)
{
    RUN(test_the_restart_policy_decides_if_a_task_cannot_go_back);
    RUN(test_a_task_goes_back_to_its_start_whatever_comes_between);
    RUN(test_a_failed_attempt_is_not_taken_back);
    RUN(test_a_preempted_task_that_is_not_saved_is_lost);
    RUN(test_each_checkpoint_knows_what_followed_it);
    return 0;
}
