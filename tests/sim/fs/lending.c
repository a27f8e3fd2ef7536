/* Lookups and reads under grants: what they save, and one case for each way in which they could go stale. */
#include "files/lending/lending.h"
#include "quorum/lease.h"
#include "sim.h"
#include "store/grantor.h"

#include <abi/roles.h>
#include <os/account_groups.h>

#define WRITER  1u
#define READER  4u /* has no store */
#define ALICE   OWNER_ACCOUNT_FIRST
#define BOB     (OWNER_ACCOUNT_FIRST + 1)
#define TEAM    GROUP_ID_FIRST
#define CROWD   100u /* entries below one directory, which are more than one change removes */
#define QUICK   (NS_PER_S / 4)
#define FILE_AT "top/middle/file"

static uint64_t delays[UINT8_MAX + 1]; /* by operation, of messages to and from the reader */
static uint64_t delayed_object;        /* 0: all */
static uint32_t generation;
static bool is_in_team;
static struct opener reader;

static uint64_t delay_of(uint32_t from, const struct envelope *envelope)
{
    if ((from != READER && envelope->node != READER) || (delayed_object && envelope->header.object != delayed_object))
        return 0;
    return delays[envelope->header.op];
}

static bool has_member(uint32_t group, uint32_t user)
{
    return is_in_team && group == TEAM && user == BOB;
}

static err_t stat_as(uint32_t user, const char *path, struct file_attributes *attributes)
{
    return (path_describe)(on(READER), &(struct caller){.user = user}, path, attributes);
}

/* 0 if it is missing. */
static uint64_t size_of(const char *path)
{
    struct file_attributes attributes;
    const err_t err = stat_as(ALICE, path, &attributes);
    EXPECT(!err || err == E_NO_ENTRY);
    return err ? 0 : attributes.bytes;
}

static bool is_lent(uint32_t user, const char *path)
{
    const uint64_t before = world.lent_lookups;
    (void)stat_as(user, path, &(struct file_attributes){0});
    return world.lent_lookups > before;
}

static void warm(uint32_t user, const char *path)
{
    for (uint32_t tries = 0; !is_lent(user, path); tries++) {
        if (tries == 10)
            fail("%s is not lent to user %u", path, user);
        pause_for(20 * NS_PER_MS);
    }
}

/* Each generation has another size. */
static struct slice contents(void)
{
    return pattern(generation, 100 + generation);
}

static void rewrite(uint32_t node)
{
    generation++;
    OK(write_file(on(node), FILE_AT, 0, contents()));
}

/* Returns whether the grant has served it. */
static bool expect_read(void)
{
    uint8_t found[1000];
    uint32_t count;
    const uint64_t before = world.lent_reads;
    OK(opener_read(&reader, 0, found, sizeof found, &count));
    EXPECT(slices_equal((struct slice){found, count}, contents()));
    return world.lent_reads > before;
}

static void expect_current(void)
{
    EXPECT(size_of(FILE_AT) == contents().bytes);
    (void)expect_read();
}

static void begin_case(void)
{
    memset(delays, 0, sizeof delays);
    delayed_object = 0;
    isolate(READER, false);
    pause_for(LEASE_GRANTED + HOLDER_REST_TIME);
    await_health(on(READER));
    pause_for(NS_PER_S - host_clocks(on(READER)).monotonic % NS_PER_S);
    (void)expect_read();
    EXPECT(expect_read());
    warm(ALICE, FILE_AT);
}

static void set_mode(const char *path, uint32_t mode)
{
    const struct file_attributes values = {.mode = mode, .group = TEAM};
    OK(path_change(on(WRITER), ADMIN, path, CHANGE_MODE | CHANGE_GROUP, &values));
}

static struct name member(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "top/middle/%040u", number);
    return name;
}

static void warm_crowd(void)
{
    for (uint32_t i = 0; i < CROWD; i++)
        (void)size_of(member(i).text);
    for (uint32_t i = 0; i < CROWD; i++)
        warm(ALICE, member(i).text);
}

