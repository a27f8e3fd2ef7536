/* Housekeeping needs bounded memory however long the history is, and costs no running task. */
#include "machine.h"
#include "scheduler/bloom.h"

#include <stdlib.h>
#include <unistd.h>

#define BLOBS       STORE_ROOT "/blobs"
#define BATCH_BYTES (256u << 10)
#define MANY        (2 * BLOOM_BYTES_MAX / sizeof(uint64_t)) /* as a list, they would need twice the limit */

static void create_blob(uint64_t prefix)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, BLOBS "/%016llx%048d", (unsigned long long)prefix, 0);
    write_file(path, "", 0);
}

/* The inputs are the numbers from 1 to MANY. */
static void record_failed_jobs(void)
{
    struct history_batch batch = {.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    struct job_summary job = {.row.id = 1000};
    uint64_t inputs[HISTORY_INPUTS_MAX];
    for (uint64_t done = 0; done < MANY; job.row.id++) {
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
    record_failed_jobs();
    write_file("input", "unused soon", 11);
    const uint64_t quick = submit_as(ADMIN_CLASSES, "command = task 0 0 0", "input");
    uint32_t used = 0;
    for (uint64_t prefix = 1; prefix <= MANY; prefix += MANY / 100, used++) {
        create_blob(prefix);
        create_blob(MANY + prefix);
    }
    largest_allocation = 0;
    finish(quick, JOB_SUCCEEDED);
    AWAIT(count_entries(BLOBS) <= used);
    sleep_ms(1000);
    CHECK_EQUAL(count_entries(BLOBS), used);
    CHECK(access(BLOBS "/0000000000000001000000000000000000000000000000000000000000000000", F_OK) == 0);
    CHECK(largest_allocation <= BLOOM_BYTES_MAX);
    CHECK(summary(work).row.state == JOB_RUNNING && processes.running == 1 && processes.tasks_started == 2);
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

int main(void)
{
    TEST(test_the_inputs_of_many_failed_jobs);
    TEST(test_what_a_filter_keeps_by_mistake_goes_later);
    return any_failed;
}
