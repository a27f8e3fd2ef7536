/* Partitions, the limits of owners, and their past use. */
#include "world.h"

#define ANN_ID  OWNER_ACCOUNT_FIRST
#define BOB_ID  (OWNER_ACCOUNT_FIRST + 1)
#define HOUR_MS 3600000ull

static void begin(void)
{
    world_with_history();
}

static uint64_t submit_as(uint32_t user, const char *options)
{
    world.classes = user == OWNER_ADMIN ? CLASS_ADMIN : user << ACCOUNT_SHIFT;
    return submit(options);
}

static bool set_partition(struct job_partition_row row, bool removes)
{
    sched_set_partition_plan(s, &(struct job_partition_plan){.row = row}, removes, world.refusal);
    plan();
    return !world.refusal[0];
}

static bool set_limit(uint32_t user, enum job_limit limit, uint64_t value)
{
    uint64_t limits[JOB_LIMITS] = {0};
    limits[limit] = value;
    sched_set_limits(s, user, 1u << limit, limits, world.refusal);
    plan();
    return !world.refusal[0];
}

static bool amend(uint64_t id, const char *options, bool by_admin)
{
    sched_amend(s, sched_find(s, id), spec_of(options), by_admin, world.refusal);
    plan();
    return !world.refusal[0];
}

static struct job_owner_row owner(uint32_t user)
{
    struct job_owner_row row;
    CHECK(sched_owners(s, user, &row, 1) == 1 && row.owner == user);
    return row;
}

static void test_a_partition_chooses_nodes_times_and_accounts(void)
{
    const struct job_partition_row big = {.name = "big", .require = "node=3", .account_count = 1, .accounts = {BOB_ID}};
    const struct job_partition_row batch = {
        .name = "batch", .require = "node!=3", .is_default = true, .default_ms = HOUR_MS, .max_ms = 2 * HOUR_MS};
    struct job_partition_row row;
    begin();
    const uint64_t earlier = submit_as(ANN_ID, "");
    CHECK(!submit("partition=big") && set_partition(big, false) && set_partition(batch, false));
    failover();
    CHECK(sched_partition(s, 1, &row) && row.nodes == 3 && row.is_default && !sched_partition(s, 2, &row));
    CHECK(amend(earlier, "priority=-1", false) && !sched_find(s, earlier)->spec.timeout_ms);
    const uint64_t id = submit("count=3;cpu=1");
    CHECK(job(id).running == 2 && !tasks_on(3, id) && sched_find(s, id)->spec.timeout_ms == HOUR_MS);
    CHECK(!submit("timeout=3h") && !submit("restart=always") && !submit("count=3;cpu=1;mpi=yes") && !submit("node=n3"));
    CHECK(!submit("partition=big") && strstr(world.refusal, "not open") && !amend(id, "partition=big", true));
    const uint64_t held = submit("hold=yes");
    CHECK(!amend(held, "partition=batch;timeout=3h", false) && amend(held, "partition=batch;timeout=3h", true));
    const uint64_t his = submit_as(BOB_ID, "partition=big;count=2");
    CHECK(tasks_on(3, his) == 2 && !set_partition(big, true) && exit_all(his, 1) && set_partition(big, true));
    CHECK(!sched_retry(s, sched_find(s, his), 0, (uint8_t[JOB_RETRY_RANKS / 8]){3}, world.refusal));
    CHECK(set_partition((struct job_partition_row){.name = "all", .is_default = true}, false));
    failover();
    CHECK(job(submit("node=n3")).running && !set_partition((struct job_partition_row){.name = "a b"}, false));
}

static void test_limits_hold_tasks_back(void)
{
    static const uint64_t values[] = {1000, 16u << 20, 2};
    for (enum job_limit limit = JOB_LIMIT_MILLICORES; limit <= JOB_LIMIT_RUNNING; limit++) {
        begin();
        CHECK(set_limit(JOB_OWNER_DEFAULT, limit, values[limit]) && set_limit(BOB_ID, limit, JOB_UNLIMITED));
        failover();
        const uint64_t hers = submit_as(ANN_ID, "count=5;cpu=0.5;mem=8M");
        CHECK(job(hers).running == 2 && wait_row(hers).cause == JOB_WAIT_ACCOUNT_LIMIT);
        CHECK(strstr(job(hers).reason, "owner's limit") && !submit("count=3;cpu=0.5;mem=8M;mpi=yes"));
        CHECK(job(submit_as(BOB_ID, "count=3;cpu=0.5;mem=8M")).running == 3 && exit_all(hers, 0) == 2);
        CHECK(job(hers).running == 2 && owner(ANN_ID).running == 2 && owner(ANN_ID).limits[limit] == values[limit]);
    }
}

static void test_small_jobs_do_not_keep_their_owner_at_its_limit(void)
{
    begin();
    set_limit(ANN_ID, JOB_LIMIT_RUNNING, 2);
    const uint64_t first = submit_as(ANN_ID, ""), wide = submit("count=2;mpi=yes"), small = submit("");
    CHECK(!job(small).running && exit_all(first, 0) && job(wide).running == 2);
}

static void test_limits_refuse_jobs(void)
{
    begin();
    CHECK(set_limit(ANN_ID, JOB_LIMIT_JOBS, 2) && set_limit(ANN_ID, JOB_LIMIT_TIME, HOUR_MS));
    CHECK(!submit_as(ANN_ID, "timeout=2h") && sched_find(s, submit(""))->spec.timeout_ms == HOUR_MS);
    CHECK(submit("hold=yes") && !submit("") && strstr(world.refusal, "2 unfinished jobs"));
    CHECK(exit_all(1, 0) && submit("") && submit_as(OWNER_ADMIN, "timeout=2h"));
}

