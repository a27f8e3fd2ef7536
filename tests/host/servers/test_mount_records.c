/* The table of NFS mounts: its stored format, its limits, and the checks of an admin's input. */
#include <mounts/record.h>
#include <test/check.h>

#include <stdio.h>

static struct mount_table table;
static struct mount_record record;

static void load(const char *text)
{
    table.bytes = (uint32_t)strlen(text);
    memcpy(table.text, text, table.bytes);
}

static err_t add(const char *name, const char *source, uint64_t id)
{
    CHECK(!mount_record_begin(&record, name, source));
    record.id = id;
    return mount_table_add(&table, &record);
}

static void test_the_format_of_level_8(void)
{
    static const char stored[] =
        "mounts 1\n7 0 rw home nfs.example.org /srv/home\n12 3 ro a.b fd00::1 /with two spaces\n";
    char source[MOUNT_SOURCE_BYTES], argument[MOUNT_ARGUMENT_BYTES];
    load(stored);
    CHECK(mount_table_is_readable(&table) && mount_table_find(&table, "a.b", &record));
    CHECK(record.number == 3 && record.flags == NET_MOUNT_READ_ONLY);
    CHECK_STRING(mount_record_source(&record, source), "[fd00::1]:/with two spaces");
    CHECK_STRING(mount_record_argument(&record, argument), "a.b.12");
    CHECK_EQUAL(add("home", "other:/", 13), E_EXISTS);
    CHECK_EQUAL(mount_table_remove(&table, "home"), E_OK);
    CHECK_EQUAL(mount_table_remove(&table, "home"), E_NOT_FOUND);
    CHECK_EQUAL(add("new", "[fd00::2]:/x:y", 14), E_OK);
    table.text[table.bytes] = 0;
    CHECK_STRING(table.text, "mounts 1\n12 3 ro a.b fd00::1 /with two spaces\n14 0 rw new fd00::2 /x:y\n");
}

static void test_a_table_that_cannot_be_read(void)
{
    static const char *const bad[] = {"mounts 2\n1 0 rw a h /\n",       "mounts 1\n1 32 rw a h /\n",
                                      "mounts 1\n1 0 xx a h /\n",       "mounts 1\n1 0 rw a h /",
                                      "mounts 1\nx 0 rw a h /\n",       "mounts 1\n1 0 rw .. h /\n",
                                      "mounts 1\n1 0 rw a/b h /\n",     "mounts 1\n99999999999999999999 0 rw a h /\n",
                                      "mounts 1\n1 0 at=/home a h /\n", "mounts 1\n1 0 rw,ro a h /\n",
                                      "mounts 1\n1 0 rw,at= a h /\n",   "mounts 1\n1 0 rw,at=/a/.. a h /\n",
                                      "mounts 1\n1 0 rw,later a h /\n", "m"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        load(bad[i]);
        CHECK(!mount_table_is_readable(&table) && !mount_table_next(&table, &(uint32_t){0}, &record));
    }
    load("mounts 1\n");
    CHECK(mount_table_is_readable(&table));
}

