/* Which attempt `job logs` prints. */
#include "machine.h"

#define RETRIED "command = task 100 0 1\nrestart = on-failure\nretries = 1\n"

static void push_out_of_the_tables(uint64_t job)
{
    while (summary(job).in_tables)
        finish(submit("command = task 0 0 0"), JOB_SUCCEEDED);
}

static void check_no_output(uint64_t job)
{
    const char *output;
    CHECK_EQUAL(read_log(job, CONTROL_ALL_RANKS, false, &output), E_OK);
    CHECK_STRING(output, "");
    check_log(job, 0, 0);
}

static void test_a_silent_attempt_hides_the_one_before(void)
{
    processes.repeat_silently = true;
    const uint64_t job = submit(RETRIED);
    finish(job, JOB_SUCCEEDED);
    check_no_output(job);
    push_out_of_the_tables(job);
    check_no_output(job);

    char *text;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);
    const struct job_row row = summary(job).row;
    CHECK_EQUAL(control_job_logs(&admin, &row, &(struct control_log_query){.all = true, .only_stdout = true}, out),
                E_OK);
    fclose(out);
    CHECK_EQUAL(bytes, 100);
    free(text);
}

static void test_a_large_job_has_its_attempts_only_in_the_history(void)
{
    processes.repeat_silently = true;
    const uint64_t job = submit(RETRIED "count = 100");
    finish(job, JOB_SUCCEEDED);
    check_no_output(job);
}

static void test_a_silent_retry_hides_the_failure(void)
{
    uint32_t queued;
    const uint64_t job = submit(RETRIED);
    finish(job, JOB_FAILED);
    push_out_of_the_tables(job);
    check_log(job, 0, 100);
    processes.repeat_silently = true;
    struct job_summary failed = summary(job);
    CHECK_EQUAL(control_job_retry(&admin, &failed, &queued), E_OK);
    finish(job, JOB_SUCCEEDED);
    check_no_output(job);
}

int main(void)
{
    TEST(test_a_silent_attempt_hides_the_one_before);
    TEST(test_a_large_job_has_its_attempts_only_in_the_history);
    TEST(test_a_silent_retry_hides_the_failure);
    return any_failed;
}
