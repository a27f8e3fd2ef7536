/* The runner: starting and stopping tasks, their inputs, and their output while /data fails. */
#include "machine.h"

#include <jobs/ending.h>
#include <jobs/log.h>
#include <jobs/task_loss.h>
#include <os/startup.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAGING TMP_MOUNT "/.jobs"

/* ---- tasks ---- */

static void test_tasks_run_and_leave_nothing(void)
{
    finish(submit("command = task 100 0 0\nmem = 8M"), JOB_SUCCEEDED);
    sleep_ms(5000);
    const uint32_t handles = handles_open();
    const uint64_t job = submit("command = task 20000 1 0\ncount = 40\nmem = 8M\nenv = GREETING=hello");
    CHECK_EQUAL(finish(job, JOB_SUCCEEDED).succeeded, 40);
    for (uint32_t rank = 0; rank < 40; rank++)
        check_log(job, rank, 20000);
    CHECK(strstr(processes.environment, "\nSHOAL_COUNT=40\n") && strstr(processes.environment, "\nGREETING=hello\n"));
    CHECK_EQUAL(processes.tasks_started, 41);
    sleep_ms(15000); /* idle workers end */
    CHECK_EQUAL(handles_open(), handles);
    CHECK_EQUAL(count_entries(STAGING), 0);
}

static void check_end(uint64_t job, enum job_state state, uint32_t cause, uint32_t code)
{
    finish(job, state);
    CHECK_EQUAL(first_task(job).cause, cause);
    CHECK_EQUAL(first_task(job).code, code);
}

static uint64_t submit_and_stop(const char *job_file)
{
    const uint64_t job = submit(job_file);
    AWAIT(first_task(job).state == TASK_RUNNING);
    stop(job);
    return job;
}

static void test_ends(void)
{
    check_end(submit("command = task 0 0 7\nrestart = on-failure\nretries = 2"), JOB_FAILED, EXIT_EXITED, 7);
    CHECK_EQUAL(processes.tasks_started, 3);
    check_end(submit("command = missing"), JOB_FAILED, TASK_NOT_STARTED, E_NO_ENTRY);
    check_end(submit("command = task 0 0 never\ntimeout = 3s"), JOB_FAILED, TASK_TIMED_OUT, ending_of_timeout(3000));
    check_end(submit_and_stop("command = task 0 0 never"), JOB_STOPPED, EXIT_KILLED, SIGTERM);

    processes.ignore_sigterm = true;
    const uint64_t grace_end = os_deadline_ms(20000);
    check_end(submit_and_stop("command = task 0 0 never\ngrace = 20s"), JOB_STOPPED, EXIT_KILLED, SIGKILL);
    CHECK(os_deadline_ms(0) >= grace_end);

    processes.memory_bytes = 9u << 20;
    const uint64_t job = submit("command = task 0 0 never\nmem = 8M");
    check_end(job, JOB_FAILED, EXIT_MEMORY, ending_of_memory(8u << 20));
    CHECK(has_note(job, "job: out of memory"));
    CHECK_EQUAL(processes.running, 0);
}

static void count_running(const struct task_row *task, void *count)
{
    if (task->state == TASK_RUNNING)
        (*(uint32_t *)count)++;
}

static uint32_t running_tasks(uint64_t job)
{
    uint32_t count = 0;
    CHECK_EQUAL(control_tasks_each(&admin, job, count_running, &count), E_OK);
    return count;
}

/* One task runs at a time, and the first for 300 ms. */
static void test_a_start_after_a_short_task_waits_for_twice_its_time(void)
{
    const uint64_t job = submit("command = task 1 300 0\ncount = 2\ncpu = 4");
    AWAIT(running_tasks(job) == 1);
    CHECK_EQUAL(processes.tasks_started, 1);
    AWAIT(processes.tasks_started == 2);
    processes.stay = true;
    sleep_ms(400);
    CHECK_EQUAL(running_tasks(job), 0);
    sleep_ms(400);
    CHECK_EQUAL(running_tasks(job), 1);
}

/* It exits with status 0 a moment later. */
static uint64_t submit_and_await_output(const char *job_file)
{
    const uint64_t before = processes.written, job = submit(job_file);
    while (processes.written == before)
        sleep_ms(1);
    return job;
}

