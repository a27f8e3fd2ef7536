/* Which events cause mail, and the limits of its queue. */
#include "world.h"

#define ANN (OWNER_ACCOUNT_FIRST << ACCOUNT_SHIFT)
#define BOB ((OWNER_ACCOUNT_FIRST + 1) << ACCOUNT_SHIFT)

static struct stored {
    char key[SCHED_KEY_MAX];
    uint8_t value[MAIL_NOTICE_BYTES];
    struct mail_notice notice;
} queue[2 * MAIL_QUEUE_MAX];
static uint32_t count, seen;
static bool has_relay;
static err_t (*world_commit)(void *context, const struct sched_record *records, uint32_t count);

static err_t commit(void *context, const struct sched_record *records, uint32_t record_count)
{
    const err_t err = world_commit(context, records, record_count);
    for (const struct sched_record *r = records; r < records + record_count && (!err || world.applied); r++) {
        if (strncmp(r->key, MAIL_QUEUE_PREFIX, strlen(MAIL_QUEUE_PREFIX)) != 0)
            continue;
        struct stored *stored = &queue[count++];
        memcpy(stored->key, r->key, sizeof r->key);
        CHECK(sched_notice_decode(memcpy(stored->value, r->value, r->bytes), r->bytes, &stored->notice));
    }
    return err;
}

static bool relay(void)
{
    return has_relay;
}

static int status_of(const struct task_row *task)
{
    if (task->cause == EXIT_NODE_LOST)
        return -1;
    return (int)task->code + (task->cause == EXIT_KILLED ? 128 : 0);
}

static void begin(void)
{
    world_with_history();
    world_commit = s->host.commit;
    s->host.commit = commit;
    s->host.has_mail_relay = relay;
    s->host.task_status = status_of;
    world.classes = ANN;
    has_relay = true;
    count = seen = 0;
}

/* The types of the notices since the last call, with the index of an element. */
static const char *news(void)
{
    static char text[1024];
    text[0] = 0;
    for (size_t used = 0; seen < count; seen++, used = strlen(text)) {
        const struct mail_notice *n = &queue[seen].notice;
        snprintf(text + used, sizeof text - used, n->scope == MAIL_OF_ELEMENT ? "%s%s:%u" : "%s%s", used ? " " : "",
                 sched_mail_types_text(n->type, (char[MAIL_TYPES_BYTES]){0}), n->index);
    }
    return text;
}

static const struct mail_notice *last(void)
{
    return &queue[count - 1].notice;
}

static void report(uint64_t id, uint32_t cause, uint32_t code)
{
    const struct sched_task *task = sched_find(s, id)->tasks;
    while (task->row.state != TASK_PLACED && task->row.state != TASK_RUNNING)
        task = task->next;
    tell(task, (struct task_news){.report = {.cause = cause, .code = code}});
    plan();
}

static void test_options(void)
{
    char text[MAIL_TYPES_BYTES];
    uint32_t types;
    CHECK(sched_mail_types_read("all,Time_Limit_80", &types));
    CHECK_STRING(sched_mail_types_text(types, text), "INVALID_DEPEND,BEGIN,END,FAIL,REQUEUE,STAGE_OUT,TIME_LIMIT_80");
    CHECK(strlen(sched_mail_types_text(UINT32_MAX, text)) < sizeof text - 1);
    CHECK(sched_mail_types_read("end,none", &types) && !types);
    static const char *const bad_types[] = {"", "end,", "ende", "end fail", "INVALID_DEPENDENCY"};
    for (size_t i = 0; i < sizeof bad_types / sizeof *bad_types; i++)
        CHECK(!sched_mail_types_read(bad_types[i], &types));
    CHECK(sched_mail_users_are_valid("ann") && sched_mail_users_are_valid("o'neil+x@a-b.example.org,b.c@d"));
    static const char *const bad_users[] = {
        "",     "a,",    "@b",   "a@",     "a@b@c", "a b@c", "a@b\r\nBcc: c@d", "a@b>",   "<a@b>", "a..b@c",
        "a.@b", "-oQ@b", "|x@b", "/tmp/x", "a%b@c", "a!b@c", "=?x?=@b",         "\xe4@b", "$USER", "a,b,c,d,e,f,g,h,i"};
    for (size_t i = 0; i < sizeof bad_users / sizeof *bad_users; i++)
        CHECK(!sched_mail_users_are_valid(bad_users[i]));
}

