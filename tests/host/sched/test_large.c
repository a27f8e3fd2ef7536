/* Large specifications in the tables: their limits, their cost, and a scheduler that is lost at any commit. */
#include "world.h"

#include <sched/dependency.h>

#define MANY 10000u
#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static struct sched_draft d;

static void reset(void)
{
    world_with_history();
    s->now_s = 1800000000;
}

static void begin(const char *options)
{
    sched_draft_free(&d);
    d = (struct sched_draft){.heap = {malloc, free}};
    CHECK(sched_draft_copy(&d, spec_of(options)));
}

/* The items are `prefix` with the numbers from 1 on. */
static bool add(char tag, const char *prefix, uint32_t count)
{
    char text[256];
    for (uint32_t n = 1; n <= count; n++) {
        snprintf(text, sizeof text, "%s%u", prefix, n);
        if (!sched_draft_add(&d, tag, text))
            return false;
    }
    return true;
}

static uint64_t submit_draft(void)
{
    const uint64_t id = sched_submit(s, &d.spec, world.refusal);
    plan();
    return id;
}

static uint64_t submit_with(const char *options, char tag, const char *prefix, uint32_t count)
{
    begin(options);
    CHECK(add(tag, prefix, count));
    return submit_draft();
}

static bool has_drafts_inputs(uint64_t id)
{
    return sched_same_items(&sched_find(s, id)->spec, &d.spec, SCHED_FILE);
}

static void remove_job(uint64_t id)
{
    sched_stop(s, sched_find(s, id));
    plan();
    obey_stops();
    archive();
    if (sched_find(s, id))
        sched_remove(s, sched_find(s, id));
    plan();
}

static void test_a_job_waits_for_10000_jobs(void)
{
    reset();
    CHECK_EQUAL(exit_all(submit(""), 0), 1); /* the queue needs a place for the dependent */
    for (uint32_t id = 2; id <= MANY; id++)
        CHECK_EQUAL(sched_submit(s, spec_of("hold=yes"), world.refusal), id);
    const uint64_t last = submit_with("", SCHED_AFTER_ANY, "", MANY);
    CHECK_STRING(world.refusal, "");
    failover();
    for (uint32_t id = 2; id <= MANY; id++)
        if (id != 7777)
            sched_stop(s, sched_find(s, id));
    plan();
    CHECK(sched_find(s, last)->awaits == 7777 && !sched_find(s, last)->allocated);
    sched_stop(s, sched_find(s, 7777));
    plan();
    CHECK_EQUAL(exit_all(last, 0), 1);
}

static void test_verdicts_on_10000_ranks_are_stored_in_place(void)
{
    reset();
    const uint64_t array = submit("count=10001"), last = submit_with("", SCHED_AFTER, "1:", MANY);
    const uint32_t commits = world.commits, ended = exit_all(array, 0);
    CHECK(ended > 1 && world.commits - commits <= 3 * ended);
    struct sched_verdicts before, after;
    sched_verdicts_read(&sched_find(s, last)->spec, &before);
    CHECK_EQUAL(strspn(before.each, "m"), ended - 1);
    sched_stop(s, sched_find(s, array)); /* the ranks without a row would now count as failed */
    CHECK_EQUAL(sched_commit(s), E_OK);
    failover();
    sched_verdicts_read(&sched_find(s, last)->spec, &after);
    CHECK(strspn(after.each, "m") == ended - 1 && after.each[MANY - 1] == DEPENDENCY_NEVER);
    CHECK_EQUAL(job(last).state, JOB_FAILED);
}

static void fail_commit(uint32_t round)
{
    world.fail_at = world.commits + 1 + round / 2;
    world.applied = round % 2;
}

/* False: there were fewer commits. */
static bool has_failed(void)
{
    const bool is_reached = world.commits >= world.fail_at;
    world.fail_at = 0;
    return is_reached;
}

static void test_a_submission_is_whole_or_leaves_nothing(void)
{
    uint32_t round = 0;
    for (bool goes_on = true; goes_on; round++) {
        reset();
        const uint32_t keys = world.keys;
        fail_commit(round);
        submit_with("hold=yes", SCHED_FILE, HASH, 300);
        goes_on = has_failed();
        if (s->job_count) {
            CHECK(has_drafts_inputs(1));
            remove_job(1);
        }
        CHECK_EQUAL(world.keys, keys);
    }
    CHECK(round > 12);
}

static void check_updates(const char *options)
{
    uint32_t round = 0;
    for (bool goes_on = true; goes_on; round++) {
        reset();
        const uint32_t keys = world.keys;
        const uint64_t id = submit_with(options, SCHED_FILE, HASH "old", 200);
        CHECK(add(SCHED_FILE, HASH "new", 200));
        fail_commit(round);
        if (d.spec.restart == JOB_RESTART_ALWAYS)
            sched_update(s, sched_find(s, id), &d.spec, world.refusal);
        else
            sched_amend(s, sched_find(s, id), &d.spec, true, world.refusal);
        plan();
        goes_on = has_failed();
        failover();
        CHECK_EQUAL(has_drafts_inputs(id), sched_find(s, id)->version == 1);
        CHECK(goes_on || has_drafts_inputs(id));
        begin(options);
        CHECK(add(SCHED_FILE, HASH "old", 200));
        CHECK(sched_same_items(&sched_version(sched_find(s, id), 0)->spec, &d.spec, SCHED_FILE));
        remove_job(id);
        CHECK(world.keys == keys && !s->large_bytes);
    }
    CHECK(round > 8);
}