static void test_a_task_that_has_lost_files_does_not_succeed(void)
{
    uint64_t job = submit_and_await_output("command = task 1 5 0");
    handle_kill(os_startup_handle(STARTUP_NAMES));
    check_end(job, JOB_FAILED, EXIT_NODE_LOST, LOST_NAMES);

    job = submit_and_await_output("command = task 1 5 0\nmovable = yes");
    processes.have_disk_errors = true;
    check_end(job, JOB_FAILED, EXIT_NODE_LOST, LOST_SCRATCH);
    processes.have_disk_errors = false;

    finish(submit("command = task 0 0 0\ncheckpoint = 1h"), JOB_SUCCEEDED); /* the runner now watches all servers */
    job = submit_and_await_output("command = task 1 500 0");
    servers_restart();
    finish(job, JOB_SUCCEEDED);
}

static void test_health(void)
{
    uint32_t nodes[NODES_MAX], bytes;
    const uint64_t job = submit("name = web\ncommand = task 0 0 never\nrestart = always\nhealth = true");
    const handle_t scheduler = connect_as(ADMIN_CLASSES);
    AWAIT(scheduler_resolve(scheduler, DEADLINE_NEVER, "web", nodes, sizeof nodes, &bytes) == E_OK);
    CHECK(bytes == sizeof nodes[0] && nodes[0] == 1);
    processes.other_status = 3;
    AWAIT(scheduler_resolve(scheduler, DEADLINE_NEVER, "web", nodes, sizeof nodes, &bytes) == E_NOT_FOUND);
    CHECK(has_note(job, "the health check failed with status 3"));
    AWAIT(first_task(job).attempt == 2);
    CHECK_EQUAL(first_task(job).cause, TASK_UNHEALTHY);
}

static void test_most_variables(void)
{
    char job_file[SCHED_ITEMS_MAX + 200] = "command = task 0 0 0\n";
    for (uint32_t i = 0; i < 240; i++)
        snprintf(job_file + strlen(job_file), sizeof job_file - strlen(job_file), "env = V%u=x\n", i);
    finish(submit(job_file), JOB_SUCCEEDED);
    CHECK(strstr(processes.environment, "\nV0=x\n") && strstr(processes.environment, "\nV239=x\nPATH=/bin\n"));
}

static void test_a_file_that_cannot_be_kept_fails_its_task(void)
{
    const uint64_t job = submit("command = task 1 5000 0\ncount = 2");
    AWAIT(processes.written == 2);
    CHECK(mkdir(TMP_MOUNT "/result", 0755) == 0);
    write_file(STAGING "/1.1/result", "result", 6);
    CHECK_EQUAL(finish(job, JOB_FAILED).failed, 1);
    CHECK(has_note(job, "cannot keep " TMP_MOUNT "/result"));
}

static void test_shut_down(void)
{
    const uint64_t job = submit("command = task 5000 0 never\nrestart = on-failure");
    AWAIT(processes.written == 5000);
    uint32_t remaining;
    CHECK_EQUAL(jobs_shut_down(jobs_endpoint(), DEADLINE_NEVER, admin.cluster, &remaining, NULL), E_NO_RIGHT);
    AWAIT(!jobs_shut_down(jobs_endpoint(), DEADLINE_NEVER, authority_of(CLUSTER_MAY_ALL), &remaining, NULL) &&
          !remaining);
    check_log(job, 0, 5000);
    submit("command = task 0 0 0");
    sleep_ms(5000);
    CHECK_EQUAL(processes.tasks_started, 1);
}

static void after_shut_down(void)
{
    finish(2, JOB_SUCCEEDED);
    AWAIT(first_task(1).state == TASK_RUNNING && first_task(1).attempt == 2);
    CHECK_EQUAL(processes.fences, 1);
}

/* ---- inputs ---- */

static void test_each(void)
{
    FILE *list = fopen("list", "w");
    for (uint32_t i = 0; i < 600; i++)
        fprintf(list, "item %u\n", i);
    CHECK_EQUAL(fclose(list), 0);
    uint64_t job = submit_as(ADMIN_CLASSES, "command = task 0 0 0\neach = list\ncount = 600\nmax-running = 1", "list");
    CHECK_EQUAL(finish(job, JOB_SUCCEEDED).succeeded, 600);
    CHECK(strstr(processes.environment, "\nSHOAL_RANK=599\n") && strstr(processes.environment, "ITEM=item 599\n"));

    write_file("list", "only one\n", 9);
    job = submit_as(ADMIN_CLASSES, "command = task 0 0 0\neach = list\ncount = 2", "list");
    check_end(job, JOB_FAILED, TASK_NO_INPUT, EBADMSG);
    AWAIT(count_entries(STAGING) == 0);
}

