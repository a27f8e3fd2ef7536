/* One account exhausts each resource of the tables, while a colleague and an admin go on working. */
#include <abi/roles.h>

#include "fixture.h"

#define ALICE OWNER_ACCOUNT_FIRST
#define BOB   (OWNER_ACCOUNT_FIRST + 1)
#define MIB   (1ull << 20)

static struct replica r, copy;
static uint8_t value[TABLES_LARGE_VALUE_MAX], saved[8 * MIB];
static uint64_t serial; /* every operation has a process and a name of its own */

typedef struct tables_op maker(void);

static struct tables_text name(void)
{
    return (struct tables_text){&serial, sizeof(serial)};
}

static struct tables_op small_key(void)
{
    return (struct tables_op){.kind = TABLES_KEY_PUT, .key_put = {TABLES_ANY_REVISION, name(), .value = {value, 1}}};
}

static struct tables_op large_key(void)
{
    return (struct tables_op){.kind = TABLES_KEY_PUT_LARGE,
                              .key_put = {TABLES_ANY_REVISION, name(), .value = {value, 9000}}};
}

static struct tables_op transaction(void)
{
    static struct steps steps;
    char key[24];
    snprintf(key, sizeof(key), "k%lu", serial);
    steps.used = 0;
    steps_add(&steps, (struct txn_step){.section = TXN_THEN, .kind = TXN_PUT}, key, "v");
    return (struct tables_op){.kind = TABLES_TXN, .txn = {serial, {steps.bytes, steps.used}}};
}

static struct tables_op own_lock(void)
{
    return (struct tables_op){.kind = TABLES_LOCK, .lock = {TABLES_EXCLUSIVE, .process_id = serial, .name = name()}};
}

static struct tables_op waiter(void)
{
    return (struct tables_op){.kind = TABLES_LOCK, .lock = {TABLES_EXCLUSIVE, .process_id = serial, .name = text("l")}};
}

static struct tables_op delayed_lock(void)
{
    struct tables_op op = own_lock();
    op.lock.delay_ns = 1000;
    return op;
}

static struct tables_op session(void)
{
    return (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {serial}};
}

static struct tables_op registered_name(void)
{
    return (struct tables_op){.kind = TABLES_NAME_PUT, .name_put = {serial, serial, name()}};
}

static err_t take(struct replica *at, uint16_t user, maker *make)
{
    serial++;
    struct tables_op op = make();
    op.user = user;
    return replica_from(at, 1, op);
}

static uint32_t exhaust(struct replica *at, uint16_t user, maker *make)
{
    uint32_t count = 0;
    while (take(at, user, make) == E_OK)
        count++;
    CHECK_EQUAL(at->result.err, E_FULL);
    return count;
}

static void begin(uint64_t room)
{
    replica_open(&r);
    join(&r, 100, 1);
    serial = 0;
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_ROOM, .room = {room}}), E_OK);
}

/* A replica that comes from a snapshot refuses the same. */
static void check_copy(maker *make)
{
    static struct tables_saver saver;
    static struct tables_loader loader;
    tables_save_begin(r.t, &saver);
    CHECK(saver.total <= tables_snapshot_most(r.t));
    replica_open(&copy);
    tables_load_begin(copy.t, &loader);
    CHECK_EQUAL(tables_load(copy.t, &loader, saved, tables_save(r.t, &saver, saved, sizeof(saved))), E_OK);
    CHECK_EQUAL(tables_load_end(copy.t, &loader), E_OK);
    CHECK_EQUAL(tables_snapshot_most(copy.t), tables_snapshot_most(r.t));
    memcpy(copy.sequence, r.sequence, sizeof(r.sequence));
    CHECK_EQUAL(take(&copy, ALICE, make), E_FULL);
    CHECK_EQUAL(take(&copy, BOB, make), E_OK);
    replica_close(&copy);
}

static void release_all(uint64_t last)
{
    for (serial = 1; serial <= last; serial++) {
        replica_from(&r, 1, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {serial}});
        replica_from(&r, 1, (struct tables_op){.kind = TABLES_KEY_DELETE, .key_delete = {TABLES_ANY_REVISION, name()}});
    }
}

static void pass_delays(void)
{
    for (int i = 0; i < 2; i++)
        replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {tables_time_ns(r.t) + 1000, .nodes = 1}});
}

static void check_resource(maker *make, const char *resource, uint64_t room, uint32_t capacity)
{
    begin(room);
    const uint32_t alone = exhaust(&r, ALICE, make);
    CHECK(strcmp(r.result.refused_share, resource) == 0);
    CHECK(alone > capacity * 80 / 100 && alone < capacity * 83 / 100);
    check_copy(make);
    if (make != transaction) {
        release_all(serial);
        pass_delays();
        CHECK_EQUAL(exhaust(&r, ALICE, make), alone);
    }
    CHECK(exhaust(&r, BOB, make) > capacity / 12);
    CHECK(exhaust(&r, OWNER_USER_ROLE, make) > 0);
    CHECK(exhaust(&r, OWNER_ADMIN, make) >= capacity / 16);
    replica_close(&r);
}

