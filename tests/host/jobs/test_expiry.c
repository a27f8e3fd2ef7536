/* Output stays unless an admin has limited the history. A wrong date deletes no history, and keeps none permanently. */
#include "machine.h"

#include <base/levels.h>

#define FAILING "command = task 100 0 1" /* it keeps its input for `job retry` */

static uint64_t run_job(void)
{
    write_file("input", "content", 7);
    const uint64_t job = submit_as(ADMIN_CLASSES, FAILING, "input");
    finish(job, JOB_FAILED);
    return job;
}

static bool is_kept(uint64_t id)
{
    struct job_summary job;
    const bool kept = history_find(id, &job) == 0;
    if (kept) {
        check_log(id, 0, 100);
        CHECK_EQUAL(count_entries(STORE_ROOT "/blobs"), 1);
    }
    return kept;
}

static void test_a_year_ahead(void)
{
    const uint64_t job = run_job();
    step_calendar(365);
    skip_days(20);
    CHECK(is_kept(job));
}

static void the_next_scheduler_counts_on(void)
{
    skip_days(9);
    CHECK(is_kept(1));
    skip_days(2);
    CHECK(!is_kept(1));
}

/* The date is wrong only between two of the hourly readings. */
static void test_a_job_ends_in_a_wrong_year(void)
{
    run_job();
    skip_days(25);
    step_calendar(-3650);
    run_job();
    step_calendar(3650);
    sleep_ms(10000);
}

static void it_is_kept_as_long_as_any_other(void)
{
    skip_days(29);
    CHECK(is_kept(2));
    skip_days(3);
    CHECK(!is_kept(1) && !is_kept(2));
}

static void test_a_job_ends_in_a_future_year(void)
{
    run_job();
    skip_days(25);
    step_calendar(20000);
    run_job();
    step_calendar(-20000);
    sleep_ms(10000);
}

static void it_expires_in_time(void)
{
    it_is_kept_as_long_as_any_other();
    CHECK(!key_find(SCHED_KEY_PREFIX "j/"));
}

/* All jobs then seem to have finished in the future. */
static void test_ten_years_back(void)
{
    const uint64_t job = run_job();
    step_calendar(-3650);
    skip_days(29);
    CHECK(is_kept(job));
    skip_days(3);
    CHECK(!is_kept(job));
}

static void count_attempt(const struct task_attempt *attempt, void *count)
{
    ++*(uint32_t *)count;
}

static void test_attempts_of_a_service(void)
{
    uint32_t count = 0;
    const uint64_t id = submit("name = web\ncommand = task 1 600000 0\nrestart = always");
    sleep_ms(3000000);
    step_calendar(365);
    sleep_ms(700000);
    const struct job_summary job = summary(id);
    CHECK(!history_attempts(&job, count_attempt, &count) && count == job.allocations - 1);
}

static bool exists(uint64_t id)
{
    return history_find(id, &(struct job_summary){0}) == 0;
}

static void test_only_a_batch_job_with_output_stays(void)
{
    cluster->level = LEVEL_KEPT_RESULTS;
    const uint64_t failed = run_job(), silent = submit("command = task 0 0 0");
    finish(silent, JOB_SUCCEEDED);
    const uint64_t service = submit("command = task 100 0 1\nrestart = always\nretries = 0");
    finish(service, JOB_FAILED);
    skip_days(32);
    CHECK(exists(failed) && !exists(silent) && !exists(service) && !key_find(SCHED_KEY_PREFIX "j/"));
    CHECK_EQUAL(count_entries(STORE_ROOT "/blobs"), 0);
    check_log(failed, 0, 100);
}

/* Without its log, the job would expire if it were looked at. */
static void the_next_scheduler_does_not_review_it_again(void)
{
    struct job_summary job;
    cluster->level = LEVEL_KEPT_RESULTS;
    CHECK(history_find(1, &job) == 0 && store_log_remove(1, job.token, NULL) == 0);
    const uint64_t silent = submit("command = task 0 0 0");
    finish(silent, JOB_SUCCEEDED);
    skip_days(32);
    CHECK(exists(1) && !exists(silent));
}

int main(void)
{
    TEST(test_only_a_batch_job_with_output_stays);
    REBOOT(the_next_scheduler_does_not_review_it_again);
    history_days = "30";
    TEST(test_a_year_ahead);
    step_calendar(730);
    REBOOT(the_next_scheduler_counts_on);
    step_calendar(-730);
    TEST(test_a_job_ends_in_a_wrong_year);
    REBOOT(it_is_kept_as_long_as_any_other);
    TEST(test_a_job_ends_in_a_future_year);
    REBOOT(it_expires_in_time);
    TEST(test_ten_years_back);
    TEST(test_attempts_of_a_service);
    return any_failed;
}