static void check_changes(uint32_t node)
{
    begin_case();
    rewrite(node);
    expect_current();
    warm(ALICE, "top/middle/new");
    OK(write_file(on(node), "top/middle/new", 0, pattern(1, 10)));
    EXPECT(size_of("top/middle/new") == 10);
    warm(ALICE, "top/middle/new");
    OK(path_remove(on(node), "top/middle/new", false));
    EXPECT(size_of("top/middle/new") == 0);
}

/* Leases do not cover these. */
static void check_buffered_write(void)
{
    struct opener writer;
    begin_case();
    OK(opener_open(on(READER), FILE_AT, OPEN_WRITE, 0, NO_FENCE, &writer));
    expect_current();
    generation++;
    OK(opener_write(&writer, 0, contents(), NO_ORIGIN));
    expect_current();
    OK(opener_close(&writer));
}

static void check_lost_recall(bool renews)
{
    begin_case();
    delays[RPC_RECALL] = DEADLINE_NEVER;
    rewrite(WRITER);
    delays[RPC_RECALL] = 0;
    if (renews) {
        pause_for(HOLDER_REST_TIME);
        warm(ALICE, "top");
    }
    expect_current();
}

static void rewrite_task(struct fs *fs)
{
    OK(write_file(fs, FILE_AT, 0, pattern(generation + 1, 101 + generation)));
    generation++;
}

/* A recall is lost, and a later grant shows that before the lifetime ends. */
static void check_renewal_after_lost_recall(void)
{
    const uint32_t before = generation;
    begin_case();
    delays[RPC_RECALL] = DEADLINE_NEVER;
    spawn(on(WRITER), rewrite_task);
    for (uint32_t i = 0; generation == before; i++) {
        (void)size_of(member(i % CROWD).text);
        pause_for(50 * NS_PER_MS);
    }
    expect_current();
}

static void check_pause(void)
{
    begin_case();
    pause_node(READER, LEASE_GRANTED + NS_PER_S);
    rewrite(WRITER);
    pause_for(world.nodes[READER].resumes_at - host_now());
    expect_current();
}

static void check_isolation(void)
{
    begin_case();
    isolate(READER, true);
    rewrite(WRITER);
    EXPECT_ERROR(stat_as(ALICE, FILE_AT, &(struct file_attributes){0}), E_IO);
}

static void describe_task(struct fs *fs)
{
    lent_paths_note(fs, ALICE, "top/middle/slow", "top/middle/slow");
}

/* A walk has passed a directory, which changes while the walk waits for its last inode. */
static void check_overlapping_walk(void)
{
    struct file_attributes slow;
    OK(write_file(on(WRITER), "top/middle/slow", 0, pattern(1, 10)));
    OK(path_describe(on(WRITER), "top/middle/slow", &slow));
    begin_case();
    (void)size_of(member(CROWD).text);
    (void)lookups_wants(&on(READER)->lending->lookups, ALICE, "top/middle/slow", strlen("top/middle/slow"));
    delayed_object = slow.inode;
    delays[RPC_READ_LEASED] = delays[RPC_READ] = QUICK;
    spawn(on(READER), describe_task);
    pause_for(QUICK / 10);
    set_mode("top", 0700);
    pause_for(2 * QUICK);
    warm(ALICE, "top");
    EXPECT_ERROR(stat_as(ALICE, "top/middle/slow", &slow), E_ACCESS);
    set_mode("top", 0755);
}

/* Other names in a directory come and go, and its many entries stay. */
static void check_busy_ancestor(uint32_t node)
{
    begin_case();
    warm_crowd();
    OK(write_file(on(node), "top/output", 0, pattern(1, 10)));
    warm(ALICE, FILE_AT);
    for (uint32_t i = 0; i < CROWD; i++)
        EXPECT(is_lent(ALICE, member(i).text));
    OK(path_rename(on(node), "top/middle", "top/moved"));
    EXPECT(size_of(member(1).text) == 0);
    warm(ALICE, "top/output");
    EXPECT(size_of(member(2).text) == 0);
    OK(path_rename(on(node), "top/moved", "top/middle"));
}