static void test_keys(void)
{
    check_resource(small_key, "keys", 0, TABLES_SHARED(TABLES_KEYS_MAX));
    check_resource(transaction, "keys", 0, TABLES_SHARED(TABLES_KEYS_MAX));
}

static uint32_t alone_at(uint32_t level, uint16_t user, uint64_t room, maker *make)
{
    replica_open(&r);
    tables_begin_at_level(r.t, level);
    join(&r, 100, 1);
    serial = 0;
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_ROOM, .room = {room}}), E_OK);
    const uint32_t count = exhaust(&r, user, make);
    replica_close(&r);
    return count;
}

/* Entries named no user before LEVEL_SHARES. */
static void test_a_lone_account_gets_what_it_got_before_shares(void)
{
    static maker *const makers[] = {small_key, own_lock, waiter, large_key};
    for (size_t i = 0; i < sizeof makers / sizeof *makers; i++)
        CHECK(alone_at(TABLES_LEVEL_NOW, ALICE, 4 * MIB, makers[i]) >=
              alone_at(LEVEL_SHARES - 1, OWNER_ADMIN, 4 * MIB, makers[i]));
    CHECK(alone_at(LEVEL_SHARES, ALICE, 0, small_key) < TABLES_KEYS_MAX * 83 / 100);
}

static void test_space_is_left_for_others(void)
{
    begin(4 * MIB);
    exhaust(&r, ALICE, large_key);
    CHECK(strcmp(r.result.refused_share, "space in the cluster's tables") == 0);
    check_copy(large_key);
    CHECK(exhaust(&r, BOB, large_key) > 4 * MIB / 24 / 9070);
    CHECK(exhaust(&r, OWNER_USER_ROLE, large_key) > 0);
    CHECK(exhaust(&r, OWNER_ADMIN, large_key) > 0);
    replica_close(&r);
}

static struct tables_op sharer(void)
{
    struct tables_op op = waiter();
    op.lock.mode = serial == 1 ? TABLES_EXCLUSIVE : TABLES_SHARED;
    return op;
}

static void test_one_entry_grants_more_waiters_than_it_has_fences(void)
{
    struct tables_request_view request = {0};
    uint64_t fence = 0;
    begin(64 * MIB);
    CHECK(exhaust(&r, OWNER_ADMIN, sharer) > TABLES_REQUESTS_MAX + 1);
    replica_from(&r, 1, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {1}});
    for (; tables_request_next(r.t, request.ticket, &request); fence = request.fence)
        CHECK(request.fence > fence);
    CHECK(fence && tables_next_fence(r.t) > fence);
    replica_close(&r);
}

static void test_locks(void)
{
    check_resource(own_lock, "locks", 0, TABLES_SHARED(TABLES_LOCKS_MAX));
    check_resource(waiter, "waiting lock requests", 64 * MIB, TABLES_SHARED(TABLES_REQUESTS_MAX));
    check_resource(delayed_lock, "lock delays", 0, TABLES_SHARED(TABLES_DELAYS_MAX));
}

static void test_sessions_and_names(void)
{
    check_resource(session, "sessions", 0, TABLES_SHARED(TABLES_SESSIONS_MAX));
    check_resource(registered_name, "registered names", 0, TABLES_SHARED(TABLES_NAMES_MAX));
}

static void test_delays_of_dead_holders_count(void)
{
    begin(0);
    exhaust(&r, ALICE, delayed_lock);
    release_all(serial);
    CHECK_EQUAL(take(&r, ALICE, delayed_lock), E_FULL);
    check_copy(delayed_lock);
    replica_close(&r);
}

static void test_all_kinds_together_leave_space(void)
{
    begin(4 * MIB);
    exhaust(&r, ALICE, large_key);
    CHECK(exhaust(&r, ALICE, own_lock) > 0);
    exhaust(&r, ALICE, registered_name);
    CHECK_EQUAL(take(&r, BOB, large_key), E_OK);
    CHECK_EQUAL(take(&r, BOB, own_lock), E_OK);
    replica_close(&r);
}

static void test_earlier_levels_have_no_users(void)
{
    replica_open(&r);
    tables_begin_at_level(r.t, LEVEL_SHARES - 1);
    join(&r, 100, 1);
    CHECK_EQUAL(take(&r, ALICE, small_key), E_BAD_MESSAGE);
    CHECK_EQUAL(exhaust(&r, OWNER_ADMIN, session), TABLES_SESSIONS_MAX);
    CHECK_EQUAL(exhaust(&r, OWNER_ADMIN, registered_name), TABLES_NAMES_MAX);
    CHECK_EQUAL(exhaust(&r, OWNER_ADMIN, delayed_lock), TABLES_DELAYS_MAX);
    replica_close(&r);
}

int main(void)
{
    RUN(test_keys);
    RUN(test_a_lone_account_gets_what_it_got_before_shares);
    RUN(test_space_is_left_for_others);
    RUN(test_one_entry_grants_more_waiters_than_it_has_fences);
    RUN(test_locks);
    RUN(test_sessions_and_names);
    RUN(test_delays_of_dead_holders_count);
    RUN(test_all_kinds_together_leave_space);
    RUN(test_earlier_levels_have_no_users);
    return 0;
}
