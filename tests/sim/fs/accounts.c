/* The space of accounts. */
#include "files/accounts/quota.h"
#include "sim.h"

#include <unistd.h>

#define ALICE  OWNER_ACCOUNT_FIRST
#define BOB    (OWNER_ACCOUNT_FIRST + 1)
#define LAB    GROUP_ID_FIRST /* may have 3 MiB */
#define AS(id) (&(const struct caller){.user = (id)})
#define PIECE  16384ull
#define MIB    (1ull << 20)

static uint64_t default_limits[QUOTA_RESOURCES], alices_limits[QUOTA_RESOURCES]; /* 0: not set */

err_t host_quota_get(struct fs *fs, uint32_t user, uint32_t resource, uint64_t *limit)
{
    const uint64_t *limits = user == ALICE ? alices_limits : default_limits;
    pause_for(below(NS_PER_MS / 10));
    if (user == LAB && resource == QUOTA_BYTES) {
        *limit = 3 * MIB;
        return E_OK;
    }
    if ((user != ALICE && user != QUOTA_ALL_ACCOUNTS) || !limits[resource])
        return E_NOT_FOUND;
    *limit = limits[resource];
    return E_OK;
}

err_t host_space_shares_enable(struct fs *fs)
{
    world.has_space_shares = true;
    return E_OK;
}

err_t host_space_shares_get(struct fs *fs)
{
    return world.has_space_shares ? E_OK : E_NOT_FOUND;
}

void limit_first_account(uint64_t bytes)
{
    alices_limits[QUOTA_BYTES] = bytes;
    pause_for(2 * NS_PER_S); /* until every node knows */
}

void limit_all_accounts(uint64_t bytes)
{
    default_limits[QUOTA_BYTES] = bytes;
    pause_for(2 * NS_PER_S);
}

/* In pieces, as programs do. A refused write must not cost the earlier ones, so an error of the close goes first. */
err_t write_as(struct fs *fs, uint32_t user, const char *path, uint64_t offset, uint64_t bytes)
{
    static const uint8_t data[PIECE];
    struct opener o;
    const bool appends = offset == FILE_OFFSET_OWN;
    const uint32_t creates = path_describe(fs, path, &(struct file_attributes){0}) ? OPEN_CREATE : 0;
    TRY((opener_open)(fs, AS(user), path, OPEN_WRITE | creates | (appends ? OPEN_APPEND : 0), 0666, NO_FENCE, &o));
    err_t err = E_OK;
    for (uint64_t at = 0; at < bytes && !err; at += PIECE)
        err = opener_write(&o, appends ? offset : offset + at, (struct slice){data, smaller(PIECE, bytes - at)},
                           NO_ORIGIN);
    return opener_close(&o) ? E_IO : err;
}

void scenario_reserve(void)
{
    struct fs_store_row sum;
    world.keeps_format1 = below(2);
    start_cluster(3, 48 * MIB, false);
    limit_all_accounts(QUOTA_NONE);
    EXPECT_ERROR(write_as(on(1), ALICE, "large", 0, 48 * MIB), E_FULL);
    for (uint32_t i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        const err_t err = write_as(on(1 + i % 3), i % 2 ? BOB : OWNER_USER_ROLE, name, 0, PIECE);
        EXPECT(err == E_FULL || (!err && i < 30));
    }
    EXPECT_ERROR((path_link)(on(2), AS(ALICE), "large", "link"), E_FULL);
    EXPECT_ERROR(write_as(on(3), ALICE, "empty", 0, 0), E_FULL);
    const struct fs_status status = status_of(on(1), &sum);
    EXPECT(status.free_bytes <= status.total_bytes / 20);
    OK(write_as(on(2), OWNER_ADMIN, "record", 0, MIB));
    OK((path_remove)(on(3), AS(ALICE), "large", false));
    OK(write_as(on(3), BOB, "next", 0, 8 * MIB));
    EXPECT(!on(3)->accounts->is_warned);
}

/* ---- quotas ---- */

static struct charge usage_of(struct fs *fs, uint32_t user)
{
    struct array charges = {0};
    struct charge charge = {0};
    pause_for(NS_PER_S); /* for the reaper */
    OK(usage_read(fs, (struct user_range){user, user}, PATIENCE, &charges));
    (void)slice_get(array_slice(&charges), &charge, sizeof charge);
    array_free(&charges);
    return charge;
}

