/* The tables never outgrow the room that voters have for a snapshot, and there is always a way back. */
#include "fixture.h"

#define ROOM 200000u

static char value[1001];

static uint64_t snapshot_bytes(const struct replica *r)
{
    static struct tables_saver saver;
    tables_save_begin(r->t, &saver);
    CHECK(saver.total <= tables_snapshot_most(r->t));
    return saver.total;
}

static void set_room(struct replica *r, uint64_t bytes)
{
    CHECK_EQUAL(replica_apply(r, (struct tables_op){.kind = TABLES_ROOM, .room = {bytes}}), E_OK);
    CHECK_EQUAL(tables_room(r->t), bytes);
}

/* How many keys found room. */
static uint32_t fill(struct replica *r)
{
    char key[16];
    uint32_t count = 0;
    do {
        snprintf(key, sizeof(key), "key%05u", count++);
    } while (put(r, 1, key, value) == E_OK);
    CHECK_EQUAL(r->result.err, E_FULL);
    return count - 1;
}

static void begin(struct replica *r)
{
    memset(value, 'v', sizeof(value) - 1);
    replica_open(r);
    join(r, 100, 1);
}

static err_t remove_key(struct replica *r, const char *key)
{
    return replica_from(r, 1,
                        (struct tables_op){.kind = TABLES_KEY_DELETE,
                                           .key_delete = {.if_revision = TABLES_ANY_REVISION, .name = text(key)}});
}

static err_t submit(struct replica *r)
{
    return replica_from(
        r, 1, (struct tables_op){.kind = TABLES_JOB_SUBMIT, .job_submit = {.count = 64, .command = text("run")}});
}

static err_t transact_put(struct replica *r, const char *key, const char *what)
{
    struct steps s = {.used = 0};
    steps_add(&s, (struct txn_step){.section = TXN_THEN, .kind = TXN_PUT}, key, what);
    return transact(r, 1, &s);
}

static void test_nothing_grows_beyond_it(void)
{
    struct replica r;
    memset(value, 'v', sizeof(value) - 1);
    replica_open(&r);
    tables_begin_at_level(r.t, 2); /* which has no reserve */
    join(&r, 100, 1);
    replica_from(&r, 1, (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {7}});
    uint64_t session = r.result.value;
    set_room(&r, ROOM);
    uint32_t count = fill(&r);
    CHECK(count > 140 && snapshot_bytes(&r) > ROOM / 8 * 6 && snapshot_bytes(&r) < ROOM / 8 * 7 + 2000);
    struct tables_op append = {.kind = TABLES_KEY_APPEND,
                               .key_append = {session, 1, 7, .name = text("key00000"), .data = text("more")}};
    CHECK_EQUAL(replica_from(&r, 1, append), E_FULL);
    CHECK_EQUAL(transact_put(&r, "another", "x"), E_FULL);
    CHECK_EQUAL(lock(&r, 1, 7, "lock", TABLES_EXCLUSIVE), E_FULL);
    CHECK_EQUAL(submit(&r), E_FULL);
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {7}}), E_FULL);
    CHECK_EQUAL(
        replica_from(&r, 1, (struct tables_op){.kind = TABLES_NAME_PUT, .name_put = {7, 1, .name = text("name")}}),
        E_FULL);
    CHECK_EQUAL(put(&r, 1, "key00001", value), E_OK); /* no more than was there */
    CHECK_EQUAL(transact_put(&r, "key00001", "less"), E_OK);
    CHECK_EQUAL(remove_key(&r, "key00002"), E_OK);
    CHECK_EQUAL(put(&r, 1, "another", "x"), E_OK);
    set_room(&r, 0);
    CHECK_EQUAL(fill(&r), TABLES_KEYS_MAX - 1); /* "another" is there, too */
    replica_close(&r);
}

static void test_rows_of_all_nodes(void)
{
    struct replica r;
    begin(&r);
    for (uint64_t id = 101; id < 100 + NODES_MAX; id++)
        join(&r, id, 1);
    CHECK(tables_node(r.t, NODES_MAX) && snapshot_bytes(&r) > NODES_MAX * sizeof(struct tables_node) / 2);
    replica_close(&r);
}

/* Ended jobs are only there to be looked at. */
static void test_ended_jobs_make_room(void)
{
    struct replica r;
    begin(&r);
    set_room(&r, ROOM);
    while (submit(&r) == E_OK)
        ;
    CHECK_EQUAL(r.result.err, E_FULL);
    uint64_t most = tables_snapshot_most(r.t);
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {2}}), E_OK);
    CHECK_EQUAL(submit(&r), E_OK);
    CHECK(!tables_job(r.t, 2) && tables_job(r.t, 1));
    CHECK_EQUAL(tables_snapshot_most(r.t), most);
    replica_close(&r);
}

/* If all of them were not enough, they stay. */
static void test_ended_jobs_are_not_lost_in_vain(void)
{
    struct replica r;
    begin(&r);
    set_room(&r, ROOM);
    CHECK_EQUAL(submit(&r), E_OK);
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {1}}), E_OK);
    fill(&r);
    set_room(&r, ROOM / 2);
    CHECK_EQUAL(submit(&r), E_FULL);
    CHECK(tables_job(r.t, 1) != NULL);
    replica_close(&r);
}

int main(void)
{
    RUN(test_nothing_grows_beyond_it);
    RUN(test_rows_of_all_nodes);
    RUN(test_ended_jobs_make_room);
    RUN(test_ended_jobs_are_not_lost_in_vain);
    return 0;
}
