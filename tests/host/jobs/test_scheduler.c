/* The scheduler's threads: requests, the tables, the history and the sweep. */
#include "machine.h"

#include <os/job.h>
#include <os/thread.h>

#define NEVER  DEADLINE_NEVER
#define BLOBS  STORE_ROOT "/blobs"
#define LOGS   STORE_ROOT "/logs"
#define QUICK  "command = task 0 0 0"
#define SERVER CLUSTER_MAY_ALL

static char refusal[JOB_TEXT_MAX + 1];
static _Alignas(8) uint8_t rows[IPC_BYTES_MAX];
static uint32_t bytes;

static void count_job(const struct job_summary *job, void *count)
{
    ++*(uint32_t *)count;
}

static uint32_t jobs_in_history(void)
{
    uint32_t count = 0;
    CHECK_EQUAL(history_search(&(struct history_query){0}, count_job, &count), 0);
    return count;
}

static err_t flush(void)
{
    return scheduler_flush(connect_as(ADMIN_CLASSES), NEVER);
}

/* ---- requests ---- */

static void test_a_query_starts_no_scheduler(void)
{
    handle_t scheduler;
    CHECK_EQUAL(os_scheduler_connect(admin.cluster, JOB_INTENT_QUERY, NEVER, &scheduler), E_NOT_FOUND);
    CHECK_EQUAL(os_scheduler_connect(authority_of(0), JOB_INTENT_CHANGE, NEVER, &scheduler), E_NO_RIGHT);
    CHECK(!cluster->key_count && !cluster->scheduler_fence);
}

static void test_rights(void)
{
    const uint64_t job = submit_as(ACCOUNT(1), "command = task 0 0 never\nenv = SECRET=1", NULL);
    const handle_t owner = connect_as(ACCOUNT(1)), other = connect_as(ACCOUNT(2));
    CHECK(!scheduler_spec(owner, NEVER, job, rows, sizeof rows, &bytes) && memmem(rows, bytes, "SECRET", 6));
    CHECK(!scheduler_spec(other, NEVER, job, rows, sizeof rows, &bytes) && !memmem(rows, bytes, "SECRET", 6));
    CHECK_EQUAL(scheduler_stop(other, NEVER, job), E_NO_RIGHT);
    CHECK_EQUAL(scheduler_scale(other, NEVER, job, 2, refusal), E_NO_RIGHT);
    CHECK_EQUAL(scheduler_remove(other, NEVER, job, refusal), E_NO_RIGHT);
    CHECK_EQUAL(scheduler_label(owner, NEVER, 1, "a=b", refusal), E_NO_RIGHT);
    CHECK_EQUAL(scheduler_evict(owner, NEVER, 1), E_NO_RIGHT);
    CHECK_EQUAL(moves_step(owner, NEVER, 1, 0, job, 1, MOVE_LEFT, 1, "", rows, sizeof rows, NULL), E_NO_RIGHT);
    bytes = encode(QUICK, NULL, rows);
    CHECK_EQUAL(scheduler_submit(owner, NEVER, rows, bytes, authority_of(CLUSTER_MAY_READ), NULL, NULL), E_NO_RIGHT);

    CHECK_EQUAL(scheduler_remove(owner, NEVER, job, refusal), E_OK);
    CHECK_STRING(refusal, "it has not finished; stop it first");
    CHECK_EQUAL(scheduler_stop(owner, NEVER, job), E_OK);
    finish(job, JOB_STOPPED);
}

static void test_damaged_specifications(void)
{
    uint8_t spec[JOB_SPEC_MAX + 1] = {0};
    uint64_t job;
    const handle_t s = connect_as(ADMIN_CLASSES);
    const uint32_t whole = encode("name = n\ncommand = true", NULL, spec);
    CHECK_EQUAL(scheduler_submit(s, NEVER, spec, sizeof spec, admin.cluster, &job, refusal), E_TOO_LONG);
    for (uint32_t length = 0; length < whole; length++) {
        CHECK_EQUAL(scheduler_submit(s, NEVER, spec, length, admin.cluster, &job, refusal), E_BAD_MESSAGE);
        CHECK_EQUAL(scheduler_fits(s, NEVER, 0, 0, spec, length, refusal, rows, sizeof rows, NULL), E_BAD_MESSAGE);
    }
    for (uint32_t repeat = 0; repeat < 2; repeat++)
        CHECK(!scheduler_submit(s, NEVER, spec, whole, admin.cluster, &job, refusal) && job == 1);
}