static void expect_usage(struct fs *fs, uint32_t user, uint64_t bytes, uint64_t files)
{
    const struct charge c = usage_of(fs, user);
    if (c.amounts[QUOTA_BYTES] != (int64_t)bytes || c.amounts[QUOTA_FILES] != (int64_t)files)
        fail("user %u has %ld bytes in %ld files, not %lu in %lu", user, c.amounts[QUOTA_BYTES], c.amounts[QUOTA_FILES],
             bytes, files);
}

static err_t give(struct fs *fs, const char *path, uint32_t user, uint32_t group)
{
    return path_change(fs, ADMIN, path, CHANGE_USER | CHANGE_GROUP,
                       &(struct file_attributes){.user = user, .group = group});
}

static struct name numbered(const char *prefix, uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "%s%lu", prefix, number);
    return name;
}

/* Alice has 1 MiB in "old", and may have 4. */
static void limit_bytes(void)
{
    EXPECT_ERROR(write_as(on(2), ALICE, "new", below(2) ? 0 : FILE_OFFSET_OWN, 8 * MIB), E_QUOTA);
    expect_usage(on(3), ALICE, 4 * MIB, 2);
    EXPECT_ERROR(write_as(on(3), BOB, "old", MIB, 1), E_QUOTA);
    OK(write_as(on(3), OWNER_ADMIN, "old", MIB, MIB));
    OK(write_as(on(3), ALICE, "old", 100, MIB));
    OK((path_rename)(on(3), AS(ALICE), "new", "renamed"));
    (void)take_snapshot(on(1), "holds");
    OK((path_remove)(on(3), AS(ALICE), "renamed", false));
    OK(write_as(on(3), ALICE, "sparse", 1000 * MIB, MIB));
    EXPECT_ERROR(write_as(on(3), ALICE, "sparse", 0, 2 * MIB), E_QUOTA);
    expect_usage(on(1), ALICE, 4 * MIB, 2);
    OK(give(on(1), "sparse", BOB, ALICE));
    OK(give(on(1), "old", OWNER_ADMIN, BOB)); /* like a log */
    expect_usage(on(1), ALICE, 0, 0);
    expect_usage(on(1), BOB, 4 * MIB, 2);
}

static void limit_files(void)
{
    default_limits[QUOTA_FILES] = 150;
    pause_for(2 * NS_PER_S);
    for (uint32_t i = 2; i < 150; i++)
        OK(write_as(on(1), BOB, numbered("f", i).text, 0, 0));
    pause_for(NS_PER_S);
    EXPECT_ERROR((path_create)(on(2), AS(BOB), "d", FILE_DIRECTORY, 0755, NO_BYTES, NULL), E_QUOTA);
    OK(write_as(on(2), BOB, "f2", 0, MIB));
    OK((path_remove)(on(2), AS(BOB), "f2", false));
    OK((path_create)(on(2), AS(BOB), "d", FILE_DIRECTORY, 0755, NO_BYTES, NULL));
}

static uint32_t racers;

static void race(struct fs *fs)
{
    err_t err = E_OK;
    for (uint32_t i = 0; !err; i++)
        err = write_as(fs, ALICE, numbered("race", 1000ull * machine_of(fs->node) + i).text, 0, 8 * PIECE);
    EXPECT_ERROR(err, E_QUOTA);
    racers--;
}

static void limit_all_nodes(void)
{
    for (racers = 0; racers < world.count; racers++)
        spawn(on(racers + 1), race);
    while (racers)
        pause_for(NS_PER_S);
    const uint64_t bytes = (uint64_t)usage_of(on(1), ALICE).amounts[QUOTA_BYTES];
    EXPECT(bytes >= 4 * MIB && bytes <= 6 * MIB);
}

/* The node's own store counts while its files change. */
static void count_during_changes(void)
{
    power_off(1);
    power_on(1);
    await_health(on(2));
    for (uint32_t i = 149; i > 99; i--) {
        struct array charges = {0};
        (void)usage_read(on(1), (struct user_range){BOB, BOB}, 0, &charges);
        array_free(&charges);
        OK(give(on(1), numbered("f", i).text, OWNER_USER_ROLE, 0));
        if (i > 100)
            on(1)->drives[0].replica.store->doubts_raised++;
        if (i % 2)
            continue;
        (void)usage_read(on(1), (struct user_range){BOB, BOB}, 0, &charges);
        array_free(&charges);
        OK(write_as(on(1), OWNER_USER_ROLE, numbered("f", i).text, 0, 1));
        expect_usage(on(1), OWNER_USER_ROLE, (150 - i) / 2, 150 - i);
    }
}

static uint64_t counting_ends_at;