static void test_unreadable_input(void)
{
    char hash[SCHED_HASH_CHARS + 1], path[STORE_PATH_MAX];
    write_file("input", "content", 7);
    faults.read_error = EIO;
    uint64_t job = submit_as(ADMIN_CLASSES, "command = task 0 0 never", "input");
    AWAIT(first_task(job).cause == TASK_NO_INPUT);
    CHECK(first_task(job).code == EIO && !processes.tasks_started);
    faults.read_error = 0;
    AWAIT(first_task(job).state == TASK_RUNNING);
    snprintf(path, sizeof path, STAGING "/1.%u/input", first_task(job).allocation);
    struct stat status;
    CHECK(stat(path, &status) == 0 && status.st_size == 7);

    CHECK_EQUAL(store_hash_file("input", hash), 0);
    store_input_path(hash, path);
    write_file(path, "damaged", 7);
    check_end(submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input"), JOB_FAILED, TASK_NO_INPUT, EBADMSG);
    CHECK_EQUAL(processes.tasks_started, 1);
}

/* ---- output ---- */

static void test_much_output(void)
{
    const uint64_t job = submit("command = task 5000000 0 0");
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, 5000000);
}

static void test_output_before_it_is_stored(void)
{
    char runs[JOBS_RUNS_RUNS_MAX];
    uint64_t start;
    uint32_t bytes;
    faults.open_error = EIO;
    const uint64_t job = submit_as(ACCOUNT(1), "command = task 30000 0 never", NULL);
    AWAIT(processes.written == 30000);
    check_log(job, 0, 30000);
    const handle_t server = jobs_endpoint(), owner = authority_of(ACCOUNT(1)), other = authority_of(ACCOUNT(2));
    CHECK_EQUAL(jobs_runs(server, DEADLINE_NEVER, job, 1, 7, owner, &start, NULL, runs, sizeof runs, &bytes), E_OK);
    CHECK(start <= 7 && bytes > 0);
    CHECK_EQUAL(jobs_runs(server, DEADLINE_NEVER, job, 1, UINT64_MAX, owner, NULL, NULL, runs, sizeof runs, &bytes),
                E_OK);
    CHECK_EQUAL(bytes, 0);
    CHECK_EQUAL(jobs_runs(server, DEADLINE_NEVER, job, 2, 0, owner, NULL, NULL, runs, sizeof runs, NULL), E_NOT_FOUND);
    CHECK_EQUAL(jobs_runs(server, DEADLINE_NEVER, job, 1, 0, other, NULL, NULL, runs, sizeof runs, NULL), E_NO_RIGHT);
}

static void test_only_the_owner_of_an_mpi_job_gets_the_process_service(void)
{
    const uint64_t plain = submit_as(ACCOUNT(1), "command = task 0 0 never\ncpu = 0.1", NULL);
    const uint64_t job = submit_as(ACCOUNT(1), "command = task 0 0 never\ncpu = 0.1\nmpi = yes", NULL);
    AWAIT(first_task(job).state == TASK_RUNNING && first_task(plain).state == TASK_RUNNING);
    const handle_t server = jobs_endpoint(), owner = authority_of(ACCOUNT(1)), other = authority_of(ACCOUNT(2));
    handle_t service;
    CHECK_EQUAL(jobs_processes(server, DEADLINE_NEVER, job, other, &service), E_NO_RIGHT);
    CHECK_EQUAL(jobs_processes(server, DEADLINE_NEVER, plain, owner, &service), E_NOT_FOUND);
    CHECK_EQUAL(jobs_processes(server, DEADLINE_NEVER, job, owner, &service), E_OK);
}

/* The node holds 8 MiB for all tasks, and a few KiB more for each. */
static void test_full_disk_makes_tasks_wait(void)
{
    faults.space = 200001; /* ends within a record */
    const uint64_t job = submit("command = task 600000 0 0\ncount = 24\ncpu = 0.1");
    AWAIT(first_task(job).flags & TASK_OUTPUT_WAITS);
    CHECK(has_logged("cannot store a log of job 1: No space left on device"));
    CHECK_EQUAL(summary(job).row.running, 24);
    CHECK(processes.written < 9u << 20);
    faults.space = UINT64_MAX;
    CHECK_EQUAL(finish(job, JOB_SUCCEEDED).logs_lost, 0);
    for (uint32_t rank = 0; rank < 24; rank++)
        check_log(job, rank, 600000);
}

