/* What a session, a process or a node held is released in slices, and locks keep their guarantees meanwhile. */
#include "fixture.h"

#define ROWS 1000u /* of one kind */

static struct replica r, copy;
static uint8_t saved[4 << 20];

static const char *name(uint32_t i)
{
    static char buffer[16];
    snprintf(buffer, sizeof(buffer), "n%u", i);
    return buffer;
}

static uint32_t rows(void)
{
    struct tables_counts counts;
    tables_counts(r.t, &counts);
    return counts.keys + counts.sessions + counts.names + counts.requests;
}

static void begin(uint32_t level)
{
    replica_open(&r);
    tables_begin_at_level(r.t, level);
    join(&r, 100, 1);
    join(&r, 200, 1);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_ROOM, .room = {256 << 20}}), E_OK);
}

static uint64_t add_keys(uint64_t process)
{
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {process}}), E_OK);
    struct tables_op op = {.kind = TABLES_KEY_PUT,
                           .key_put = {TABLES_ANY_REVISION, text("k"), text("v"), process, r.result.value, 1}};
    for (uint32_t i = 0; i < ROWS; i++)
        CHECK_EQUAL(replica_from(&r, 1, op), E_OK);
    return op.key_put.session;
}

/* Process 7 of node 1 has rows of every kind. Node 2 waits for its first and its last lock. */
static void fill(void)
{
    add_keys(7);
    for (uint32_t i = 0; i < ROWS; i++) {
        struct tables_op op = {.kind = TABLES_NAME_PUT, .name_put = {7, i, text(name(i))}};
        CHECK_EQUAL(replica_from(&r, 1, op), E_OK);
        CHECK_EQUAL(lock(&r, 1, 7, name(i), TABLES_EXCLUSIVE), E_OK);
    }
    CHECK_EQUAL(lock(&r, 1, 7, name(0), TABLES_EXCLUSIVE), E_OK);
    CHECK_EQUAL(lock(&r, 2, 9, name(0), TABLES_EXCLUSIVE), E_OK);
    CHECK_EQUAL(lock(&r, 2, 9, name(ROWS - 1), TABLES_EXCLUSIVE), E_OK);
}

static void load_copy(void)
{
    static struct tables_saver saver;
    static struct tables_loader loader;
    tables_save_begin(r.t, &saver);
    replica_open(&copy);
    tables_load_begin(copy.t, &loader);
    CHECK_EQUAL(tables_load(copy.t, &loader, saved, tables_save(r.t, &saver, saved, sizeof(saved))), E_OK);
    CHECK_EQUAL(tables_load_end(copy.t, &loader), E_OK);
    memcpy(copy.sequence, r.sequence, sizeof(r.sequence));
}

/* Also on a replica that comes from a snapshot of this moment. */
static void apply_slice(uint32_t node, struct tables_op op)
{
    struct tables_counts counts;
    const uint32_t before = rows();
    load_copy();
    CHECK_EQUAL(node ? replica_from(&r, node, op) : replica_apply(&r, op), E_OK);
    CHECK_EQUAL(node ? replica_from(&copy, node, op) : replica_apply(&copy, op), E_OK);
    CHECK_EQUAL(tables_hash(copy.t), tables_hash(r.t));
    replica_close(&copy);
    CHECK_EQUAL(before - rows(), r.result.released);
    CHECK(r.result.released > 0 && r.result.released <= TABLES_SLICE_ROWS);
    tables_counts(r.t, &counts);
    for (uint32_t i = 0; i < r.event_count; i++)
        CHECK(r.events[i].kind != TABLES_EVENT_GRANTED || (r.events[i].node == 2 && !counts.keys && !counts.names));
}

static uint32_t holder_of(uint32_t i)
{
    struct tables_lock_view view;
    CHECK(tables_lock(r.t, text(name(i)), &view));
    return view.node;
}

static void pass_time(uint64_t now_ns)
{
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = now_ns, .nodes = 2}}),
                E_OK);
}

static void test_a_process(void)
{
    const struct tables_op end = {.kind = TABLES_PROCESS_END, .node = 1, .process_end = {7}};
    begin(LEVEL_SLICED_RELEASE);
    fill();
    while (tables_release_unfinished(r.t, &end)) {
        CHECK_EQUAL(holder_of(ROWS - 1), 1);
        apply_slice(1, end);
    }
    CHECK(rows() == 2 && holder_of(0) == 2 && holder_of(ROWS - 1) == 2);
    replica_close(&r);
}

