/* Large jobs from the client to the task and the history. */
#include "../../../user/lib/control/private.h"
#include "machine.h"

#include <control/submit.h>
#include <jobs/transfer.h>
#include <unistd.h>

#define NEVER    DEADLINE_NEVER
#define BLOBS    STORE_ROOT "/blobs"
#define SPECS    STORE_ROOT "/history/specs"
#define PARTS    SCHED_KEY_PREFIX "i/"
#define MANY     10000u
#define CONTENTS 600u /* more than one record of the history names */

static struct sched_draft draft;
static char refusal[JOB_TEXT_MAX + 1];

static void describe(const char *command, uint32_t inputs)
{
    char item[STORE_PATH_MAX];
    control_draft_init(&draft);
    CHECK(sched_draft_command(&draft, command) && sched_draft_add(&draft, SCHED_NAME, "large"));
    for (uint32_t n = 0; n < inputs; n++) {
        if (n < CONTENTS) {
            write_file("input", &n, sizeof n);
            CHECK(!store_hash_file("input", item) && !store_put_input(item, "input", geteuid(), 1));
        }
        snprintf(item + SCHED_HASH_CHARS, sizeof item - SCHED_HASH_CHARS, "sample%u", n);
        CHECK(sched_draft_add(&draft, SCHED_FILE, item));
    }
}

static struct spec_link link_as(uint32_t classes)
{
    return (struct spec_link){connect_as(classes), 60000, NEVER};
}

static err_t send_as(uint32_t classes, uint64_t *job_out)
{
    const struct spec_link link = link_as(classes);
    uint8_t message[JOB_SPEC_MAX];
    uint32_t bytes;
    draft.spec.token++;
    const err_t err = spec_send(link, &draft.spec, message, &bytes);
    if (err)
        return err;
    return scheduler_submit(link.scheduler, NEVER, message, bytes, authority_of(classes), job_out, refusal);
}

static void check_inputs(uint64_t job)
{
    CONTROL_SPEC(stored);
    CHECK_EQUAL(control_job_spec(&admin, job, &stored), E_OK);
    CHECK(sched_same_items(&stored.spec, &draft.spec, SCHED_FILE));
}

static void test_a_failed_job_returns_from_the_history(void)
{
    uint8_t ranks[JOB_RETRY_RANKS / 8] = {1};
    uint64_t job, other;
    uint32_t queued;
    describe("task 0 0 1", MANY);
    cluster->is_drained = true;
    CHECK_EQUAL(send_as(ADMIN_CLASSES, &job), E_OK);
    check_inputs(job);
    const handle_t s = connect_as(ADMIN_CLASSES);
    faults.space = 0;
    CHECK_EQUAL(scheduler_stop_rank(s, NEVER, job, 0, refusal), E_OK);
    cluster->is_drained = false;
    finish(job, JOB_FAILED);
    CHECK_EQUAL(scheduler_flush(s, NEVER), E_IO);
    faults.space = UINT64_MAX;
    AWAIT(scheduler_flush(s, NEVER) == E_OK);

    draft.spec.hold = SCHED_HOLD_OWNER;
    do
        CHECK(send_as(ADMIN_CLASSES, &other) == E_OK && other);
    while (summary(job).in_tables);
    for (; other > job; other--) {
        stop(other);
        CHECK_EQUAL(scheduler_remove(s, NEVER, other, refusal), E_OK);
    }
    sleep_ms(70000); /* for a sweep */
    CHECK(!key_find(PARTS) && count_entries(BLOBS) == CONTENTS);
    check_inputs(job);

    CHECK(!scheduler_retry(s, NEVER, job, 0, ranks, sizeof ranks, &queued, refusal) && queued == 1);
    finish(job, JOB_FAILED);
    CHECK_EQUAL(processes.tasks_started, 1);
    CHECK(!scheduler_flush(s, NEVER) && !scheduler_remove(s, NEVER, job, refusal));
    sleep_ms(70000);
    CHECK(!key_find(PARTS) && !count_entries(BLOBS) && !count_entries(SPECS));
}