static void test_a_full_disk_does_not_hide_a_failure(void)
{
    faults.space = 0;
    const uint64_t early = submit_as(ACCOUNT(1), "command = task 99 0 3", NULL),
                   late = submit("command = task 1 60000 4");
    AWAIT(strstr(summary(late).row.reason, "the output of 1 task waits"));
    AWAIT(strstr(summary(early).row.reason, "rank 0 has failed with status 3"));
    AWAIT(strstr(summary(late).row.reason, "rank 0 has failed with status 4"));
    check_log(early, 0, 99);
    faults.space = UINT64_MAX;
    check_end(early, JOB_FAILED, EXIT_EXITED, 3);
    check_log(early, 0, 99);
}

static void test_a_failing_store_is_not_flooded(void)
{
    faults.open_error = EIO;
    const uint64_t job = submit("command = task 600000 0 0");
    sleep_ms(10000);
    CHECK(processes.written < 600000); /* its buffer is full */
    CHECK(data_opens > 10 && data_opens < 60);
    faults.open_error = 0;
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, 600000);
}

static void test_failed_commits_repeat_no_output(void)
{
    const uint64_t job = submit("command = task 400000 100 0\ncount = 2");
    for (uint32_t round = 0; round < 12; round++) {
        faults.close_error = round % 2 ? 0 : EIO;
        sleep_ms(1700);
    }
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, 400000);
    check_log(job, 1, 400000);
}

static void check_loss_is_told(uint64_t job, enum job_state state)
{
    const char *text;
    CHECK_EQUAL(finish(job, state).logs_lost, 1);
    CHECK_EQUAL(read_log(job, 0, false, &text), E_IO);
}

static void test_lost_output_is_told(void)
{
    faults.space = 0;
    uint64_t job = submit("command = task 1500000 0 never\nrestart = always");
    AWAIT(processes.written == 1500000); /* a service goes on */
    stop(job);
    check_loss_is_told(job, JOB_STOPPED);

    job = submit("command = task 1500000 0 0");
    AWAIT(first_task(job).flags & TASK_OUTPUT_WAITS);
    stop(job);
    check_loss_is_told(job, JOB_STOPPED);

    faults.open_error = EROFS;
    check_loss_is_told(submit("command = task 1500000 0 0"), JOB_SUCCEEDED);
}

static int add_size(const char *path, void *bytes)
{
    struct stat status;
    CHECK_EQUAL(stat(path, &status), 0);
    *(off_t *)bytes += status.st_size;
    return 0;
}

/* os_setting() gives a limit of 1 MiB. */
static void test_service_keeps_its_newest_output(void)
{
    const uint64_t job = submit("command = task 3000000 20 never\nrestart = always");
    AWAIT(processes.written == 3000000);
    stop(job);
    CHECK_EQUAL(finish(job, JOB_STOPPED).logs_lost, 0);
    off_t bytes = 0;
    CHECK_EQUAL(store_log_segments(job, summary(job).token, add_size, &bytes), 0);
    CHECK(bytes > 512 << 10 && bytes < 1280 << 10);
    const char *text;
    CHECK_EQUAL(read_log(job, 0, false, &text), E_IO);
    for (size_t back = 1, length = strlen(text); back <= 500000; back++)
        CHECK_EQUAL(text[length - back], task_byte(0, 3000000 - back));
}

int main(void)
{
    TEST(test_tasks_run_and_leave_nothing);
    TEST(test_ends);
    TEST(test_a_start_after_a_short_task_waits_for_twice_its_time);
    TEST(test_a_task_that_has_lost_files_does_not_succeed);
    TEST(test_health);
    TEST(test_only_the_owner_of_an_mpi_job_gets_the_process_service);
    TEST(test_most_variables);
    TEST(test_a_file_that_cannot_be_kept_fails_its_task);
    TEST(test_shut_down);
    REBOOT(after_shut_down);
    TEST(test_each);
    TEST(test_unreadable_input);
    TEST(test_much_output);
    TEST(test_output_before_it_is_stored);
    TEST(test_full_disk_makes_tasks_wait);
    TEST(test_a_full_disk_does_not_hide_a_failure);
    TEST(test_a_failing_store_is_not_flooded);
    TEST(test_failed_commits_repeat_no_output);
    TEST(test_lost_output_is_told);
    TEST(test_service_keeps_its_newest_output);
    return any_failed;
}