static void test_a_session(void)
{
    begin(LEVEL_SLICED_RELEASE);
    add_keys(7);
    const struct tables_op close = {.kind = TABLES_SESSION_CLOSE, .node = 1, .session_close = {add_keys(7), 7}};
    while (tables_release_unfinished(r.t, &close))
        apply_slice(1, close);
    CHECK_EQUAL(rows(), ROWS + 1);
    replica_close(&r);
}

static void release_node(void)
{
    const struct tables_op release = {.kind = TABLES_RELEASE, .release = {1}};
    CHECK_EQUAL(tables_release_due(r.t), 0);
    CHECK_EQUAL(replica_apply(&r, release), E_NOT_FOUND); /* it may still rely on its lease */
    pass_time(TABLES_LEASE_NS);
    while (tables_release_due(r.t))
        apply_slice(0, release);
    CHECK(rows() == 2 && holder_of(0) == 2 && holder_of(ROWS - 1) == 2);
}

static void test_a_new_boot_waits(void)
{
    const struct tables_op boot = {
        .kind = TABLES_NODE_JOIN,
        .node_join = {.node_id = {100}, .log_id = {101}, .boot_id = {2}, .level = TABLES_LEVEL_NOW}};
    begin(LEVEL_SLICED_RELEASE);
    fill();
    CHECK_EQUAL(replica_apply(&r, boot), E_BUSY);
    CHECK_EQUAL(r.result.released, TABLES_SLICE_ROWS);
    CHECK_EQUAL(replica_apply(&r, boot), E_BUSY);
    release_node();
    CHECK_EQUAL(replica_apply(&r, boot), E_OK);
    replica_close(&r);
}

static void test_a_removed_node(void)
{
    begin(LEVEL_SLICED_RELEASE);
    fill();
    apply_slice(0, (struct tables_op){.kind = TABLES_NODE_WISH, .node_wish = {1, TABLES_WISH_REMOVED}});
    release_node();
    replica_close(&r);
}

static void test_a_recovery_finishes_the_release(void)
{
    begin(LEVEL_SLICED_RELEASE);
    fill();
    apply_slice(0, (struct tables_op){.kind = TABLES_NODE_WISH, .node_wish = {1, TABLES_WISH_REMOVED}});
    CHECK_EQUAL(tables_recover(r.t, (uint64_t[]){9, 9}, 2, (uint64_t[]){200, 0}), E_OK);
    CHECK_EQUAL(rows(), 0);
    replica_close(&r);
}

static void test_earlier_levels_keep_the_order_of_changes(void)
{
    struct tables_op op = {.kind = TABLES_KEY_PUT, .key_put = {TABLES_ANY_REVISION, .process_id = 7}};
    struct tables_change change;
    begin(LEVEL_SLICED_RELEASE - 1);
    for (uint32_t i = 3; i-- > 0;) {
        replica_from(&r, 1, (struct tables_op){.kind = TABLES_SESSION_OPEN, .session_open = {7}});
        op.key_put.session = r.result.value;
        op.key_put.name = text(name(i));
        CHECK_EQUAL(replica_from(&r, 1, op), E_OK);
    }
    replica_from(&r, 1, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {7}});
    struct tables_position at = {tables_applied_index(r.t), 0};
    for (uint32_t i = 0; i < 3; i++)
        CHECK(tables_change_next(r.t, TABLES_WATCH_KEYS, text(""), &at, &change) &&
              !memcmp(change.name.at, name(i), 2));
    replica_close(&r);
}

static void test_earlier_levels_release_at_once(void)
{
    begin(LEVEL_SLICED_RELEASE - 1);
    fill();
    CHECK_EQUAL(replica_from(&r, 1, (struct tables_op){.kind = TABLES_PROCESS_END, .process_end = {7}}), E_OK);
    CHECK_EQUAL(rows(), 2);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_RELEASE, .release = {1}}), E_BAD_MESSAGE);
    replica_close(&r);
}

int main(void)
{
    RUN(test_a_process);
    RUN(test_a_session);
    RUN(test_a_new_boot_waits);
    RUN(test_a_removed_node);
    RUN(test_a_recovery_finishes_the_release);
    RUN(test_earlier_levels_release_at_once);
    RUN(test_earlier_levels_keep_the_order_of_changes);
    return 0;
}
