/* Level 3: limits that follow the room, large values, settings, and snapshots taken during writes. */
#include "fixture.h"

#define MIB (1ull << 20)

static struct replica r, copy;
static uint8_t large[TABLES_LARGE_VALUE_MAX], saved[4 * MIB], captured[4 * MIB];

static void begin(uint64_t room)
{
    replica_open(&r);
    join(&r, 100, 1);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_ROOM, .room = {room}}), E_OK);
}

static const char *name(uint32_t i)
{
    static char buffer[16];
    snprintf(buffer, sizeof(buffer), "n%u", i);
    return buffer;
}

static err_t put_large(const char *key, uint32_t bytes)
{
    return replica_from(
        &r, 1,
        (struct tables_op){
            .kind = TABLES_KEY_PUT_LARGE,
            .key_put = {.if_revision = TABLES_ANY_REVISION, .name = text(key), .value = {large, bytes}}});
}

static size_t save(void)
{
    static struct tables_saver saver;
    tables_save_begin(r.t, &saver);
    CHECK(saver.total < sizeof(saved) && saver.total <= tables_snapshot_most(r.t));
    return tables_save(r.t, &saver, saved, sizeof(saved));
}

static void load_copy(void)
{
    static struct tables_loader loader;
    replica_open(&copy);
    tables_load_begin(copy.t, &loader);
    CHECK_EQUAL(tables_load(copy.t, &loader, saved, save()), E_OK);
    CHECK_EQUAL(tables_load_end(copy.t, &loader), E_OK);
    CHECK_EQUAL(tables_hash(copy.t), tables_hash(r.t));
}

static void test_limits_follow_the_room(void)
{
    begin(16 * MIB);
    for (uint32_t i = 0; i < 2 * TABLES_KEYS_MAX; i++)
        CHECK_EQUAL(put(&r, 1, name(i), "v"), E_OK);
    for (uint32_t i = 0; i < TABLES_SHARED(8192); i++)
        CHECK_EQUAL(lock(&r, 1, i / 100, name(i), TABLES_EXCLUSIVE), E_OK);
    CHECK_EQUAL(lock(&r, 1, 999, "one more", TABLES_EXCLUSIVE), E_FULL);
    load_copy();
    replica_close(&copy);
    replica_close(&r);
}

static void test_full_keys_leave_a_reserve(void)
{
    for (uint32_t bytes = 1; bytes <= 10000; bytes *= 10000) { /* full by count, then by size */
        begin(MIB);
        for (uint32_t i = 0; put_large(name(i), bytes) == E_OK; i++)
            ;
        CHECK_EQUAL(r.result.err, E_FULL);
        CHECK_EQUAL(lock(&r, 1, 7, "lock", TABLES_EXCLUSIVE), E_OK);
        CHECK_EQUAL(put(&r, 1, ".shoal/jobs/1", "spec"), E_OK);
        CHECK(tables_can_store(r.t, MIB));
        replica_close(&r);
    }
}

static void check_large(const struct tables *t, uint32_t bytes)
{
    struct tables_key_view key;
    struct tables_text part;
    CHECK(tables_key(t, text("k"), &key));
    CHECK_EQUAL(key.value_bytes + key.tail_bytes, bytes);
    CHECK(!memcmp(key.value, large, key.value_bytes));
    uint32_t at = key.value_bytes;
    for (uint32_t i = 0; tables_key_segment(t, &key, i, &part); i++, at += part.bytes)
        CHECK(!memcmp(part.at, large + at, part.bytes));
    CHECK_EQUAL(at, bytes);
}

static void test_large_values(void)
{
    static const uint32_t sizes[] = {65536, 3801, 3800, 7896, 7897, 0};
    begin(0);
    CHECK_EQUAL(put(&r, 1, "k", ""), E_OK);
    uint64_t empty = tables_snapshot_most(r.t);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        CHECK_EQUAL(put_large("k", sizes[i]), E_OK);
        load_copy();
        check_large(copy.t, sizes[i]);
        replica_close(&copy);
    }
    CHECK_EQUAL(tables_snapshot_most(r.t), empty);
    replica_close(&r);
}

static void test_counters_only_rise(void)
{
    const uint64_t floor = 5ULL << 56 | 12345;
    begin(0);
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_COUNTERS, .counters = {floor, 9, 9}}), E_OK);
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_COUNTERS, .counters = {1, 1, 1}}), E_OK);
    CHECK_EQUAL(lock(&r, 1, 7, "lock", TABLES_EXCLUSIVE), E_OK);
    CHECK(r.result.value > floor);
    load_copy();
    CHECK(tables_next_fence(copy.t) > r.result.value);
    replica_close(&copy);
    replica_close(&r);
}

static void test_a_shorter_lease_waits_for_the_longer(void)
{
    begin(0);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_LEASE, .lease = {TABLES_LEASE_MIN_NS}}), E_OK);
    CHECK_EQUAL(tables_lease_end(r.t, tables_node(r.t, 1)), TABLES_LEASE_NS);
    replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = TABLES_LEASE_NS, .nodes = 1}});
    CHECK_EQUAL(tables_lease_end(r.t, tables_node(r.t, 1)), TABLES_LEASE_NS + TABLES_LEASE_MIN_NS);
    replica_close(&r);
}

static void change_something(struct random *random)
{
    const char *key = name(random_below(random, 100));
    uint32_t process = random_below(random, 20), choice = random_below(random, 10);
    if (choice < 4)
        put_large(key, random_below(random, choice ? 100 : 12000));
    else if (choice < 8)
        lock(&r, 1, process, key, TABLES_EXCLUSIVE);
    else if (choice < 9)
        replica_from(&r, 1,
                     (struct tables_op){.kind = TABLES_KEY_DELETE, .key_delete = {TABLES_ANY_REVISION, text(key)}});
    else
        replica_from(&r, 1, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {process}});
}

static void test_a_capture_ignores_later_entries(void)
{
    struct random random = {1};
    begin(0);
    for (int round = 0; round < 40; round++) {
        size_t expected = save(), used = 0, bytes;
        err_t err = E_AGAIN;
        for (tables_capture_begin(r.t); err == E_AGAIN; used += bytes) {
            change_something(&random);
            err = tables_capture(r.t, captured + used, TABLES_RECORD_MAX, &bytes);
        }
        CHECK_EQUAL(err, E_OK);
        CHECK_EQUAL(used, expected);
        CHECK(!memcmp(saved, captured, used));
    }
    replica_close(&r);
}

int main(void)
{
    random_fill(&(struct random){2}, large, sizeof(large));
    RUN(test_limits_follow_the_room);
    RUN(test_full_keys_leave_a_reserve);
    RUN(test_large_values);
    RUN(test_counters_only_rise);
    RUN(test_a_shorter_lease_waits_for_the_longer);
    RUN(test_a_capture_ignores_later_entries);
    return 0;
}