static void restart_counting(struct fs *fs)
{
    for (; host_now() < counting_ends_at; pause_for(50 * NS_PER_MS))
        fs->drives[0].replica.store->doubts_raised++;
}

static void prolong_counting(uint64_t duration)
{
    counting_ends_at = host_now() + duration;
    for (uint32_t node = 1; node <= world.count; node++)
        spawn(on(node), restart_counting);
}

static void limit_after_a_restart(void)
{
    power_off(2);
    power_on(2);
    await_health(on(1));
    prolong_counting(30 * NS_PER_S);
    EXPECT_ERROR(write_as(on(2), ALICE, "more", 0, 1), E_QUOTA);
}

void scenario_quotas(void)
{
    world.keeps_format1 = true;
    start_cluster(4 + (uint32_t)below(3), 64 * MIB, false);
    OK(write_as(on(1), ALICE, "old", 0, MIB));
    expect_usage(on(2), ALICE, MIB, 1);
    world.keeps_format1 = false;
    world.keeps_order = true;
    alices_limits[QUOTA_BYTES] = 4 * MIB;
    limit_bytes();
    limit_files();
    limit_all_nodes();
    power_off(4);
    expect_usage(on(1), BOB, 4 * MIB, 150);
    pause_for(100 * NS_PER_S);
    await_health(on(1));
    expect_usage(on(1), BOB, 4 * MIB, 150);
    power_on(4);
    await_health(on(1));
    expect_usage(on(4), BOB, 4 * MIB, 150);
    EXPECT_ERROR(write_as(on(4), ALICE, "more", 0, 1), E_QUOTA);
    count_during_changes();
    limit_after_a_restart();
}

/* All nodes restart, and the count takes as long as with ten million files. */
void scenario_long_count(void)
{
    world.keeps_order = true;
    alices_limits[QUOTA_BYTES] = 8 * MIB;
    start_cluster(3, 64 * MIB, false);
    OK(write_as(on(1), ALICE, "old", 0, 6 * MIB));
    for (uint32_t node = 1; node <= world.count; node++)
        power_off(node);
    for (uint32_t node = 1; node <= world.count; node++)
        power_on(node);
    await_health(on(1));
    prolong_counting(8 * MINUTE);
    OK(write_as(on(1), ALICE, "fits", 0, MIB));
    EXPECT_ERROR(write_as(on(2), ALICE, "second", 0, 3 * MIB), E_QUOTA);
    EXPECT_ERROR(write_as(on(3), ALICE, "third", 0, MIB), E_QUOTA);
    EXPECT(host_now() < counting_ends_at);
    counting_ends_at = 0;
    const uint64_t bytes = (uint64_t)usage_of(on(1), ALICE).amounts[QUOTA_BYTES];
    EXPECT(bytes >= 8 * MIB && bytes <= 9 * MIB);
    OK(path_remove(on(3), "old", false));
    OK(write_as(on(3), ALICE, "third", 0, 4 * MIB));
}

void scenario_quota_features(void)
{
    struct opener o;
    world.keeps_order = true;
    alices_limits[QUOTA_BYTES] = 4 * MIB;
    start_cluster(3, 64 * MIB, false);
    OK((opener_open)(on(1), AS(ALICE), "", OPEN_UNNAMED | OPEN_WRITE, 0600, NO_FENCE, &o));
    EXPECT_ERROR(allocate_range(&o, ALLOCATE_CHECK, 0, 5 * MIB), E_QUOTA);
    OK(allocate_range(&o, ALLOCATE_CHECK, 0, 4 * MIB));
    EXPECT_ERROR(allocate_range(&o, ALLOCATE_GROW, 0, 5 * MIB), E_QUOTA);
    expect_usage(on(2), ALICE, 4 * MIB, 1);
    OK(opener_write(&o, MIB, pattern(1, 100000), NO_ORIGIN));
    EXPECT_ERROR(set_xattr(&o, pattern(1, 991)), E_QUOTA);
    OK(allocate_range(&o, ALLOCATE_PUNCH, MIB, 2 * MIB));
    expect_usage(on(2), ALICE, 2 * MIB, 1);
    OK(set_xattr(&o, pattern(1, 991)));
    expect_usage(on(2), ALICE, 2 * MIB + 1000, 1);
    OK(opener_close(&o));
    expect_usage(on(2), ALICE, 0, 0);
}

static bool everybody_is_a_member(uint32_t group, uint32_t user)
{
    return true;
}