static void test_a_job_gets_the_types_that_it_has_asked_for(void)
{
    static const struct {
        const char *options, *expected;
        uint32_t status;
    } cases[] = {{"mail-type=all", "BEGIN END", 0},
                 {"mail-type=all", "BEGIN FAIL", 3},
                 {"mail-type=end", "END", 3},
                 {"mail-type=fail", "", 0},
                 {"mail-user=ann", "", 3}};
    begin();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        exit_all(submit(cases[i].options), cases[i].status);
        CHECK_STRING(news(), cases[i].expected);
    }
    CHECK(last()->outcome.state == OUTCOME_FAILED && last()->outcome.status == 3 && !last()->recipient[0]);
    exit_all(submit("mail-type=end;mail-user=a,b@c;title=my job"), 0);
    CHECK_STRING(news(), "END END");
    CHECK(strcmp(last()->recipient, "b@c") == 0 && strcmp(last()->name, "my job") == 0);
    has_relay = false;
    exit_all(submit("mail-type=all"), 0);
    CHECK_STRING(news(), "");
}

static void test_cancelling_requeueing_and_dependencies(void)
{
    begin();
    const uint64_t id = submit("mail-type=all;rerun-lost=yes"), dependent = submit("mail-type=all;after=1");
    sched_requeue(s, sched_find(s, id), UINT32_MAX, UINT32_MAX, world.refusal);
    obey_stops();
    CHECK_STRING(news(), "BEGIN REQUEUE BEGIN");
    report(id, TASK_NOT_STARTED, E_FULL);
    pass_time(1000);
    CHECK_STRING(news(), "");
    world.fences[sched_find(s, id)->tasks->row.node] += 10;
    plan();
    pass_time(1000);
    CHECK_STRING(news(), "REQUEUE BEGIN");
    sched_stop(s, sched_find(s, id));
    obey_stops();
    CHECK_STRING(news(), "END INVALID_DEPEND END");
    CHECK(last()->job == dependent && last()->outcome.state == OUTCOME_CANCELLED);
}

static void test_each_part_of_the_time_limit_is_told_once(void)
{
    begin();
    const uint64_t id = submit("timeout=100s;mail-type=fail,time_limit,time_limit_50,time_limit_80,time_limit_90");
    report(id, EXIT_RUNNING, 0);
    pass_time(49000);
    CHECK_STRING(news(), "");
    pass_time(1000);
    CHECK_STRING(news(), "TIME_LIMIT_50");
    failover();
    report(id, EXIT_RUNNING, 0);
    pass_time(80000);
    CHECK_STRING(news(), "TIME_LIMIT_80");
    report(id, TASK_TIMED_OUT, 0);
    CHECK_STRING(news(), "TIME_LIMIT_90 TIME_LIMIT FAIL");
    CHECK_EQUAL(last()->outcome.state, OUTCOME_TIMEOUT);
}

static void test_an_array_causes_each_type_once(void)
{
    begin();
    const uint64_t id = submit("indices=1-200;cpu=1;mail-type=all");
    for (int i = 0; i < 2; i++) {
        sched_requeue(s, sched_find(s, id), UINT32_MAX, UINT32_MAX, world.refusal);
        obey_stops();
        failover();
    }
    CHECK_STRING(news(), "BEGIN REQUEUE");
    exit_all(id, 9);
    exit_all(id, 2);
    do { /* the rows of the first failures leave the tables */
        archive();
        failover();
    } while (exit_all(id, 5));
    CHECK_STRING(news(), "FAIL");
    CHECK(last()->scope == MAIL_OF_ARRAY && last()->failed == 200 && last()->has_requeued);
    CHECK(last()->lowest_status == 2 && last()->outcome.status == 9);
}

