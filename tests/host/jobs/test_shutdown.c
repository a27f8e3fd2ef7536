/* What a reboot does to tasks, and how a task without protection shows. */
#include "machine.h"

#include <control/overdue.h>

#include "../../../user/lib/control/private.h"

#define MOVABLE "name = sum\ncommand = task 100000 500 0\nmovable = yes"

static const uint32_t this_node = 0;

static uint64_t start(const char *job_file)
{
    const uint64_t job = submit(job_file);
    AWAIT(first_task(job).state == TASK_RUNNING);
    return job;
}

static void shut_down(void)
{
    uint32_t remaining;
    AWAIT(!jobs_shut_down(jobs_endpoint(), DEADLINE_NEVER, authority_of(CLUSTER_MAY_ALL), &remaining, NULL) &&
          !remaining);
}

static err_t ask(uint32_t classes, uint32_t step)
{
    char refusal[JOBS_EVACUATE_REFUSAL_MAX + 1];
    return jobs_evacuate(jobs_endpoint(), DEADLINE_NEVER, step, authority_of(classes), NULL, refusal);
}

/* ---- evacuating ---- */

static void test_a_refusal_leaves_the_node_working(void)
{
    const uint64_t job = start(MOVABLE), other = start("command = task 0 0 never");
    processes.failing_saves = UINT32_MAX;
    CHECK_EQUAL(evacuation_run(&admin, &this_node, 1), E_CONFLICT);
    CHECK_STRING(admin.error, "this node: rank 0 of job 1 (sum) cannot be saved: the mover's reason");
    const uint64_t refused_at = os_deadline_ms(0);
    finish(submit("command = task 0 0 0"), JOB_SUCCEEDED);
    CHECK(os_deadline_ms(0) - refused_at < 5000000000);
    CHECK_STRING(summary(job).row.reason, "");

    processes.failing_saves = 0;
    CHECK_EQUAL(evacuation_run(&admin, &this_node, 1), E_OK);
    AWAIT(first_task(job).state == TASK_WAITING);
    evacuation_cancel(&admin, &this_node, 1);
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, 100000);
    CHECK(processes.written == 100000 && first_task(other).attempt == 1 && processes.running == 1);
}

static void test_the_first_failure_ends_an_evacuation(void)
{
    const uint64_t job = start(MOVABLE "\ncount = 4");
    AWAIT(processes.running == 4);
    sleep_ms(1000);
    processes.failing_saves = 1;
    CHECK_EQUAL(evacuation_run(&admin, &this_node, 1), E_CONFLICT);
    finish(job, JOB_SUCCEEDED);
    CHECK_EQUAL(processes.tasks_started, 4);
}

static void test_a_command_that_has_gone_stops_no_task(void)
{
    const uint64_t job = start(MOVABLE);
    CHECK_EQUAL(ask(ACCOUNT(1), EVACUATION_BEGIN), E_NO_RIGHT);
    CHECK_EQUAL(ask(ADMIN_CLASSES, EVACUATION_CANCEL + 1), E_INVALID);
    CHECK_EQUAL(ask(ADMIN_CLASSES, EVACUATION_BEGIN), E_OK);
    const uint64_t later = submit("command = task 0 0 0");
    sleep_ms(10000);
    CHECK(!processes.running && processes.tasks_started == 1);
    finish(later, JOB_SUCCEEDED);
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, 100000);
}

static void test_a_reboot_after_an_evacuation(void)
{
    start(MOVABLE "\ncount = 3");
    CHECK_EQUAL(evacuation_run(&admin, &this_node, 1), E_OK);
    processes.failing_saves = UINT32_MAX;
    shut_down();
}

static void all_tasks_continue(void)
{
    finish(1, JOB_SUCCEEDED);
    for (uint32_t rank = 0; rank < 3; rank++)
        check_log(1, rank, 100000);
}

/* ---- the grace period ---- */

static void test_ends_during_a_shutdown(void)
{
    processes.ignore_sigterm = true;
    const uint64_t in_time = start("command = task 1 15000 0\ngrace = 20s\nrestart = on-failure");
    const uint64_t failing = start("command = task 1 15000 3\ngrace = 20s");
    const uint64_t late = start("command = task 1 30000 0\ngrace = 20s");
    start("name = web\ncommand = task 1 30000 0\ngrace = 20s\nrestart = always");
    shut_down();
    finish(in_time, JOB_SUCCEEDED);
    CHECK_EQUAL(finish(failing, JOB_FAILED).lost, 0);
    CHECK(has_note(late, "only after the shutdown's SIGTERM") && !has_note(in_time, "SIGTERM"));
}

