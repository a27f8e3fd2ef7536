/* Housekeeping needs bounded memory however long the history is, and costs no running task, and delays no
 * submission. */
#include "machine.h"
#include "scheduler/bloom.h"

#include <base/levels.h>
#include <os/job.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utime.h>

#define BLOBS       STORE_ROOT "/blobs"
#define BATCH_BYTES (256u << 10)
#define MANY        (3 * BLOOM_NUMBERS_MAX / 2ull) /* more than one filter holds */

static void create_blob(uint64_t prefix)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, BLOBS "/%016llx%048d", (unsigned long long)prefix, 0);
    write_file(path, "", 0);
}

/* The inputs are the numbers above `done`, up to at least `last`. The first also is the first job's id. */
static void record_failed_jobs(uint64_t done, uint64_t last)
{
    struct history_batch batch = {.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    struct job_summary job = {.row.id = done + 1};
    uint64_t inputs[HISTORY_INPUTS_MAX];
    for (; done < last; job.row.id++) {
        for (uint32_t i = 0; i < HISTORY_INPUTS_MAX; i++)
            inputs[i] = ++done;
        while (!history_add_inputs(&batch, &job, inputs, HISTORY_INPUTS_MAX))
            CHECK_EQUAL(history_write(&batch), 0);
    }
    CHECK_EQUAL(history_write(&batch), 0);
    free(batch.bytes);
}

static void test_the_inputs_of_many_failed_jobs(void)
{
    const uint64_t work = submit("command = task 0 0 never");
    AWAIT(processes.running == 1);
    record_failed_jobs(0, MANY);
    write_file("input", "unused soon", 11);
    const uint64_t quick = submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input");
    uint32_t used = 0;
    for (uint64_t prefix = 1; prefix <= MANY; prefix += MANY / 100, used++) {
        create_blob(prefix);
        create_blob(2 * MANY + prefix);
    }
    largest_allocation = 0;
    finish(quick, JOB_SUCCEEDED);
    sleep_ms(40000);
    CHECK(count_entries(BLOBS) <= used + 3);
    skip_days(0); /* for what a filter has kept by mistake */
    sleep_ms(1000);
    CHECK_EQUAL(count_entries(BLOBS), used);
    CHECK(access(BLOBS "/0000000000000001000000000000000000000000000000000000000000000000", F_OK) == 0);
    CHECK(largest_allocation <= BLOOM_BYTES_MAX);
    CHECK(summary(work).row.state == JOB_RUNNING && processes.running == 1 && processes.tasks_started == 2);
}

/* Returns how many inputs are left. */
static uint32_t sweep_with_unused_input(void)
{
    create_blob(MANY);
    server_bytes_read = 0;
    finish(submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input"), JOB_SUCCEEDED);
    sleep_ms(40000);
    return count_entries(BLOBS);
}

static void test_a_sweep_reads_only_the_new_records_of_inputs(void)
{
    enum { OLD = 100 * HISTORY_INPUTS_MAX, NEW = OLD + 1 };
    write_file("input", "unused soon", 11);
    finish(submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input"), JOB_SUCCEEDED);
    record_failed_jobs(0, OLD);
    create_blob(OLD);
    CHECK(sweep_with_unused_input() == 1 && sweep_with_unused_input() == 1);
    record_failed_jobs(OLD, NEW);
    create_blob(NEW);
    CHECK(sweep_with_unused_input() == 2 && server_bytes_read < OLD * sizeof(uint64_t) / 10);
    CHECK_EQUAL(history_remove_inputs(&(struct history_name){.id = NEW}, 1), 0);
    record_failed_jobs(2ull * OLD, 2ull * OLD + 1); /* the file has its former size */
    CHECK_EQUAL(sweep_with_unused_input(), 1);
}

/* Three times the numbers for which the filter is made. */
static void test_what_a_filter_keeps_by_mistake_goes_later(void)
{
    enum { EXPECTED = 16384, ADDED = 3 * EXPECTED, OTHERS = 20000 };
    static bool is_gone[OTHERS];
    uint32_t left = OTHERS;
    for (uint64_t salt = 1; salt <= 4; salt++) {
        struct bloom bloom;
        CHECK_EQUAL(bloom_create(&bloom, EXPECTED, salt), 0);
        for (uint64_t id = 1; id <= ADDED; id++)
            bloom_add(&bloom, id);
        for (uint64_t id = 1; id <= ADDED; id++)
            CHECK(bloom_may_contain(&bloom, id));
        for (uint32_t i = 0; i < OTHERS; i++) {
            if (!is_gone[i] && !bloom_may_contain(&bloom, ADDED + 1 + i)) {
                is_gone[i] = true;
                left--;
            }
        }
        CHECK(salt > 1 || (left > 0 && left < OTHERS / 50));
        free(bloom.bits);
    }
    CHECK_EQUAL(left, 0);
}

/* ---- submissions during a sweep ---- */

static void begin_slow_sweep(void)
{
    char hash[SCHED_HASH_CHARS + 1], name[16];
    for (uint32_t n = 0; n < 100; n++) {
        write_file("input", &n, sizeof n);
        CHECK(!store_hash_file("input", hash) && !store_put_input(hash, "input", geteuid(), 1));
        snprintf(name, sizeof name, "%.15s", hash);
        CHECK_EQUAL(rename("input", name), 0);
    }
    finish(submit("command = task 0 0 0"), JOB_SUCCEEDED);
    cluster->is_drained = true;
    faults.unlink_ms = 5000;
    AWAIT(strstr(being_unlinked, BLOBS));
}

/* The file with the content of a stored input. */
static void note_source(const char *stored, char name_out[16])
{
    snprintf(name_out, 16, "%.15s", strrchr(stored, '/') + 1);
}

/* As control_submit() does it. */
static uint64_t upload_and_submit(const char *input, uint32_t *tries_out)
{
    uint8_t spec[JOB_SPEC_MAX];
    char refusal[JOB_TEXT_MAX + 1];
    uint64_t job;
    err_t err = E_DROPPED;
    for (*tries_out = 0; err == E_DROPPED; ++*tries_out) {
        handle_t upload;
        CHECK_EQUAL(os_scheduler_connect(admin.cluster, JOB_INTENT_UPLOAD, DEADLINE_NEVER, &upload), E_OK);
        const uint32_t bytes = encode("command = task 0 0 0", input, spec);
        sleep_ms(100);
        err = scheduler_submit(upload, DEADLINE_NEVER, spec, bytes, admin.cluster, &job, refusal);
        os_handle_close(upload);
    }
    CHECK(!err && !refusal[0]);
    return job;
}

static int note_waiting_input(const char *stored, void *name_out)
{
    if (strcmp(stored, being_unlinked) != 0)
        note_source(stored, name_out);
    return 0;
}

static void test_a_sweep_spares_submissions(void)
{
    char old[16];
    uint32_t tries;
    begin_slow_sweep();
    CHECK_EQUAL(store_each_entry(BLOBS, note_waiting_input, old), 0);
    write_file("new", "new", 3);
    const uint64_t limit = os_deadline_ms(1000), first = upload_and_submit("new", &tries),
                   second = upload_and_submit(old, &tries);
    CHECK(os_deadline_ms(0) < limit && tries == 1 && count_entries(BLOBS) == 101);
    AWAIT(count_entries(BLOBS) == 2);
    sleep_ms(60000);
    cluster->is_drained = false;
    finish(first, JOB_SUCCEEDED);
    finish(second, JOB_SUCCEEDED);
}

static void test_a_submission_names_the_input_that_is_being_removed(void)
{
    char doomed[16];
    uint32_t tries;
    begin_slow_sweep();
    note_source(being_unlinked, doomed);
    const uint64_t job = upload_and_submit(doomed, &tries);
    CHECK(tries > 1);
    AWAIT(count_entries(BLOBS) == 1);
    sleep_ms(60000);
    cluster->is_drained = false;
    finish(job, JOB_SUCCEEDED);
}

/* Submits two jobs a second from five seconds before the next sweep's expiry, until job 1 is gone. Returns how many. */
static uint32_t submit_during_sweep(uint32_t most)
{
    struct job_summary old;
    uint32_t count = 0;
    sleep_ms(120000); /* until only the hourly sweep is due */
    create_blob(MANY);
    faults.unlink_ms = 5000;
    while (!strstr(being_unlinked, BLOBS))
        sleep_ms(1000);
    faults.unlink_ms = 0;
    for (; count < most && history_find(1, &old) == 0; count++) {
        (void)submit("command = task 0 0 0");
        sleep_ms(500);
    }
    return count;
}

static void test_expiry_yields_to_submissions_but_ends(void)
{
    enum { MOST = 60 };
    uint32_t count = MOST;
    write_file("input", "unused soon", 11);
    finish(submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input"), JOB_SUCCEEDED);
    cluster->is_drained = true;
    sleep_ms((30 * 24 - 1) * 3600000ull);
    for (uint32_t sweep = 0; sweep < 8 && count == MOST; sweep++)
        count = submit_during_sweep(MOST);
    CHECK(count >= 20 && count < MOST);
}

/* ---- a full /data ---- */

/* The file with the inputs of failed jobs cannot be rewritten until the first job's log is gone. */
static void fill_data_with_a_log(uint32_t days_between)
{
    write_file("input", "kept", 4);
    finish(submit_as(ADMIN_CLASSES, "command = task 100000 0 1", "input"), JOB_FAILED);
    skip_days(0);
    skip_days(days_between);
    finish(submit_as(ADMIN_CLASSES, "command = task 0 0 1", "input"), JOB_FAILED);
    sleep_ms(40000);
    faults.space = 0;
    faults.unlink_frees = true;
}

static void check_that_the_first_job_is_gone(void)
{
    struct job_summary job;
    CHECK_EQUAL(history_find(1, &job), ENOENT);
    CHECK(history_find(2, &job) == 0 && faults.space > 0 && count_entries(BLOBS) == 1);
}

static void test_removing_a_failed_job_frees_a_full_disk(void)
{
    char refusal[JOB_TEXT_MAX + 1];
    fill_data_with_a_log(0);
    CHECK(!scheduler_remove(connect_as(ADMIN_CLASSES), DEADLINE_NEVER, 1, refusal) && !refusal[0]);
    check_that_the_first_job_is_gone();
}

static void test_expiry_frees_a_full_disk(void)
{
    fill_data_with_a_log(20);
    skip_days(12);
    sleep_ms(40000);
    check_that_the_first_job_is_gone();
}

/* ---- what a fault leaves ---- */

static void test_logs_without_a_job_expire(void)
{
    const time_t now_s = (time_t)(os_clock(CLOCK_ID_REALTIME_NS) / 1000000000);
    char path[STORE_PATH_MAX];
    struct job_summary lost;
    finish(submit("command = task 100 0 0"), JOB_SUCCEEDED);
    skip_days(0);
    CHECK_EQUAL(history_find(1, &lost), 0);
    store_steps_path(1, lost.token + 1, path);
    write_file(path, "", 0);
    CHECK_EQUAL(utime(path, &(struct utimbuf){now_s - 1, now_s - 1}), 0);
    skip_days(29);
    CHECK_EQUAL(access(path, F_OK), 0);
    skip_days(3);
    CHECK_EQUAL(count_entries(STORE_ROOT "/logs"), 0);
}

int main(void)
{
    TEST(test_the_inputs_of_many_failed_jobs);
    TEST(test_a_sweep_reads_only_the_new_records_of_inputs);
    TEST(test_what_a_filter_keeps_by_mistake_goes_later);
    TEST(test_a_sweep_spares_submissions);
    TEST(test_a_submission_names_the_input_that_is_being_removed);
    TEST(test_expiry_yields_to_submissions_but_ends);
    TEST(test_removing_a_failed_job_frees_a_full_disk);
    history_days = "30";
    TEST(test_expiry_frees_a_full_disk);
    TEST(test_logs_without_a_job_expire);
    return any_failed;
}
