/* The storage of an installed certificate, and the scope of the cluster's authority. */
#include "access.h"
#include "credentials/installed.h"
#include "credentials/names.h"
#include "world.h"

#include <base/levels.h>

static struct control control;
static char old_text[9000], new_text[12000];

static void begin(void)
{
    world_reset();
    control = (struct control){.cluster = shoal_cluster()};
    for (size_t i = 0; i < sizeof new_text - 1; i++) {
        old_text[i % (sizeof old_text - 1)] = (char)('a' + i % 23);
        new_text[i] = (char)('A' + i % 23);
    }
}

static bool is_installed(const char *expected)
{
    char *text;
    CHECK_EQUAL(installed_read(&text), E_OK);
    const bool same = strcmp(text, expected) == 0;
    free(text);
    return same;
}

static unsigned count_keys(void)
{
    unsigned count = 0;
    for (size_t i = 0; i < COUNT_OF(world->keys); i++)
        if (world->keys[i].revision != 0)
            count++;
    return count;
}

static void test_each_length_is_read_without_a_quorum(void)
{
    static const unsigned cases[][2] = {{3800, 1}, {3801, 3}, {65536, 19}, {7600, 3}, {7601, 4}, {1, 1}, {9000, 4}};
    static char text[INSTALLED_BYTES_MAX + 2];
    begin();
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        memset(text, 'a' + (int)i, cases[i][0]);
        text[cases[i][0]] = 0;
        CHECK_EQUAL(installed_store(&control, text), E_OK);
        CHECK_EQUAL(count_keys(), cases[i][1]);
        world->no_quorum = true;
        CHECK(is_installed(text));
        world->no_quorum = false;
    }
    memset(text, 'z', INSTALLED_BYTES_MAX + 1);
    CHECK_EQUAL(installed_store(&control, text), E_INVALID);
    CHECK(strstr(control.error, "the limit is 65536"));
    CHECK_EQUAL(installed_remove(&control), E_OK);
    CHECK_EQUAL(count_keys(), 0);
    CHECK_EQUAL(installed_read(&(char *){NULL}), E_NOT_FOUND);
}

static void test_parts_need_their_level(void)
{
    begin();
    world->level = LEVEL_PREVIOUS_RELEASE - 1;
    CHECK_EQUAL(installed_store(&control, "short"), E_OK);
    CHECK_EQUAL(installed_store(&control, new_text), E_CONFLICT);
    CHECK(strstr(control.error, "`upgrade finalize`"));
    CHECK(is_installed("short") && count_keys() == 1);
}

static void test_an_interrupted_change_keeps_the_earlier_text(void)
{
    bool met_fault = true;
    for (unsigned step = 1; met_fault; step++) {
        begin();
        CHECK_EQUAL(installed_store(&control, old_text), E_OK);
        fault_arm(step, true);
        const err_t err = installed_store(&control, new_text);
        met_fault = fault_disarm();
        CHECK(is_installed(err ? old_text : new_text));
        CHECK_EQUAL(installed_remove(&control), E_OK);
        CHECK_EQUAL(count_keys(), 0);
    }
}

static void install_the_old_text(void)
{
    CHECK_EQUAL(installed_store(&(struct control){.cluster = shoal_cluster()}, old_text), E_OK);
}

static void test_of_two_changes_at_once_one_is_whole(void)
{
    begin();
    world->before_commit = install_the_old_text; /* removes the parts of the new one */
    CHECK_EQUAL(installed_store(&control, new_text), E_CONFLICT);
    CHECK(is_installed(old_text));
    world->before_commit = install_the_old_text; /* needs the parts that are about to be removed */
    CHECK_EQUAL(installed_store(&control, "short"), E_OK);
    CHECK(is_installed(old_text));
}

static void test_a_damaged_part_is_noticed(void)
{
    begin();
    CHECK_EQUAL(installed_store(&control, old_text), E_OK);
    for (struct key *k = world->keys; k < world->keys + COUNT_OF(world->keys); k++)
        if (strstr(k->name, "/01"))
            k->value[5] = '!';
    CHECK_EQUAL(installed_read(&(char *){NULL}), E_CONFLICT);
}

static void test_the_names_within_a_scope(void)
{
    static const char scope[] = "shoal.example.org 10.0.8.0/22 192.0.2.7 node1";
    static const char *const inside[] = {
        "shoal.example.org", "a.b.SHOAL.example.org", "*.shoal.example.org", "node1",
        "10.0.8.0",          "10.0.11.255",           "192.0.2.7",           "localhost",
        "127.0.0.1"};
    static const char *const outside[] = {
        "example.org", "*.example.org", "myshoal.example.org", "node11",   "shoal.example.org.net",
        "10.0.12.0",   "10.0.7.255",    "192.0.2.6",           "127.0.0.2"};
    for (size_t i = 0; i < COUNT_OF(inside); i++)
        CHECK(scope_permits(scope, inside[i]));
    for (size_t i = 0; i < COUNT_OF(outside); i++)
        CHECK(!scope_permits(scope, outside[i]) && scope_permits("", outside[i]));
    CHECK(scope_permits("0.0.0.0/0", "192.0.2.6"));
}

static void test_bad_entries_of_a_scope(void)
{
    static const char *const entries[] = {
        "",          "*.example.org", ".example.org", "a,b",       "a b",     "10.0.8.1/24",
        "10.0.8.0/", "10.0.8.0/33",   "10.0.8.0/-8",  "10.0.8/24", "a.org/8", "fd00::/8"};
    for (size_t i = 0; i < COUNT_OF(entries); i++)
        CHECK(!scope_entry_is_valid(entries[i]));
    CHECK(scope_entry_is_valid("example.org") && scope_entry_is_valid("10.0.8.0/24"));
}

int main(void)
{
    RUN(test_each_length_is_read_without_a_quorum);
    RUN(test_parts_need_their_level);
    RUN(test_an_interrupted_change_keeps_the_earlier_text);
    RUN(test_of_two_changes_at_once_one_is_whole);
    RUN(test_a_damaged_part_is_noticed);
    RUN(test_the_names_within_a_scope);
    RUN(test_bad_entries_of_a_scope);
    return 0;
}