static void test_an_update_is_atomic_and_running_tasks_keep_their_version(void)
{
    check_updates("");
    check_updates("restart=always");
}

static void test_holds_and_rank_settings_rewrite_little(void)
{
    static char ranks[8 * MANY];
    const uint64_t values[JOB_RANK_SETTINGS] = {[JOB_RANK_TIMEOUT] = 60000};
    reset();
    const uint64_t id = submit_with("count=50000", SCHED_FILE, HASH, MANY);
    const uint32_t commits = world.commits;
    sched_hold(s, sched_find(s, id), true, true, world.refusal);
    plan();
    CHECK_EQUAL(world.commits - commits, 1);
    for (uint32_t n = 0, used = 0; n < MANY; n++) /* the gaps alternate, so no range covers three */
        used += (uint32_t)sprintf(ranks + used, "%s%u", n ? "," : "", 4 * n + n % 2);
    sched_set_ranks(s, sched_find(s, id), ranks, 1u << JOB_RANK_TIMEOUT, values, true, world.refusal);
    plan();
    CHECK(!world.refusal[0] && world.commits - commits < 30);
    failover();
    struct sched_rank_walk walk = sched_rank_walk(&sched_find(s, id)->spec);
    for (uint32_t rank = 0; rank < 4 * MANY; rank++)
        CHECK_EQUAL(sched_rank_walk_to(&walk, rank).timeout_ms, rank % 8 == 0 || rank % 8 == 5 ? 60000 : 0);
    CHECK(has_drafts_inputs(id));
}

static void test_a_lost_part_costs_only_its_job(void)
{
    reset();
    const uint64_t first = submit_with("hold=yes", SCHED_FILE, HASH "a", 100);
    overwrite("i/000000000002", NULL);
    failover();
    const uint64_t second = submit_with("hold=yes", SCHED_FILE, HASH "b", 100); /* it gets the same numbers */
    failover();
    CHECK(job(first).state == JOB_FAILED && !has_drafts_inputs(first) && has_drafts_inputs(second));
}

static void test_large_jobs_have_their_own_capacity(void)
{
    reset();
    world.classes = CLASS_ADMIN;
    while (submit_with("hold=yes", SCHED_FILE, HASH "sample", MANY))
        continue;
    CHECK(s->job_count == 5 && strstr(world.refusal, "full of large jobs") && submit(""));
    sched_hold(s, sched_find(s, 1), false, true, world.refusal);
    plan();
    CHECK_EQUAL(exit_all(1, 0), 1);
    archive();
    CHECK(submit_draft());
}

static void test_an_account_has_only_a_share_of_that_capacity(void)
{
    const uint8_t ranks[JOB_RETRY_RANKS / 8] = {1};
    reset();
    world.classes = OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT;
    while (submit_with("", SCHED_FILE, HASH "sample", MANY))
        continue;
    failover();
    CHECK(s->job_count == 2 && !submit_draft() && strstr(world.refusal, "account's share") && submit(""));
    CHECK_EQUAL(exit_all(1, 1), 1);
    archive();
    CHECK(sched_submit(s, &d.spec, world.refusal));
    CHECK(!sched_retry(s, sched_find(s, 1), 0, ranks, world.refusal) && strstr(world.refusal, "account's share"));
    world.classes = (OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT;
    CHECK(submit_with("", SCHED_FILE, HASH "sample", MANY));
}

static void test_a_refusal_names_what_is_too_large(void)
{
    static const struct {
        char tag;
        uint32_t count;
        const char *prefix, *cause;
    } cases[] = {{SCHED_FILE, SCHED_INPUTS_MAX + 1, HASH, "20001 inputs"},
                 {SCHED_AFTER, SCHED_DEPENDENCIES_MAX + 1, "", "20001 dependencies"},
                 {SCHED_ARG, MANY, "", "job's arguments"},
                 {SCHED_ENV, MANY, "A=", "job's variables"},
                 {SCHED_NOTE, MANY, "a=", "notes"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin("");
        CHECK(add(cases[i].tag, cases[i].prefix, cases[i].count));
        CHECK(!sched_spec_fits(&d.spec, world.refusal) && strstr(world.refusal, cases[i].cause));
    }
    CHECK(!add(SCHED_FILE, HASH HASH, SCHED_INPUTS_MAX) && strstr(d.error, "names of inputs"));
}

int main(void)
{
    RUN(test_a_job_waits_for_10000_jobs);
    RUN(test_verdicts_on_10000_ranks_are_stored_in_place);
    RUN(test_a_submission_is_whole_or_leaves_nothing);
    RUN(test_an_update_is_atomic_and_running_tasks_keep_their_version);
    RUN(test_holds_and_rank_settings_rewrite_little);
    RUN(test_a_lost_part_costs_only_its_job);
    RUN(test_large_jobs_have_their_own_capacity);
    RUN(test_an_account_has_only_a_share_of_that_capacity);
    RUN(test_a_refusal_names_what_is_too_large);
    return 0;
}