static void check_permissions(void)
{
    struct file_attributes attributes;
    begin_case();
    warm_crowd();
    EXPECT(!is_lent(BOB, FILE_AT));
    set_mode("top", 0750);
    EXPECT_ERROR(stat_as(ALICE, FILE_AT, &attributes), E_ACCESS);
    warm(ALICE, "top");
    EXPECT_ERROR(stat_as(ALICE, member(1).text, &attributes), E_ACCESS);
    is_in_team = true;
    warm(BOB, FILE_AT);
    is_in_team = false;
    pause_for(MEMBERSHIP_TIME);
    EXPECT_ERROR(stat_as(BOB, FILE_AT, &attributes), E_ACCESS);
    set_mode("top", 0755);
}

/* Its link count rests on its shards. */
static void check_large_directory(void)
{
    struct file_attributes before, after;
    begin_case();
    warm(ALICE, "top/middle");
    OK(stat_as(ALICE, "top/middle", &before));
    for (uint32_t i = 1; i <= 3; i++) { /* only the first in a second changes the directory's own inode */
        OK(make_directory(on(WRITER), member(CROWD + i).text));
        OK(stat_as(ALICE, "top/middle", &after));
        EXPECT(after.links == before.links + i);
    }
}

static void check_idle_time(void)
{
    begin_case();
    warm_crowd();
    pause_for(60 * NS_PER_S);
    warm(ALICE, FILE_AT);
    for (uint32_t i = 0; i < CROWD; i++)
        EXPECT(is_lent(ALICE, member(i).text));
}

static void check_new_epoch(void)
{
    begin_case();
    OK(lease_fence_others(on(READER)));
    EXPECT(!is_lent(ALICE, FILE_AT) && !expect_read());
}

static void check_new_snapshot(void)
{
    begin_case();
    for (uint32_t i = 0; i < 3; i++)
        EXPECT(!is_lent(ALICE, ".snapshots"));
    take_snapshot(on(WRITER), "new");
    OK(path_describe(on(READER), ".snapshots/new", &(struct file_attributes){0}));
}

/* The caches of closed and removed files stay, but their number follows the server's memory. */
static void check_many_files(void)
{
    const uint64_t most = world.server_bytes / (64u << 10) + 1;
    for (uint32_t i = 0; i < 2 * most; i++) {
        struct opener o;
        struct file_attributes attributes;
        OK(write_file(on(WRITER), "passing", 0, pattern(i, 10)));
        OK(opener_open(on(READER), "passing", OPEN_READ, 0, NO_FENCE, &o));
        for (uint32_t tries = 0; !lent_files_grant(&o, HANDLE_NONE, &attributes); tries++) {
            EXPECT(tries < 100);
            pause_for(QUICK);
            OK(stat_as(ALICE, "passing", &attributes));
        }
        OK(opener_close(&o));
        OK(path_remove(on(WRITER), "passing", false));
    }
    EXPECT(on(READER)->lending->files.count == most);
}

void scenario_lending(void)
{
    world.server_bytes = 16u << 20;
    world.delay_of = delay_of;
    world.lends = true;
    world.nodes[READER].drained = true;
    vfs_has_member = has_member;
    start_cluster(READER, 24 << 20, false);
    OK(make_directory(on(WRITER), "top"));
    set_mode("top", 0755);
    OK(make_directory(on(WRITER), "top/middle"));
    for (uint32_t i = 0; i < CROWD; i++)
        OK(write_file(on(WRITER), member(i).text, 0, pattern(i, 10)));
    rewrite(WRITER);
    OK(opener_open(on(READER), FILE_AT, OPEN_READ, 0, NO_FENCE, &reader));
    check_changes(WRITER);
    check_changes(READER);
    check_buffered_write();
    check_lost_recall(false);
    check_lost_recall(true);
    check_renewal_after_lost_recall();
    check_pause();
    check_isolation();
    check_overlapping_walk();
    check_busy_ancestor(WRITER);
    check_busy_ancestor(READER);
    check_permissions();
    check_large_directory();
    check_idle_time();
    check_new_epoch();
    check_new_snapshot();
    check_many_files();
    OK(opener_close(&reader));
}