static void test_other_accounts_get_no_variables_or_hashes(void)
{
    char variable[9000] = "A=";
    uint8_t *encoded, part[SCHEDULER_SPEC_PART_PART_MAX];
    struct sched_spec seen;
    uint64_t job;
    uint32_t bytes, inputs = 0;
    describe("true", 200);
    draft.spec.hold = SCHED_HOLD_OWNER;
    memset(variable + 2, '!', sizeof variable - 3);
    CHECK(sched_draft_add(&draft, SCHED_ENV, variable) && send_as(ACCOUNT(1), &job) == E_OK);
    CHECK(!spec_fetch(link_as(ACCOUNT(1)), job, SPEC_CURRENT, &encoded, &bytes) &&
          memmem(encoded, bytes, variable, sizeof variable));
    free(encoded);
    const struct spec_link other = link_as(ACCOUNT(2));
    CHECK(!scheduler_spec_part(other.scheduler, NEVER, job, 0, bytes - 100, NULL, NULL, NULL, part, sizeof part,
                               &bytes) &&
          !bytes);
    CHECK(!spec_fetch(other, job, SPEC_CURRENT, &encoded, &bytes) && sched_spec_decode(encoded, bytes, &seen));
    SCHED_EACH_ITEM(input, &seen, SCHED_FILE)
    {
        if (strspn(input, "0") == SCHED_HASH_CHARS)
            inputs++;
    }
    CHECK(inputs == 200 && !memchr(seen.items, '!', seen.items_bytes));
    free(encoded);
}

static void test_a_lost_submitter_delays_only_its_own_account(void)
{
    const struct sched_staged staged = {.token = 77};
    uint64_t job;
    describe("true", 100);
    const handle_t lost = connect_as(ACCOUNT(1));
    CHECK_EQUAL(scheduler_stage(lost, NEVER, 77, SCHED_LARGE_SPEC_MAX + 1, 0, "x", 1), E_INVALID);
    CHECK_EQUAL(scheduler_stage(lost, NEVER, 77, SCHED_LARGE_SPEC_MAX, 0, "x", 1), E_OK);
    CHECK_EQUAL(scheduler_stage(connect_as(ACCOUNT(2)), NEVER, 77, SCHED_LARGE_SPEC_MAX, 1, "x", 1), E_AGAIN);
    CHECK_EQUAL(scheduler_submit(lost, NEVER, &staged, sizeof staged, authority_of(ACCOUNT(1)), &job, refusal),
                E_AGAIN);
    CHECK(send_as(ACCOUNT(1), &job) == E_AGAIN && !key_find(PARTS));
    CHECK(send_as(ACCOUNT(2), &job) == E_OK && job);
    sleep_ms(21000);
    CHECK(send_as(ACCOUNT(1), &job) == E_OK && job);
}

static void test_full_tables_keep_no_part(void)
{
    uint64_t job;
    describe("true", 500);
    finish(submit("command = true"), JOB_SUCCEEDED);
    cluster->keys_max = cluster->key_count + 6;
    CHECK(send_as(ADMIN_CLASSES, &job) == E_FULL && !key_find(PARTS));
    finish(submit("command = true"), JOB_SUCCEEDED);
}

static void test_a_client_sends_it_again_after_a_lost_commit(void)
{
    struct control_submission *s = calloc(1, sizeof *s);
    uint64_t job;
    describe("task 0 0 0", 200);
    s->control = &admin;
    control_draft_init(&s->draft);
    CHECK(sched_draft_copy(&s->draft, &draft.spec));
    s->draft.spec.token = 1;
    finish(submit("command = true"), JOB_SUCCEEDED);
    cluster->unknown_commits = 1;
    CHECK_EQUAL(control_submit(&admin, s, &job), E_OK);
    control_submission_free(s);
    finish(job, JOB_SUCCEEDED);
    check_inputs(job);
    CHECK_EQUAL(processes.tasks_started, 2);
}

int main(void)
{
    TEST(test_a_failed_job_returns_from_the_history);
    TEST(test_other_accounts_get_no_variables_or_hashes);
    TEST(test_a_lost_submitter_delays_only_its_own_account);
    TEST(test_full_tables_keep_no_part);
    TEST(test_a_client_sends_it_again_after_a_lost_commit);
    return any_failed;
}