static void test_bad_input(void)
{
    static const char *const bad[][2] = {{"", "h:/"},
                                         {".x", "h:/"},
                                         {"a/b", "h:/"},
                                         {"a b", "h:/"},
                                         {"a", "h"},
                                         {"a", ":/x"},
                                         {"a", "h:x"},
                                         {"a", "h:"},
                                         {"a", "h h:/"},
                                         {"a", "[::1/x"},
                                         {"a", "[::1]"},
                                         {"a", "h:/x\ny"},
                                         {"abcdefghijklmnopqrstuvwxy", "h:/"}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        CHECK(mount_record_begin(&record, bad[i][0], bad[i][1]));
}

static void test_a_site_path_changes_only_its_own_line(void)
{
    struct mount_record other;
    load("mounts 1\n7 0 rw home h /a\n12 3 ro,at=/nfs/lab lab h /b\n");
    CHECK(mount_table_find(&table, "home", &record) && !record.site_path[0]);
    CHECK(!mount_table_find_overlap(&table, &record, &other));
    for (const char *const *path = (const char *[]){"/nfs", "/nfs/lab", "/nfs/lab/x", NULL}; *path; path++) {
        CHECK(!mount_record_set_site_path(&record, *path) && mount_table_find_overlap(&table, &record, &other));
        CHECK_STRING(other.name, "lab");
    }
    CHECK(!mount_record_set_site_path(&record, "/nfs/lab2//") && !mount_table_find_overlap(&table, &record, &other));
    CHECK_EQUAL(mount_table_update(&table, &record), E_OK);
    CHECK(mount_table_find(&table, "lab", &record) && record.flags == NET_MOUNT_READ_ONLY);
    record.site_path[0] = 0;
    CHECK_EQUAL(mount_table_update(&table, &record), E_OK);
    table.text[table.bytes] = 0;
    CHECK_STRING(table.text, "mounts 1\n7 0 rw,at=/nfs/lab2 home h /a\n12 3 ro lab h /b\n");
    record.id++;
    CHECK_EQUAL(mount_table_update(&table, &record), E_NOT_FOUND);
}

static void test_bad_site_paths(void)
{
    char longest[NET_SITE_PATH_MAX + 2] = "/";
    static const char *const bad[] = {"",     "/",     "//",   "home", "/a//b", "/a/../tmp", "/.",
                                      "/a b", "/a,ro", "/a:b", "/tmp", "/net/", "/data/lab", "/usr/local"};
    CHECK(!mount_record_begin(&record, "a", "h:/"));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        CHECK(mount_record_set_site_path(&record, bad[i]) && !record.site_path[0]);
    CHECK(!mount_record_set_site_path(&record, "/database"));
    memset(longest + 1, 'x', NET_SITE_PATH_MAX - 1);
    load("");
    CHECK(!mount_record_set_site_path(&record, longest) && !mount_table_add(&table, &record));
    CHECK(mount_table_is_readable(&table) && mount_record_set_site_path(&record, strcat(longest, "x")));
}

static void test_limits(void)
{
    char name[8], source[NET_MOUNT_EXPORT_MAX + 4] = "h:";
    load("");
    for (uint32_t i = 0; i <= NET_MOUNTS_MAX; i++) {
        snprintf(name, sizeof name, "m%u", i);
        CHECK_EQUAL(add(name, "h:/", i + 1), i < NET_MOUNTS_MAX ? E_OK : E_FULL);
    }
    load("");
    memset(source + 2, '/', NET_MOUNT_EXPORT_MAX);
    CHECK(!add("a", source, 1) && !add("b", source, 2) && !add("c", source, 3));
    CHECK_EQUAL(add("d", source, 4), E_FULL);
    CHECK(mount_table_is_readable(&table));
    CHECK(mount_record_begin(&record, "a", strcat(source, "x")));
}

static void test_cluster_locks_are_an_option(void)
{
    load("mounts 1\n7 0 rw home h /\n");
    CHECK(!mount_record_begin(&record, "own", "h:/x") && !mount_record_set_site_path(&record, "/x"));
    record.flags = NET_MOUNT_CLUSTER_LOCKS;
    CHECK_EQUAL(mount_table_add(&table, &record), E_OK);
    table.text[table.bytes] = 0;
    CHECK_STRING(table.text, "mounts 1\n7 0 rw home h /\n0 1 rw,locks=cluster,at=/x own h /x\n");
    CHECK(mount_table_find(&table, "home", &record) && !record.flags);
    CHECK(mount_table_find(&table, "own", &record) && record.flags == NET_MOUNT_CLUSTER_LOCKS);
}

int main(void)
{
    RUN(test_the_format_of_level_8);
    RUN(test_a_table_that_cannot_be_read);
    RUN(test_bad_input);
    RUN(test_a_site_path_changes_only_its_own_line);
    RUN(test_bad_site_paths);
    RUN(test_cluster_locks_are_an_option);
    RUN(test_limits);
    return 0;
}