static void test_numbers_out_of_range(void)
{
    cluster->is_drained = true;
    const uint64_t job = submit(QUICK "\nmovable = yes");
    const handle_t s = connect_as(SERVER);
    for (uint32_t node = 0; node <= CLUSTER_NODES_MAX + 1; node += CLUSTER_NODES_MAX + 1) {
        CHECK_EQUAL(scheduler_evict(s, NEVER, node), E_INVALID);
        CHECK(!scheduler_label(s, NEVER, node, "a=b", refusal) && refusal[0]);
        CHECK_EQUAL(moves_step(s, NEVER, node, 0, job, 1, 0, 0, "", rows, sizeof rows, NULL), E_INVALID);
        CHECK_EQUAL(scheduler_news(s, NEVER, node, 0, 0, 0, false, "", 0, NULL, NULL, rows, 0, NULL, rows, 0, NULL),
                    E_INVALID);
    }
    CHECK(!scheduler_scale(s, NEVER, job, UINT32_MAX, refusal) && strstr(refusal, "at most"));
    CHECK(!scheduler_stop_rank(s, NEVER, job, UINT32_MAX, refusal) && strstr(refusal, "no rank"));
    CHECK(!moves_request(s, NEVER, job, UINT32_MAX, UINT32_MAX, false, refusal) && strstr(refusal, "not running"));
    CHECK_EQUAL(scheduler_retry(s, NEVER, job, 0, rows, 3, NULL, refusal), E_BAD_MESSAGE);
    CHECK_EQUAL(scheduler_wait(s, NEVER, UINT64_MAX), E_NOT_FOUND);
    CHECK_EQUAL(scheduler_remove(s, NEVER, UINT64_MAX, refusal), E_NOT_FOUND);
    CHECK(!scheduler_nodes(s, NEVER, UINT32_MAX, rows, sizeof rows, &bytes) && !bytes);
    CHECK(!scheduler_list(s, NEVER, UINT64_MAX, rows, sizeof rows, &bytes) && !bytes);
    CHECK(!scheduler_summaries(s, NEVER, UINT64_MAX, rows, sizeof rows, &bytes) && !bytes);
    CHECK_EQUAL(jobs_balance(jobs_endpoint(), NEVER, 0, NULL), E_INVALID);
    CHECK(!jobs_balance(jobs_endpoint(), NEVER, 1ull << 63, &bytes) && bytes == NODES_MAX);
}

/* Each operation gets messages of every shape, with numbers at the edges and a block of any bytes. */
static void test_malformed_messages(void)
{
    static const uint64_t numbers[] = {0, 1, 1, 1, 2, 64, 65, 512, 4096, UINT32_MAX, UINT64_MAX};
    const uint64_t job = submit_as(ACCOUNT(1), "command = task 0 0 never\nmovable = yes", NULL);
    const handle_t servers[] = {connect_as(ACCOUNT(2) | CLUSTER_MAY_SERVE), jobs_endpoint()};
    const uint32_t services[] = {SCHEDULER_SERVICE, MOVES_SERVICE, JOBS_SERVICE};
    uint32_t accepted = 0, rejected = 0;
    unsigned seed = 1;
    AWAIT(first_task(job).state == TASK_RUNNING);
    for (uint32_t i = 0; i < 12000; i++) {
        const uint32_t service = services[i % 8 < 3 ? i % 8 : 0], op = service + rand_r(&seed) % (i % 8 < 3 ? 6 : 33);
        const uint32_t length = rand_r(&seed) % 2 ? 0 : 1u << rand_r(&seed) % 13;
        struct message m = {TAG(op, rand_r(&seed) % (IPC_WORDS_MAX + 1), 0, length), {0}};
        for (uint32_t word = 0; word < IPC_WORDS_MAX; word++)
            m.words[word] = rand_r(&seed) % 4 ? numbers[rand_r(&seed) % (sizeof numbers / sizeof *numbers)] : length;
        memset(os_ipc_buffer()->bytes, rand_r(&seed) % 3 - 1, length);
        const err_t err = os_call(servers[service == JOBS_SERVICE], &m, os_deadline_ms(10));
        CHECK(!err || op == SCHEDULER_OP_WAIT);
        if (!err && TAG_OP(m.tag) == E_OK)
            accepted++;
        if (!err && TAG_OP(m.tag) == E_BAD_MESSAGE)
            rejected++;
    }
    CHECK(accepted > 100 && rejected > 100);
    CHECK(first_task(job).state == TASK_RUNNING && processes.tasks_started == 1);
    finish(submit(QUICK), JOB_SUCCEEDED);
}

