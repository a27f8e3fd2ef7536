/* Names of nodes, and numbers that are given anew. */
#include "fixture.h"

#include <stdio.h>
#include <string.h>

#define SECOND_NS 1000000000ull

static struct replica r;

static err_t join_as(uint64_t id, const char *name)
{
    static uint64_t boot;
    return replica_apply(
        &r,
        (struct tables_op){
            .kind = TABLES_NODE_JOIN,
            .node_join = {
                .node_id = {id}, .log_id = {id}, .boot_id = {++boot}, .level = TABLES_LEVEL_NOW, .name = text(name)}});
}

static bool joins_and_is(uint64_t id, const char *asked, const char *name)
{
    return join_as(id, asked) == E_OK && strcmp(tables_node(r.t, (uint32_t)r.result.value)->name, name) == 0;
}

static err_t rename_to(uint32_t node, const char *name)
{
    return replica_from(&r, 1, (struct tables_op){.kind = TABLES_NODE_RENAME, .node_rename = {node, text(name)}});
}

static void remove_node(uint32_t node)
{
    CHECK_EQUAL(
        replica_apply(&r, (struct tables_op){.kind = TABLES_NODE_WISH, .node_wish = {node, TABLES_WISH_REMOVED}}),
        E_OK);
}

static void pass(uint64_t seconds)
{
    const uint64_t now_ns = tables_time_ns(r.t) + seconds * SECOND_NS;
    CHECK_EQUAL(
        replica_apply(&r, (struct tables_op){.kind = TABLES_RENEW, .renew = {.now_ns = now_ns, .nodes = UINT64_MAX}}),
        E_OK);
}

static void test_a_duplicate_name_is_refused(void)
{
    replica_open(&r);
    CHECK(joins_and_is(1, "web", "web") && joins_and_is(2, "web", "node2") && joins_and_is(3, "node4", "node4"));
    CHECK(joins_and_is(4, "web", "node4aa") && joins_and_is(3, "web", "node4"));
    CHECK(strcmp(tables_node(r.t, 2)->asked_name, "web") == 0 && !tables_node(r.t, 2)->renamed);
    CHECK_EQUAL(rename_to(2, "web"), E_EXISTS);
    CHECK_EQUAL(rename_to(9, "db"), E_NOT_FOUND);
    CHECK_EQUAL(rename_to(2, ""), E_INVALID);
    CHECK_EQUAL(rename_to(1, "db"), E_OK);
    CHECK(joins_and_is(2, "web", "web") && !tables_node(r.t, 2)->asked_name[0]);
    replica_close(&r);
}

static void test_which_name_stays(void)
{
    replica_open(&r);
    CHECK(joins_and_is(1, "one", "one") && joins_and_is(2, "web", "web"));
    CHECK_EQUAL(rename_to(2, "db"), E_OK);
    CHECK_EQUAL(rename_to(2, "cache"), E_OK);
    CHECK(joins_and_is(2, "web", "cache"));
    CHECK(joins_and_is(2, "node-53480a", "cache") && joins_and_is(2, "node4", "cache"));
    CHECK(joins_and_is(2, "machine7", "cache") && joins_and_is(2, "web", "cache"));
    CHECK(joins_and_is(2, "mail", "mail") && joins_and_is(2, "node2", "node2"));
    replica_close(&r);
}

static void test_below_level_4_nothing_changes(void)
{
    replica_open(&r);
    tables_begin_at_level(r.t, 3);
    CHECK(joins_and_is(1, "web", "web") && joins_and_is(2, "web", "web") && joins_and_is(3, "db", "db"));
    CHECK_EQUAL(rename_to(2, "mail"), E_BAD_MESSAGE);
    remove_node(3);
    pass(60);
    CHECK(join_as(4, "db") == E_OK && r.result.value == 4);
    CHECK_EQUAL(replica_apply(&r, (struct tables_op){.kind = TABLES_LEVEL, .level = {4}}), E_OK);
    CHECK(joins_and_is(2, "web", "web"));
    replica_close(&r);
}

static void test_the_65th_machine(void)
{
    char name[16];
    replica_open(&r);
    tables_begin_at_level(r.t, LEVEL_MANY_NODES - 1);
    for (uint64_t id = 1; id <= NODES_MAX; id++) {
        snprintf(name, sizeof name, "m%u", (unsigned)id);
        CHECK(joins_and_is(id, name, name));
    }
    CHECK_EQUAL(join_as(65, "new"), E_FULL);
    CHECK_EQUAL(rename_to(40, "old"), E_OK);
    remove_node(40);
    remove_node(50);
    CHECK_EQUAL(join_as(65, "new"), E_BUSY);
    pass(9);
    CHECK_EQUAL(join_as(65, "new"), E_BUSY);
    pass(1);
    CHECK(join_as(66, "m50") == E_OK && r.result.value == 50);
    CHECK(joins_and_is(65, "new", "new") && r.result.value == 40);
    const struct tables_node *row = tables_node(r.t, 40);
    CHECK(row->node_id[0] == 65 && row->live && row->wish == TABLES_WISH_NONE && !row->asked_name[0] && !row->renamed);
    CHECK_EQUAL(join_as(40, "m40"), E_FULL);
    replica_close(&r);
}

static void test_names_are_in_snapshots(void)
{
    static struct replica copy;
    static struct tables_saver saver;
    static struct tables_loader loader;
    static uint8_t bytes[8192];
    replica_open(&r);
    replica_open(&copy);
    CHECK(joins_and_is(1, "web", "web") && joins_and_is(2, "web", "node2"));
    CHECK_EQUAL(rename_to(1, "db"), E_OK);
    tables_save_begin(r.t, &saver);
    const size_t count = tables_save(r.t, &saver, bytes, sizeof bytes);
    tables_load_begin(copy.t, &loader);
    CHECK_EQUAL(tables_load(copy.t, &loader, bytes, count), E_OK);
    CHECK_EQUAL(tables_load_end(copy.t, &loader), E_OK);
    CHECK(tables_hash(copy.t) == tables_hash(r.t) && tables_node(copy.t, 1)->renamed);
    replica_close(&copy);
    replica_close(&r);
}

static void test_namesakes_are_noted(void)
{
    replica_open(&r);
    CHECK(joins_and_is(11, "a", "a") && joins_and_is(12, "b", "b") && joins_and_is(13, "c", "c"));
    const struct node_set *namesakes = &tables_node_sets(r.t)->namesakes;
    CHECK(node_set_is_empty(namesakes));
    remove_node(3);
    CHECK_EQUAL(rename_to(2, "c"), E_OK); /* `nodes add 3` would now make two members of that name */
    CHECK(node_set_count(namesakes) == 2 && !node_set_has(namesakes, 1));
    replica_close(&r);
}

int main(void)
{
    RUN(test_namesakes_are_noted);
    RUN(test_a_duplicate_name_is_refused);
    RUN(test_which_name_stays);
    RUN(test_below_level_4_nothing_changes);
    RUN(test_the_65th_machine);
    RUN(test_names_are_in_snapshots);
    return 0;
}