static void only_an_end_before_sigterm_counts(void)
{
    CHECK_EQUAL(finish(3, JOB_FAILED).lost, 1);
    AWAIT(first_task(4).state == TASK_RUNNING && first_task(4).attempt == 2);
    CHECK(summary(1).row.state == JOB_SUCCEEDED && processes.tasks_started == 1);
}

static void test_services_alone_delay_no_shutdown(void)
{
    start("name = web\ncommand = task 0 0 never\ngrace = 30s\nrestart = always");
    const uint64_t limit = os_deadline_ms(5000);
    shut_down();
    CHECK(os_deadline_ms(0) < limit);
}

/* ---- overdue checkpoints ---- */

#define SMALL_SAVED "command = task 0 0 never\ncheckpoint = 20s\ncpu = 0.02\nmem = 1M"

static uint32_t overdue_tasks(uint64_t job)
{
    struct control_overdue overdue = {0};
    const struct job_row row = summary(job).row;
    const uint32_t count = control_overdue_tasks(&admin, &overdue, &row);
    CHECK_EQUAL(overdue.err, E_OK);
    return count;
}

static void test_overdue_checkpoints(void)
{
    const uint64_t job = start("name = sum\ncommand = task 0 0 never\ncheckpoint = 2s\ncount = 2");
    processes.failing_saves = 2;
    sleep_ms(400000);
    CHECK(!overdue_tasks(job) && !events.count);
    for (uint32_t round = 0; round < 2; round++) {
        processes.failing_saves = UINT32_MAX;
        sleep_ms(15000);
        CHECK(overdue_tasks(job) == 2 && events.count == (round ? 2 : 1));
        CHECK(round || strstr(events.last, "job 1 (sum): the checkpoint of rank") == events.last);
        CHECK(round || strstr(events.last, "is overdue: the mover's reason"));
        processes.failing_saves = 0;
        AWAIT(!overdue_tasks(job));
        CHECK_EQUAL(events.count, 2); /* the second round comes too soon for more */
        CHECK_STRING(events.last, "job 1 (sum): no checkpoint is overdue any more");
    }
}

static void count_row(const struct overdue_row *row, void *count)
{
    CHECK_EQUAL(row->job, ++*(uint32_t *)count);
}

static void test_many_overdue_jobs_flood_no_events(void)
{
    uint32_t count = 0;
    processes.failing_saves = UINT32_MAX;
    for (uint32_t i = 0; i < 50; i++)
        start(SMALL_SAVED);
    AWAIT(overdue_tasks(50));
    CHECK(!control_overdue_each(&admin, count_row, &count) && count == 50);
    CHECK(events.count == 22 && strstr(events.last, "more jobs"));
}

static void make_overdue(uint32_t classes, uint32_t jobs)
{
    uint64_t last = 0;
    for (uint32_t i = 0; i < jobs; i++) {
        last = submit_as(classes, SMALL_SAVED, NULL);
        AWAIT(first_task(last).state == TASK_RUNNING);
    }
    AWAIT(overdue_tasks(last));
}

static void test_an_account_leaves_events_about_checkpoints_to_others(void)
{
    processes.failing_saves = UINT32_MAX;
    make_overdue(CLUSTER_MAY_JOBS | OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT, 25);
    CHECK(events.count == 17 && strstr(events.last, "more jobs"));
    make_overdue(CLUSTER_MAY_JOBS | OWNER_ACCOUNT_LAST << ACCOUNT_SHIFT, 1);
    CHECK(events.count == 18 && strstr(events.last, "job 26 "));
    make_overdue(CLUSTER_MAY_ALL, 1);
    CHECK(events.count == 19 && strstr(events.last, "job 27 "));
}

int main(void)
{
    TEST(test_a_refusal_leaves_the_node_working);
    TEST(test_the_first_failure_ends_an_evacuation);
    TEST(test_a_command_that_has_gone_stops_no_task);
    TEST(test_a_reboot_after_an_evacuation);
    REBOOT(all_tasks_continue);
    TEST(test_ends_during_a_shutdown);
    REBOOT(only_an_end_before_sigterm_counts);
    TEST(test_services_alone_delay_no_shutdown);
    TEST(test_overdue_checkpoints);
    TEST(test_many_overdue_jobs_flood_no_events);
    TEST(test_an_account_leaves_events_about_checkpoints_to_others);
    return any_failed;
}