static void test_waiters_that_give_up_are_forgotten(void)
{
    cluster->is_drained = true;
    const uint64_t job = submit(QUICK);
    const handle_t s = connect_as(ADMIN_CLASSES);
    for (uint32_t waits = 0; waits < 1100;) {
        const err_t err = scheduler_wait(s, os_deadline_ms(1), job);
        CHECK(err == E_UNKNOWN || err == E_NOT_DELIVERED); /* the second during a commit */
        if (err == E_UNKNOWN)
            waits++;
    }
    cluster->is_drained = false;
    CHECK_EQUAL(scheduler_wait(s, NEVER, job), E_OK);
    CHECK_EQUAL(summary(job).row.state, JOB_SUCCEEDED);
}

static void test_update_and_scale(void)
{
    const uint64_t job = submit("name = web\ncommand = task 0 0 never\nrestart = always\nenv = V=old");
    const handle_t s = connect_as(ADMIN_CLASSES);
    AWAIT(processes.running == 1);
    bytes = encode("name = web\ncommand = task 0 0 never\nrestart = always\nenv = V=new", NULL, rows);
    CHECK_EQUAL(scheduler_update(s, NEVER, job, 0, rows, bytes, authority_of(ACCOUNT(1)), refusal), E_NO_RIGHT);
    CHECK(!scheduler_update(s, NEVER, job, 0, rows, bytes, admin.cluster, refusal) && !refusal[0]);
    CHECK(!scheduler_update(s, NEVER, job, 0, rows, bytes, admin.cluster, refusal) && strstr(refusal, "meanwhile"));
    AWAIT(summary(job).update == JOB_UPDATE_DONE);
    CHECK(strstr(processes.environment, "V=new") && processes.running == 1);
    CHECK(!scheduler_scale(s, NEVER, job, 3, refusal) && !refusal[0]);
    AWAIT(processes.running == 3);
    CHECK(!scheduler_stop_rank(s, NEVER, job, 1, refusal) && !refusal[0]);
    AWAIT(processes.running == 2);
}

static void test_a_stop_request_of_release_0_2(void)
{
    char halt[SCHED_KEY_MAX];
    cluster->is_drained = true;
    CHECK_EQUAL(submit(QUICK), 1);
    snprintf(halt, sizeof halt, "%s", key_find(SCHED_KEY_PREFIX "j/"));
    halt[strlen(SCHED_KEY_PREFIX)] = 'h';
    key_put(halt, "1", 1);
    cluster->awaits_finalize = true;
}

static void nothing_runs_until_the_upgrade_is_finalized(void)
{
    handle_t scheduler;
    cluster->old_job.waiting = 2;
    cluster->old_job.classes = ACCOUNT(1);
    sleep_ms(10000);
    CHECK_EQUAL(os_scheduler_connect(admin.cluster, JOB_INTENT_CHANGE, NEVER, &scheduler), E_NOT_FINALIZED);
    CHECK(!cluster->scheduler_fence && !cluster->node_fence && !cluster->commits);

    processes.other_status = 3;
    cluster->level = TABLES_LEVEL_NOW;
    cluster->awaits_finalize = false;
    AWAIT(!cluster->old_job.waiting);
    finish(1, JOB_STOPPED);
    CHECK(!key_find(SCHED_HALT_PREFIX));
    CHECK_EQUAL(finish(2, JOB_FAILED).failed, 2);
    CHECK_STRING(summary(2).row.name, "old-7");
    CHECK_EQUAL(summary(2).classes, ACCOUNT(1));
    CHECK(cluster->old_job.ends == 2 && submit(QUICK) == 3); /* it was imported once */
}

/* ---- the tables ---- */

static void test_full_tables(void)
{
    for (uint32_t i = 0; i < 4; i++)
        finish(submit(QUICK), JOB_SUCCEEDED);
    const uint64_t running = submit("command = task 0 0 never");
    AWAIT(first_task(running).state == TASK_RUNNING);
    CHECK_EQUAL(flush(), E_OK);
    AWAIT(key_find(SCHED_KEY_PREFIX "ages")); /* which is stored after the first round of the history */
    cluster->keys_max = cluster->key_count;
    bytes = encode(QUICK, NULL, rows);
    CHECK_EQUAL(scheduler_submit(connect_as(ADMIN_CLASSES), NEVER, rows, bytes, admin.cluster, NULL, refusal), E_FULL);
    CHECK(!summary(1).in_tables && summary(1).row.state == JOB_SUCCEEDED); /* it made way */
    finish(submit(QUICK), JOB_SUCCEEDED);
    cluster->keys_max = 0;
    stop(running);
    finish(running, JOB_STOPPED);
    CHECK_EQUAL(processes.tasks_started, 6);
}