static uint32_t refused_user;

static void note_refusal(uint32_t user, const char *resource)
{
    CHECK(strcmp(resource, "the queue") == 0);
    refused_user = user;
}

/* Submits up to `most` held jobs, each with a variable of `bytes`. Returns how many were accepted. */
static uint32_t submit_many(uint32_t user, uint32_t bytes, uint32_t most)
{
    static struct sched_draft d;
    char variable[3000] = "A=";
    uint32_t count = 0;
    memset(variable + 2, 'x', bytes);
    world.classes = user == OWNER_ADMIN ? CLASS_ADMIN : user << ACCOUNT_SHIFT;
    if (user == OWNER_USER_ROLE)
        world.classes = 0;
    sched_draft_init(&d);
    CHECK(sched_draft_copy(&d, spec_of("hold=yes")) && sched_draft_add(&d, SCHED_ENV, variable));
    while (count < most && sched_submit(s, &d.spec, world.refusal))
        count++;
    plan();
    return count;
}

static void test_a_loop_leaves_places_in_the_queue(void)
{
    begin();
    s->host.share_refused = note_refusal;
    const uint64_t failed = submit_as(ANN_ID, "");
    CHECK(exit_all(failed, 1));
    CHECK_EQUAL(submit_many(ANN_ID, 1, UINT32_MAX), 10007);
    CHECK(strstr(world.refusal, "your share of the queue") && refused_user == ANN_ID);
    CHECK(!sched_retry(s, sched_find(s, failed), 0, (uint8_t[JOB_RETRY_RANKS / 8]){1}, world.refusal));
    CHECK(strstr(world.refusal, "your share of the queue"));
    CHECK(submit_many(BOB_ID, 1, 100) == 100 && submit_as(OWNER_ADMIN, ""));
}

static void test_a_loop_leaves_bytes_in_the_queue(void)
{
    begin();
    const uint32_t hers = submit_many(ANN_ID, 2900, UINT32_MAX);
    CHECK(hers > 1000 && strstr(world.refusal, "your share of the queue"));
    failover();
    CHECK(!submit_many(ANN_ID, 2900, 1) && amend(1, "priority=-1", false));
    CHECK(submit_many(BOB_ID, 2900, UINT32_MAX) > hers / 10 && submit_many(OWNER_ADMIN, 2900, UINT32_MAX) > hers / 16);
}

static void test_finished_jobs_take_nothing_from_a_share(void)
{
    begin();
    const uint32_t first = submit_many(ANN_ID, 2900, UINT32_MAX);
    while (s->queue_count)
        sched_stop(s, s->queue[0]);
    archive();
    CHECK_EQUAL(s->job_count, SCHED_HISTORY_MAX);
    CHECK_EQUAL(submit_many(ANN_ID, 2900, UINT32_MAX), first);
}

static void test_one_user_gets_as_much_as_in_release_0_6(void)
{
    begin();
    CHECK(submit_many(OWNER_USER_ROLE, 2900, UINT32_MAX) && s->spec_bytes + JOB_SPEC_MAX > 4u << 20);
    begin();
    CHECK(submit_many(OWNER_USER_ROLE, 1, UINT32_MAX) >= 10000 && submit_many(OWNER_ADMIN, 1, UINT32_MAX));
    failover();
    CHECK_EQUAL(s->queue_count, SCHED_QUEUE_MAX);
}

static void test_past_use_counts_and_decays(void)
{
    begin();
    pass_time(1);
    const uint64_t past = submit_as(ANN_ID, "count=3;cpu=1");
    pass_time(24 * HOUR_MS);
    exit_all(past, 0);
    failover();
    CHECK(owner(ANN_ID).cpu_ms == 72 * HOUR_MS && (owner(ANN_ID).recent_ppm + 2500) / 5000 == 100);
    const uint64_t hers = submit("count=999;cpu=0.25"), his = submit_as(BOB_ID, "count=999;cpu=0.25");
    exit_all(hers, 0);
    CHECK(job(hers).running == 3 && job(his).running == 9);
    sched_stop(s, sched_find(s, hers));
    obey_stops();
    pass_time(24 * HOUR_MS);
    CHECK_EQUAL((owner(ANN_ID).recent_ppm + 2500) / 5000, 50);
}

static void test_shares_are_weights(void)
{
    begin();
    set_limit(BOB_ID, JOB_LIMIT_SHARES, 3);
    const uint64_t hers = submit_as(ANN_ID, "count=999"), his = submit_as(BOB_ID, "count=999");
    exit_all(hers, 0);
    CHECK(job(hers).running == 12 && job(his).running == 36);
}

int main(void)
{
    RUN(test_a_partition_chooses_nodes_times_and_accounts);
    RUN(test_limits_hold_tasks_back);
    RUN(test_small_jobs_do_not_keep_their_owner_at_its_limit);
    RUN(test_limits_refuse_jobs);
    RUN(test_a_loop_leaves_places_in_the_queue);
    RUN(test_a_loop_leaves_bytes_in_the_queue);
    RUN(test_finished_jobs_take_nothing_from_a_share);
    RUN(test_one_user_gets_as_much_as_in_release_0_6);
    RUN(test_past_use_counts_and_decays);
    RUN(test_shares_are_weights);
    return 0;
}
