/* The journal of a watched task, and its undo. */
#include "machine.h"

static uint64_t start(const char *command)
{
    char job_file[128];
    cluster->level = LEVEL_FRESH_STARTS;
    snprintf(job_file, sizeof job_file, "command = %s", command);
    const uint64_t job = submit(job_file);
    AWAIT(first_task(job).state == TASK_RUNNING);
    CHECK(journal_is_of_watched(processes.journal) && count_entries(CHECKPOINT_ROOT) == 0);
    return job;
}

static void change_data(void)
{
    hold_task((struct task_reach){processes.journal, 1u << REACH_DATA});
}

static void test_a_journal_lasts_as_long_as_its_task(void)
{
    const uint64_t job = start("task 2 100000 0");
    change_data();
    finish(submit("command = true"), JOB_SUCCEEDED);
    sleep_ms(40000); /* a sweep keeps it */
    CHECK_EQUAL(count_entries(CHECKPOINT_ROOT), 1);
    finish(job, JOB_SUCCEEDED);
    CHECK_EQUAL(count_entries(CHECKPOINT_ROOT), 0);
}

static void test_a_journal_is_abandoned_after_ten_minutes(void)
{
    start("task 0 0 never");
    change_data();
    sleep_ms(590000);
    CHECK(processes.journal && !processes.abandoned);
    sleep_ms(20000);
    CHECK(!processes.journal && processes.abandoned == 1);
}

static void test_a_late_change_gets_no_journal(void)
{
    start("task 0 0 never");
    sleep_ms(610000);
    change_data();
    CHECK(!processes.journal && count_entries(CHECKPOINT_ROOT) == 0);
}

static uint64_t preempt_after_change(void)
{
    const uint64_t job = start("task 0 0 never\ncpu = 4");
    change_data();
    finish(submit("command = true\ncpu = 4\npriority = 5"), JOB_SUCCEEDED);
    return job;
}

static void test_a_preempted_task_is_undone_before_it_runs(void)
{
    const uint64_t job = preempt_after_change();
    AWAIT(first_task(job).state == TASK_RUNNING);
    CHECK(processes.undos == 1 && processes.fences == 1 && count_entries(CHECKPOINT_ROOT) == 0);
}

static void test_it_fails_without_an_exact_undo(void)
{
    processes.undo_status = MOVER_CANNOT_UNDO;
    const uint64_t job = preempt_after_change();
    finish(job, JOB_FAILED);
    CHECK(first_task(job).code == LOSS_PREEMPTED && has_note(job, "`job retry 1` continues"));
    AWAIT(count_entries(CHECKPOINT_ROOT) == 0);
}

int main(void)
{
    TEST(test_a_journal_lasts_as_long_as_its_task);
    TEST(test_a_journal_is_abandoned_after_ten_minutes);
    TEST(test_a_late_change_gets_no_journal);
    TEST(test_a_preempted_task_is_undone_before_it_runs);
    TEST(test_it_fails_without_an_exact_undo);
    return any_failed;
}