void scenario_group_quota(void)
{
    const struct file_attributes shared = {.mode = 02770, .group = LAB};
    vfs_has_member = everybody_is_a_member;
    world.keeps_order = true;
    alices_limits[QUOTA_BYTES] = 2 * MIB;
    default_limits[QUOTA_FILES] = 2; /* not for a group */
    start_cluster(3, 64 * MIB, false);
    OK((path_create)(on(1), ADMIN, "lab", FILE_DIRECTORY, 0700, NO_BYTES, NULL));
    OK(path_change(on(1), ADMIN, "lab", CHANGE_MODE | CHANGE_GROUP, &shared));
    EXPECT_ERROR(write_as(on(1), ALICE, "lab/a", 0, 4 * MIB), E_QUOTA);
    expect_usage(on(3), ALICE, 2 * MIB, 1);
    EXPECT_ERROR(write_as(on(2), BOB, "lab/b", 0, 4 * MIB), E_QUOTA);
    expect_usage(on(3), LAB, 3 * MIB, 3);
    OK(write_as(on(2), BOB, "own", 0, MIB));
    EXPECT_ERROR(path_change(on(2), AS(BOB), "own", CHANGE_GROUP, &shared), E_QUOTA);
    OK((path_remove)(on(2), AS(BOB), "lab/a", false));
    OK(path_change(on(2), AS(BOB), "own", CHANGE_GROUP, &shared));
    expect_usage(on(1), BOB, 2 * MIB, 2);
    power_off(3);
    power_on(3);
    await_health(on(1));
    expect_usage(on(3), LAB, 2 * MIB, 3);
}

/* In messages and disk operations. */
static uint64_t cost_of_writes(const char *directory)
{
    OK((path_create)(on(1), AS(ALICE), directory, FILE_DIRECTORY, 0755, NO_BYTES, NULL));
    const uint64_t before = world.messages + world.transfers + world.flushes;
    for (uint32_t i = 0; i < 700; i++)
        OK(write_as(on(1), ALICE, numbered(directory, i).text, 0, i % 100 ? 2000 : 4 * MIB));
    return world.messages + world.transfers + world.flushes - before;
}

/* A larger index costs more transfers, so both measures start from the same world. */
static uint64_t cost_in_a_copy(const char *directory)
{
    int ends[2];
    uint64_t cost = 0;
    EXPECT(pipe(ends) == 0);
    if (fork() == 0) {
        cost = cost_of_writes(directory);
        _exit(write(ends[1], &cost, sizeof cost) != sizeof cost);
    }
    close(ends[1]);
    EXPECT(read(ends[0], &cost, sizeof cost) == sizeof cost);
    close(ends[0]);
    return cost;
}

void scenario_quota_cost(void)
{
    world.keeps_order = true;
    world.server_bytes = 64 * MIB;
    start_cluster(3, 64 * MIB, false);
    OK(volume_open(on(1)));
    await_health(on(1));
    const uint64_t without = cost_in_a_copy("a/");
    alices_limits[QUOTA_BYTES] = 50 * MIB;
    await_health(on(1));
    const uint64_t with = cost_of_writes("a/");
    host_log(on(1), "writes cost %lu with a quota, and %lu without", with, without);
    EXPECT(100 * with <= 102 * without);
}

/* ---- a workload beside those of faults.c ---- */

#define NAMES 24u

void quota_client_step(struct fs *fs)
{
    const struct name name = numbered("q", below(NAMES));
    const uint32_t user = below(2) ? ALICE : BOB;
    const uint64_t action = below(8);
    default_limits[QUOTA_BYTES] = 150000;
    if (action == 0)
        (void)path_remove(fs, name.text, false);
    else if (action == 1)
        (void)path_rename(fs, name.text, numbered("q", below(NAMES)).text);
    else if (action == 2)
        (void)give(fs, name.text, user, user);
    else
        (void)write_as(fs, user, name.text, below(2) ? 0 : FILE_OFFSET_OWN, below(20000));
}

/* Once repair and collection are done, the ledgers agree with the files. */
void quota_clients_check(void)
{
    for (uint32_t user = ALICE; user <= BOB; user++) {
        uint64_t bytes = 0, files = 0;
        for (uint32_t i = 0; i < NAMES; i++) {
            struct file_attributes a;
            const err_t err = path_describe(on(1), numbered("q", i).text, &a);
            OK(err == E_NO_ENTRY ? E_OK : err);
            bytes += !err && a.user == user ? a.allocated_bytes : 0;
            if (!err && a.user == user)
                files++;
        }
        expect_usage(on(1), user, bytes, files);
    }
}