static void test_array_tasks_tells_of_each_element(void)
{
    begin();
    const uint64_t id = submit("indices=4,7,9;max-running=1;mail-type=all,array_tasks");
    exit_all(id, 0);
    exit_all(id, 1);
    exit_all(id, 0);
    CHECK_STRING(news(), "BEGIN:4 END:4 BEGIN:7 FAIL:7 BEGIN:9 END:9");
    CHECK_EQUAL(last()->element_id, id + 3);
    sched_stop(s, sched_find(s, submit("indices=1-1000;hold=yes;mail-type=end,array_tasks")));
    plan();
    CHECK_STRING(news(), "END");
}

static void test_ranks_that_run_together_are_one_job(void)
{
    begin();
    const uint64_t id = submit("nodes=3;mail-type=all,array_tasks");
    sched_requeue(s, sched_find(s, id), UINT32_MAX, UINT32_MAX, world.refusal);
    obey_stops();
    report(id, EXIT_EXITED, 4);
    obey_stops();
    CHECK_STRING(news(), "BEGIN REQUEUE BEGIN FAIL");
    CHECK(last()->scope == MAIL_OF_JOB && last()->outcome.status == 4 && !last()->outcome.signal);
}

static void test_no_mail_is_lost_whichever_commit_fails(void)
{
    for (uint32_t fault = 0; !fault || world.commits >= world.fail_at; fault++) {
        uint32_t types[20] = {0};
        begin();
        const uint64_t id = submit("indices=0-19;hold=yes;mail-type=all,array_tasks;mail-user=a,b,c,d,e,f,g,h");
        sched_hold(s, sched_find(s, id), false, false, world.refusal);
        CHECK(!sched_commit(s));
        world.fail_at = world.commits + 1 + fault / 2;
        world.applied = fault % 2;
        for (plan(); !sched_find(s, id)->finished;)
            exit_all(id, 0);
        CHECK(fault > 20 || world.commits >= world.fail_at);
        for (uint32_t i = 0; i < count; i++)
            types[queue[i].notice.index] |=
                1u << (queue[i].notice.recipient[0] - 'a' + 8 * (queue[i].notice.type == MAIL_END));
        for (uint32_t i = 0; i < 20; i++)
            CHECK_EQUAL(types[i], 0xffff);
        for (uint32_t i = 1; i < count; i++)
            CHECK(strcmp(queue[i - 1].key, queue[i].key) < 0);
    }
}

static void flood(void)
{
    const uint64_t id = submit("indices=1-150;mail-type=begin,end,array_tasks;mail-user=a,b,c,d,e,f,g,h");
    while (exit_all(id, 0)) {
    }
    CHECK_EQUAL(job(id).state, JOB_SUCCEEDED);
}

static void test_one_account_cannot_fill_the_queue(void)
{
    begin();
    flood();
    const uint32_t share = count - 1;
    CHECK(share == 1680 && last()->type == MAIL_OVERFLOW);
    failover();
    flood();
    CHECK_EQUAL(count, share + 1);
    seen = count;
    world.classes = BOB;
    exit_all(submit("mail-type=end"), 0);
    CHECK_STRING(news(), "END");

    world.classes = ANN;
    sched_forget_notices(s); /* the sender has deleted all but one */
    CHECK(sched_count_notice(s, queue[0].key));
    flood();
    CHECK(count == seen + share && last()->type == MAIL_OVERFLOW);
}

static void test_a_job_ends_although_the_tables_are_full(void)
{
    begin();
    const uint64_t id = submit("mail-type=end");
    const uint32_t keys = world.keys;
    s->full_until_ms = s->now_ms + 1;
    exit_all(id, 0);
    CHECK(job(id).state == JOB_SUCCEEDED && !count && world.keys <= keys + 1); /* the history's ages */
    s->full_until_ms = 0;
}

int main(void)
{
    RUN(test_options);
    RUN(test_a_job_gets_the_types_that_it_has_asked_for);
    RUN(test_cancelling_requeueing_and_dependencies);
    RUN(test_each_part_of_the_time_limit_is_told_once);
    RUN(test_an_array_causes_each_type_once);
    RUN(test_array_tasks_tells_of_each_element);
    RUN(test_ranks_that_run_together_are_one_job);
    RUN(test_no_mail_is_lost_whichever_commit_fails);
    RUN(test_one_account_cannot_fill_the_queue);
    RUN(test_a_job_ends_although_the_tables_are_full);
    return 0;
}