static void test_commits_with_unknown_outcome(void)
{
    finish(submit(QUICK), JOB_SUCCEEDED);
    cluster->unknown_commits = 1;
    struct job_row job = {.id = submit("command = task 3000 300 0\ncount = 100")};
    while (control_job_wait(&admin, &job, os_deadline_ms(700)) == E_TIMED_OUT)
        cluster->unknown_commits = 1;
    CHECK(job.id == 2 && job.succeeded == 100 && has_logged("could not commit"));
    CHECK_EQUAL(processes.tasks_started, 101);
}

static void test_a_deposed_scheduler_commits_nothing(void)
{
    finish(submit(QUICK), JOB_SUCCEEDED);
    cluster->is_drained = true;
    submit(QUICK);
    memset(rows, 0xff, sizeof rows);
    key_put(SCHED_KEY_PREFIX "foreign", rows, JOB_SPEC_MAX);
    key_put(key_find(SCHED_KEY_PREFIX "s/"), rows, 9);
    cluster->scheduler_fence++;
    faults.restart = "another scheduler has been elected";
    submit(QUICK);
}

static void its_successor_skips_damaged_keys(void)
{
    CHECK_EQUAL(submit(QUICK), 3);
    CHECK(has_logged("ignoring the key " SCHED_KEY_PREFIX "foreign"));
    CHECK_EQUAL(summary(1).row.state, JOB_FAILED);
    finish(2, JOB_SUCCEEDED);
    finish(3, JOB_SUCCEEDED);
}

/* ---- the history ---- */

static void test_history_outlasts_a_full_disk(void)
{
    faults.space = 0;
    for (uint32_t i = 0; i < 20; i++)
        finish(submit("command = task 0 0 1"), JOB_FAILED);
    CHECK_EQUAL(flush(), E_IO);
    CHECK(has_logged("cannot store the history") && jobs_in_history() == 0);
    CHECK(!scheduler_remove(connect_as(ADMIN_CLASSES), NEVER, 1, refusal) && !refusal[0]);
    faults.space = UINT64_MAX;
    AWAIT(flush() == E_OK);
    CHECK_EQUAL(jobs_in_history(), 19);
    faults.space = 0;
    finish(submit("command = task 0 0 1"), JOB_FAILED);
    CHECK_EQUAL(flush(), E_IO);
}

static void the_next_scheduler_stores_the_rest(void)
{
    CHECK_EQUAL(flush(), E_OK);
    CHECK_EQUAL(jobs_in_history(), 20);
}

static void test_more_jobs_than_the_tables_keep(void)
{
    const uint32_t count = SCHED_HISTORY_MAX + 100;
    uint32_t queued;
    write_file("input", "content", 7);
    finish(submit_as(ACCOUNT(1), "command = task 100 0 1\ncount = 3", "input"), JOB_FAILED);
    for (uint32_t i = 1; i < count; i++)
        submit("command = true");
    finish(count, JOB_SUCCEEDED);
    sleep_ms(40000); /* for a sweep */
    CHECK(jobs_in_history() == count && !summary(1).in_tables && count_entries(BLOBS) == 1);
    check_log(1, 2, 100);

    const handle_t owner = connect_as(ACCOUNT(1)), other = connect_as(ACCOUNT(2));
    memset(rows, 0xff, JOB_RETRY_RANKS / 8);
    faults.read_error = EIO;
    CHECK(!scheduler_retry(owner, NEVER, 1, 0, rows, JOB_RETRY_RANKS / 8, &queued, refusal) && !queued);
    CHECK(strstr(refusal, "cannot read the history") && strstr(refusal, strerror(EIO)));
    CHECK(!scheduler_remove(owner, NEVER, 1, refusal) && strstr(refusal, strerror(EIO)));
    faults.read_error = 0;
    CHECK_EQUAL(scheduler_remove(other, NEVER, 1, refusal), E_NO_RIGHT);
    CHECK_EQUAL(scheduler_retry(other, NEVER, 1, 0, rows, JOB_RETRY_RANKS / 8, &queued, refusal), E_NO_RIGHT);
    CHECK(!scheduler_retry(owner, NEVER, 1, 0, rows, JOB_RETRY_RANKS / 8, &queued, refusal) && queued == 3);
    CHECK(finish(1, JOB_FAILED).failed == 3 && first_task(1).cause == EXIT_EXITED);

    CHECK(!scheduler_remove(owner, NEVER, 1, refusal) && !refusal[0]);
    AWAIT(count_entries(BLOBS) == 0);
    CHECK(jobs_in_history() == count - 1 && count_entries(LOGS) == 0);
    skip_days(31);
    CHECK(jobs_in_history() == 0 && !key_find(SCHED_KEY_PREFIX "j/"));
}

