/* Each allocation of the server fails in turn, and each start of a thread. A submission or a write may be
 * rejected, and the client or task then repeats it. Nothing is lost or done twice. */
#include "machine.h"

#include <unistd.h>

#define BYTES 9000u

/* Repeats a round with the next allocation failing, until a round has no more. */
static void fail_each_allocation(void (*round)(void))
{
    uint32_t number = 0;
    round();
    do {
        faults.allocation = ++number;
        round();
    } while (!faults.allocation);
    faults.allocation = 0;
    printf("    a round has %u allocations\n", number - 1);
    CHECK(number > 10);
    CHECK(!processes.running && count_entries(TMP_MOUNT "/.jobs") == 0);
}

/* A submission may be rejected, but then it has had no effect. */
static uint64_t submit_again_if_rejected(const char *job_file, const char *input)
{
    static uint64_t last;
    uint8_t spec[JOB_SPEC_MAX];
    uint64_t job;
    err_t err;
    const handle_t scheduler = connect_as(ADMIN_CLASSES);
    const uint32_t bytes = encode(job_file, input, spec);
    do
        err = scheduler_submit(scheduler, DEADLINE_NEVER, spec, bytes, admin.cluster, &job, NULL);
    while (err == E_NO_MEMORY);
    CHECK(!err && job == ++last);
    return job;
}

static void check_job(uint64_t id)
{
    struct job_summary job;
    finish(id, JOB_SUCCEEDED);
    check_log(id, 0, BYTES);
    sleep_ms(35000); /* for the history and the sweep */
    CHECK(history_find(id, &job) == 0 && job.row.state == JOB_SUCCEEDED);
}

static void run_array(void)
{
    const uint32_t started = processes.tasks_started;
    write_file("list", "a\nb\n", 4);
    check_job(submit_again_if_rejected("command = task 9000 0 0\neach = list\ncount = 2", "list"));
    CHECK_EQUAL(processes.tasks_started - started, 2);
}

static void test_an_array(void)
{
    fail_each_allocation(run_array);
    CHECK(processes.write_errors > 0);
}

static void run_leaving_files(void)
{
    check_job(submit_again_if_rejected("command = task 9000 0 0\ncount = 2", NULL));
    CHECK(unlink(TMP_MOUNT "/result.0") == 0 && unlink(TMP_MOUNT "/result.1") == 0);
}

static void test_files_that_tasks_leave_are_kept(void)
{
    processes.leave_files = true;
    fail_each_allocation(run_leaving_files);
}

static void run_movable(void)
{
    const uint64_t written = processes.written;
    const uint64_t job = submit_again_if_rejected("command = task 9000 1000 0\ncheckpoint = 1s", NULL);
    const handle_t scheduler = connect_as(ADMIN_CLASSES);
    AWAIT(processes.written > written + 1000);
    AWAIT(moves_suspend(scheduler, DEADLINE_NEVER, job, true, false, NULL) == E_OK);
    AWAIT(!processes.running);
    CHECK(processes.written - written < BYTES); /* it was saved, and did not just run to its end */
    AWAIT(moves_suspend(scheduler, DEADLINE_NEVER, job, false, false, NULL) == E_OK);
    check_job(job);
    CHECK_EQUAL(processes.written - written, BYTES);
}

static void test_a_movable_task(void)
{
    fail_each_allocation(run_movable);
}

int main(void)
{
    TEST(test_an_array);
    TEST(test_files_that_tasks_leave_are_kept);
    TEST(test_a_movable_task);
    return any_failed;
}
