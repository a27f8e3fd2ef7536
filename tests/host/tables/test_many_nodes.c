/* Node numbers above NODES_MAX, which need level 8. */
#include "fixture.h"

static struct replica r, copy;

static err_t join_wanting(uint64_t id, uint64_t wanted, const char *name)
{
    return replica_apply(&r, (struct tables_op){.kind = TABLES_NODE_JOIN,
                                                .node_join = {.node_id = {id},
                                                              .log_id = {id},
                                                              .boot_id = {1},
                                                              .wanted = wanted,
                                                              .level = TABLES_LEVEL_NOW,
                                                              .name = text(name)}});
}

static void join_as(uint32_t number)
{
    CHECK_EQUAL(join_wanting(5000 + number, number, ""), E_OK);
    CHECK_EQUAL(r.result.value, number);
}

static err_t key_step(uint32_t node, uint64_t action, uint64_t from)
{
    return replica_from(&r, node, (struct tables_op){.kind = TABLES_CLUSTER_KEY, .cluster_key = {action, 9, from, 0}});
}

static void check_snapshot(void)
{
    static uint8_t bytes[512 << 10];
    struct tables_saver saver;
    struct tables_loader loader;
    tables_save_begin(r.t, &saver);
    const size_t count = tables_save(r.t, &saver, bytes, sizeof(bytes));
    CHECK(count == saver.total && count <= tables_snapshot_most(r.t));
    replica_open(&copy);
    tables_load_begin(copy.t, &loader);
    CHECK_EQUAL(tables_load(copy.t, &loader, bytes, count), E_OK);
    CHECK_EQUAL(tables_load_end(copy.t, &loader), E_OK);
    CHECK(!memcmp(tables_cluster_key(copy.t), tables_cluster_key(r.t), sizeof(struct tables_cluster_key)));
    CHECK(!memcmp(tables_node_sets(copy.t), tables_node_sets(r.t), sizeof(struct tables_node_sets)));
    replica_close(&copy);
}

static void test_all_numbers(void)
{
    for (uint32_t number = 1; number <= CLUSTER_NODES_MAX; number++) {
        CHECK_EQUAL(join_wanting(5000 + number, 0, "twin"), E_OK);
        CHECK_EQUAL(r.result.value, number);
    }
    CHECK_EQUAL(join_wanting(1, 0, "late"), E_FULL);
    CHECK(!strcmp(tables_node(r.t, 100)->name, "node100") && !strcmp(tables_node(r.t, 1000)->name, "node1000"));
    for (uint32_t number = 1; number <= CLUSTER_NODES_MAX; number++)
        CHECK_EQUAL(tables_node_by_id(r.t, (uint64_t[2]){5000 + number})->number, number);
    CHECK_EQUAL(put(&r, 1000, "key", "value"), E_OK);
    check_snapshot();
}

/* So the log of an earlier release replays to the same tables. */
static void test_below_level_8(void)
{
    tables_begin_at_level(r.t, LEVEL_MANY_NODES - 1);
    CHECK(join_wanting(1, 65, "") == E_OK && r.result.value == 1);
    for (uint32_t number = 2; number <= NODES_MAX; number++)
        join_as(number);
    CHECK_EQUAL(join_wanting(2, 65, ""), E_FULL);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW_WIDE, .renew = {.now_ns = 7}}),
                E_BAD_MESSAGE);
    CHECK_EQUAL(tables_time_ns(r.t), 0);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_LEVEL, .level = {LEVEL_MANY_NODES}}), E_OK);
    CHECK(join_wanting(2, 0, "") == E_OK && r.result.value == 65);
}

static void test_a_mask_renews_no_higher_node(void)
{
    struct tables_op wide = {.kind = TABLES_RENEW_WIDE, .renew = {.now_ns = 20, .renewed = {{0}}}};
    join_as(1);
    join_as(65);
    join_as(1000);
    CHECK_EQUAL(
        replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = 10, .nodes = UINT64_MAX}}),
        E_OK);
    node_set_add(&wide.renew.renewed, 1000);
    CHECK_EQUAL(replica_apply(&r, wide), E_OK);
    CHECK_EQUAL(tables_node(r.t, 1)->renewed_ns, 10);
    CHECK_EQUAL(tables_node(r.t, 65)->renewed_ns, 0);
    CHECK_EQUAL(tables_node(r.t, 1000)->renewed_ns, 20);
}

static void test_key_waits_for_high_nodes(void)
{
    struct tables_op drop = {.kind = TABLES_KEY_DROP_WIDE, .key_drop = {.id = 9}};
    join_as(1);
    join_as(65);
    join_as(256);
    CHECK_EQUAL(key_step(1, TABLES_KEY_BEGIN, 8), E_OK);
    CHECK_EQUAL(key_step(1, TABLES_KEY_READY, 0), E_OK);
    CHECK_EQUAL(key_step(256, TABLES_KEY_READY, 0), E_OK);
    check_snapshot();
    CHECK_EQUAL(key_step(1, TABLES_KEY_DROP, 0), E_BUSY);
    node_set_add(&drop.key_drop.counted, 65);
    CHECK_EQUAL(replica_from(&r, 1, drop), E_BUSY);
    drop.key_drop.counted = tables_cluster_key(r.t)->ready;
    CHECK_EQUAL(replica_from(&r, 1, drop), E_OK);
    CHECK_EQUAL(tables_cluster_key(r.t)->id, 9);
    CHECK_EQUAL(replica_from(&r, 1, drop), E_CONFLICT);
}

static void test_a_node_ends_alone(void)
{
    struct tables_lock_view view;
    join_as(1);
    join_as(257);
    CHECK_EQUAL(lock(&r, 1, 7, "low", TABLES_EXCLUSIVE), E_OK);
    CHECK_EQUAL(lock(&r, 257, 7, "high", TABLES_EXCLUSIVE), E_OK);
    CHECK_EQUAL(replica_from(&r, 257, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {7}}), E_OK);
    CHECK(tables_lock(r.t, text("low"), &view) && view.holders == 1);
    CHECK(!tables_lock(r.t, text("high"), &view) || view.holders == 0);
}

/* Programs of earlier releases see no node above 64, so a low number is worth waiting for. */
static void test_removed_number_comes_first(void)
{
    for (uint32_t number = 1; number <= NODES_MAX; number++)
        join_as(number);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_NODE_WISH, .node_wish = {7, TABLES_WISH_REMOVED}}),
                E_OK);
    CHECK_EQUAL(join_wanting(1, 0, "new"), E_BUSY);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = 3 * TABLES_LEASE_NS}}),
                E_OK);
    CHECK(join_wanting(1, 0, "new") == E_OK && r.result.value == 7);
    CHECK(!tables_node_by_id(r.t, (uint64_t[2]){5007}) && tables_node_by_raft(r.t, 1)->number == 7);
}

#define RUN_ON_NEW_TABLES(test)                                                                                        \
    do {                                                                                                               \
        replica_open(&r);                                                                                              \
        RUN(test);                                                                                                     \
        replica_close(&r);                                                                                             \
    } while (0)

int main(void)
{
    RUN_ON_NEW_TABLES(test_all_numbers);
    RUN_ON_NEW_TABLES(test_below_level_8);
    RUN_ON_NEW_TABLES(test_a_mask_renews_no_higher_node);
    RUN_ON_NEW_TABLES(test_key_waits_for_high_nodes);
    RUN_ON_NEW_TABLES(test_a_node_ends_alone);
    RUN_ON_NEW_TABLES(test_removed_number_comes_first);
    return 0;
}