static void count_attempt(const struct task_attempt *attempt, void *count)
{
    if (attempt->outcome == ATTEMPT_FAILED && attempt->code == 9)
        (*(uint32_t *)count)++;
}

static void test_a_large_array_keeps_every_failure(void)
{
    uint32_t failures = 0;
    const uint64_t id = submit("command = task 0 0 9\ncount = 2000\ncpu = 0.02");
    CHECK_EQUAL(finish(id, JOB_FAILED).failed, 2000);
    const struct job_summary job = summary(id);
    CHECK_EQUAL(control_attempts_each(&admin, &job, CONTROL_ALL_RANKS, count_attempt, &failures), E_OK);
    CHECK(failures == 2000 && processes.tasks_started == 2000 && cluster->key_count < 100);
}

/* ---- the sweep ---- */

static void test_inputs_stay_during_an_upload(void)
{
    handle_t upload;
    CHECK_EQUAL(os_scheduler_connect(admin.cluster, JOB_INTENT_UPLOAD, NEVER, &upload), E_OK);
    write_file("input", "unused soon", 11);
    finish(submit_as(ADMIN_CLASSES, QUICK, "input"), JOB_SUCCEEDED);
    write_file("input", "needed", 6);
    cluster->is_drained = true;
    const uint64_t job = submit_as(ADMIN_CLASSES, QUICK, "input");
    sleep_ms(100000);
    CHECK_EQUAL(count_entries(BLOBS), 2);
    os_handle_close(upload);
    AWAIT(count_entries(BLOBS) == 1);
    cluster->is_drained = false;
    finish(job, JOB_SUCCEEDED);
}

static void test_a_failed_read_removes_nothing(void)
{
    history_days = "30";
    write_file("input", "content", 7);
    finish(submit_as(ADMIN_CLASSES, "command = task 100 0 1", "input"), JOB_FAILED);
    skip_days(20);
    const uint64_t young = submit("command = task 100 0 0");
    finish(young, JOB_SUCCEEDED);
    CHECK_EQUAL(flush(), E_OK);
    faults.read_error = EIO;
    skip_days(11);
    CHECK(has_logged("cannot remove old jobs") && has_logged("cannot remove old inputs"));
    CHECK(count_entries(LOGS) == 2 && count_entries(BLOBS) == 1);
    faults.read_error = 0;
    sleep_ms(2 * 3700000ull); /* the job expires in one sweep, and its input in the next */
    CHECK(jobs_in_history() == 1 && count_entries(LOGS) == 1 && count_entries(BLOBS) == 0);
    check_log(young, 0, 100);
}

int main(void)
{
    TEST(test_a_query_starts_no_scheduler);
    TEST(test_rights);
    TEST(test_damaged_specifications);
    TEST(test_numbers_out_of_range);
    TEST(test_malformed_messages);
    TEST(test_waiters_that_give_up_are_forgotten);
    TEST(test_update_and_scale);
    TEST(test_a_stop_request_of_release_0_2);
    REBOOT(nothing_runs_until_the_upgrade_is_finalized);
    TEST(test_full_tables);
    TEST(test_commits_with_unknown_outcome);
    TEST(test_a_deposed_scheduler_commits_nothing);
    REBOOT(its_successor_skips_damaged_keys);
    TEST(test_history_outlasts_a_full_disk);
    REBOOT(the_next_scheduler_stores_the_rest);
    TEST(test_more_jobs_than_the_tables_keep);
    TEST(test_a_large_array_keeps_every_failure);
    TEST(test_inputs_stay_during_an_upload);
    TEST(test_a_failed_read_removes_nothing);
    return any_failed;
}
