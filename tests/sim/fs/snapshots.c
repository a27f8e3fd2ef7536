/* Directed scenarios for snapshots: what they show, changes across their cut, and their space. */
#include "sim.h"
#include "snapshots/catalog.h"

#define HOUR        (3600 * NS_PER_S)
#define SWEEPS_PASS (10 * NS_PER_S) /* a sweep may copy back a chunk that is just being deleted */

struct fs_snapshot take_snapshot(struct fs *fs, const char *name)
{
    uint32_t epoch;
    OK(snapshot_create(fs, name, FS_SNAPSHOT_MANUAL, &epoch));
    return *roster_snapshot(fs->roster, epoch);
}

void remove_snapshots(struct fs *fs)
{
    OK(roster_refresh(fs));
    while (fs->roster->snapshots.count)
        OK(snapshot_remove(fs, fs->roster->snapshots.at[below(fs->roster->snapshots.count)].epoch));
    pause_for(10 * NS_PER_S);
}

static uint64_t inode_of(const char *path)
{
    struct file_attributes attributes;
    const err_t err = path_describe(on(2), path, &attributes);
    OK(err == E_NO_ENTRY ? E_OK : err);
    return err ? 0 : attributes.inode;
}

static uint64_t count_chunks(void)
{
    struct fs_store_row sum;
    pause_for(5 * NS_PER_S);
    status_of(on(1), &sum);
    return sum.chunks / 3;
}

/* ---- what they show ---- */

static void refuse_bad_requests(void)
{
    uint32_t epoch;
    EXPECT_ERROR(snapshot_create(on(1), "a/b", FS_SNAPSHOT_MANUAL, &epoch), E_INVALID);
    EXPECT_ERROR(snapshot_create(on(1), "..", FS_SNAPSHOT_MANUAL, &epoch), E_INVALID);
    OK(make_directory(on(1), ".snapshots"));
    EXPECT_ERROR(snapshot_create(on(1), "hidden", FS_SNAPSHOT_MANUAL, &epoch), E_BUSY);
    OK(path_remove(on(1), ".snapshots", true));
}

static void refuse_changes(void)
{
    struct array path = {0}, names = {0};
    struct opener o;
    take_snapshot(on(1), "empty");
    OK(make_directory(on(1), "d"));
    OK(write_file(on(1), "d/f", 0, pattern(1, 100)));
    take_snapshot(on(1), "s");
    EXPECT(list_names(on(2), ".snapshots/empty", &names) == 0 && list_names(on(2), "", &names) == 1);
    EXPECT_ERROR(write_file(on(2), ".snapshots/s/d/f", 0, NO_BYTES), E_READ_ONLY);
    EXPECT_ERROR(make_directory(on(2), ".snapshots/new"), E_READ_ONLY);
    EXPECT_ERROR(path_remove(on(2), ".snapshots/s/d/f", false), E_READ_ONLY);
    EXPECT_ERROR(path_rename(on(2), ".snapshots/s/d", "e"), E_READ_ONLY);
    EXPECT_ERROR(path_rename(on(2), "d", ".snapshots"), E_READ_ONLY);
    EXPECT_ERROR(path_link(on(2), ".snapshots/s/d/f", "g"), E_CROSS_DEVICE);
    EXPECT_ERROR(path_change(on(2), ADMIN, ".snapshots/s/d", CHANGE_MODE, &(struct file_attributes){0}), E_READ_ONLY);
    EXPECT(inode_of(".snapshots/s/d/f") != inode_of("d/f") && inode_of(".snapshots/s/d/../../../d") == inode_of("d"));
    OK(path_of_inode(on(3), inode_of(".snapshots/s/d/f"), &path));
    EXPECT(slices_equal(array_slice(&path), (struct slice){"/.snapshots/s/d/f", 17}));
    const uint64_t chunks = count_chunks();
    OK(opener_open(on(2), "d/f", OPEN_READ, 0, NO_FENCE, &o));
    OK(lock_whole(&o, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_close(&o));
    EXPECT(count_chunks() == chunks);
    OK(opener_open(on(2), ".snapshots/s/d", OPEN_READ, 0, NO_FENCE, &o));
    remove_snapshots(on(1));
    EXPECT(!inode_of(".snapshots/s"));
    EXPECT_ERROR(directory_list(on(2), o.file->id, false, &(uint64_t){0}, &(struct array){0}), E_IO);
    OK(opener_close(&o));
}

/* Patches, deltas, whole chunks and truncations of a file that stays open, so that the collector cannot help. */
static void keep_each_state(void)
{
    enum { STATES = 6, BYTES = 5 << 20 };
    struct buffer *states[STATES] = {0};
    uint32_t epochs[STATES] = {0};
    struct array now = {0};
    struct name name;
    struct opener o;
    OK(opener_open(on(1), "big", OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    for (int round = 0; round < 24; round++) {
        for (uint64_t writes = below(5); writes; writes--) {
            const struct slice data = pattern(host_random(), 1 + below(below(3) ? 6000 : 150000));
            const uint64_t at = below(2) * BYTES + below(200000);
            array_grow(&now, at + data.bytes);
            memcpy((char *)now.at + at, data.at, data.bytes);
            OK(opener_write(&o, at, data, NO_ORIGIN));
            OK(opener_sync(&o));
        }
        if (!below(6))
            OK(opener_truncate(&o, now.bytes = smaller(now.bytes, below(200000)), NO_ORIGIN));
        pause_for(SWEEPS_PASS);
        if (!below(6))
            OK(sweep_everywhere(on(1), FS_REPAIR));
        const uint64_t i = below(STATES);
        snprintf(name.text, sizeof name.text, ".snapshots/%lu/big", i);
        pause_for(SWEEPS_PASS);
        if (states[i]) {
            expect_file(on(2 + (uint32_t)below(2)), name.text, buffer_slice(states[i]));
            OK(snapshot_remove(on(2), epochs[i]));
        }
        buffer_drop(states[i]);
        states[i] = buffer_join(array_slice(&now), NO_BYTES);
        snprintf(name.text, sizeof name.text, "%lu", i);
        epochs[i] = take_snapshot(on(3), name.text).epoch;
        pause_for(NS_PER_S / 4 + below(NS_PER_S / 2));
    }
    remove_snapshots(on(1));
    expect_file(on(2), "big", array_slice(&now));
    OK(opener_truncate(&o, 0, NO_ORIGIN));
    EXPECT(count_chunks() == 0);
    OK(opener_close(&o));
}

static void keep_a_removed_file(void)
{
    OK(write_file(on(1), "gone", 0, pattern(2, 200000)));
    take_snapshot(on(1), "s");
    OK(path_remove(on(1), "gone", false));
    pause_for(NS_PER_S);
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    expect_file(on(2), ".snapshots/s/gone", pattern(2, 200000));
    remove_snapshots(on(1));
}

static void reach_the_limit(void)
{
    struct array names = {0};
    struct name name;
    uint32_t epoch;
    for (uint32_t i = 0; i < FS_SNAPSHOTS_MAX; i++) {
        snprintf(name.text, sizeof name.text, "%063u", i);
        take_snapshot(on(1), name.text);
        OK(write_file(on(1), "d/f", 0, pattern(i, 100)));
    }
    EXPECT_ERROR(snapshot_create(on(2), name.text, FS_SNAPSHOT_MANUAL, &epoch), E_EXISTS);
    EXPECT_ERROR(snapshot_create(on(2), "more", FS_SNAPSHOT_MANUAL, &epoch), E_RANGE);
    EXPECT(list_names(on(2), ".snapshots", &names) == FS_SNAPSHOTS_MAX);
    snprintf(name.text, sizeof name.text, ".snapshots/%063u/d/f", 51);
    expect_file(on(3), name.text, pattern(50, 100));
    remove_snapshots(on(1));
}

void scenario_snapshots(void)
{
    start_cluster(3, 32 << 20, false);
    refuse_bad_requests();
    refuse_changes();
    keep_each_state();
    keep_a_removed_file();
    reach_the_limit();
    expect_no_garbage(on(1), 0);
}

/* ---- changes across the cut ---- */

static bool is_renaming;

static void rename_task(struct fs *fs)
{
    while (is_renaming) {
        const uint64_t started = host_now();
        OK(path_rename(fs, "a/f", "b/f"));
        OK(path_rename(fs, "b/f", "a/f"));
        EXPECT(host_now() > started); /* with both names in place, the renames do nothing and never yield */
    }
}

static void rename_across_cuts(void)
{
    OK(make_directory(on(1), "a"));
    OK(make_directory(on(1), "b"));
    OK(write_file(on(1), "a/f", 0, NO_BYTES));
    is_renaming = true;
    world.delay_percent = 5;
    spawn(on(3), rename_task);
    for (int i = 0; i < 60; i++) {
        pause_for(below(NS_PER_S / 10));
        const uint32_t epoch = take_snapshot(on(1), "s").epoch;
        EXPECT(!inode_of(".snapshots/s/a/f") != !inode_of(".snapshots/s/b/f"));
        OK(snapshot_remove(on(1), epoch));
    }
    is_renaming = false;
    world.delay_percent = 0;
    pause_for(10 * NS_PER_S);
}

static struct opener late;

static void write_late_task(struct fs *fs)
{
    OK(opener_write(&late, 0, pattern(2, 100), NO_ORIGIN));
    opener_sync(&late);
}

/* The write reaches only its own node's store, which then is away while the snapshot is taken and read. */
static void ignore_a_half_finished_write(void)
{
    OK(write_file(on(1), "half", 0, pattern(1, 100)));
    OK(opener_open(on(1), "half", OPEN_WRITE, 0, NO_FENCE, &late));
    world.lost_object = late.file->id;
    spawn(on(1), write_late_task);
    pause_for(NS_PER_S);
    power_off(1);
    world.lost_object = 0;
    take_snapshot(on(2), "s");
    expect_file(on(2), ".snapshots/s/half", pattern(1, 100));
    power_off(2);
    power_on(1);
    expect_file(on(1), ".snapshots/s/half", pattern(1, 100));
    power_on(2);
    await_health(on(1));
}

static void finish_a_write_after_the_cut(void)
{
    OK(write_file(on(1), "slow", 0, pattern(1, 100)));
    OK(opener_open(on(1), "slow", OPEN_WRITE, 0, NO_FENCE, &late));
    isolate(1, true);
    spawn(on(1), write_late_task);
    take_snapshot(on(2), "t");
    expect_file(on(2), ".snapshots/t/slow", pattern(1, 100));
    isolate(1, false);
    OK(opener_close(&late));
    expect_file(on(3), "slow", pattern(2, 100));
    expect_file(on(3), ".snapshots/t/slow", pattern(1, 100));
}

static void create_task(struct fs *fs)
{
    take_snapshot(fs, "unfinished");
}

static void outlive_the_creator(void)
{
    spawn(on(1), create_task);
    while (!on(2)->roster->snapshots.pending)
        pause_for(NS_PER_MS / 20);
    power_off(1);
    OK(write_file(on(2), "half", 0, pattern(3, 100)));
    EXPECT(!inode_of(".snapshots/unfinished"));
    power_on(1);
    await_health(on(1));
}

void scenario_snapshot_cut(void)
{
    start_cluster(3, 16 << 20, false);
    rename_across_cuts();
    ignore_a_half_finished_write();
    finish_a_write_after_the_cut();
    outlive_the_creator();
    remove_snapshots(on(1));
    expect_no_garbage(on(1), 0);
}

/* ---- space ---- */

static uint64_t held_kib(uint32_t epoch)
{
    struct array spaces = {0};
    uint64_t position = 0, bytes = 0;
    do {
        OK(snapshots_measure(on(2), &position, &spaces));
        EACH (const struct fs_snapshot_space, space, spaces) {
            bytes += space->epoch == epoch ? space->bytes : 0;
        }
    } while (position);
    array_free(&spaces);
    return bytes >> 10;
}

/* One message in twenty is lost without notice. */
static void measure_without_a_store(uint32_t epoch, uint64_t kib)
{
    power_off(3);
    for (uint32_t i = 0; i < 100; i++) {
        const uint64_t start = host_now();
        EXPECT(held_kib(epoch) == kib && host_now() - start < RPC_PATIENCE);
    }
    power_on(3);
    await_health(on(1));
}

static void measure(void)
{
    OK(write_file(on(1), "f", 0, pattern(1, 1 << 20)));
    const uint32_t first = take_snapshot(on(1), "first").epoch;
    OK(write_file(on(1), "f", 0, pattern(2, 256 << 10)));
    const uint32_t second = take_snapshot(on(1), "second").epoch;
    EXPECT(held_kib(first) == 256 && held_kib(second) == 0);
    measure_without_a_store(first, 256);
    OK(path_remove(on(1), "f", false));
    pause_for(NS_PER_S);
    EXPECT(held_kib(first) == 256 && held_kib(second) == 1024);
    remove_snapshots(on(1));
    EXPECT(count_chunks() == 0);
}

static void remove_on_a_full_disk(void)
{
    struct name name;
    uint32_t count = 0;
    for (size_t bytes = 200000; bytes > 100; bytes /= 8)
        do
            snprintf(name.text, sizeof name.text, "%u", count++);
        while (write_file(on(1), name.text, 0, pattern(1, bytes)) == E_OK);
    take_snapshot(on(1), "full");
    while (count--) {
        snprintf(name.text, sizeof name.text, "%u", count);
        if (inode_of(name.text))
            OK(path_remove(on(2), name.text, false));
    }
    pause_for(10 * NS_PER_S);
    expect_file(on(3), ".snapshots/full/0", pattern(1, 200000));
    remove_snapshots(on(1));
    OK(write_file(on(1), "f", 0, pattern(1, 5 << 20)));
    OK(path_remove(on(1), "f", false));
}

static uint32_t count_of_kind(enum fs_snapshot_kind kind)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < on(2)->roster->snapshots.count; i++)
        if (on(2)->roster->snapshots.at[i].kind == kind)
            count++;
    return count;
}

static void follow_a_schedule(void)
{
    struct fs_store_row sum;
    pause_for(NS_PER_S);
    take_snapshot(on(1), "manual");
    OK(write_file(on(1), "old", 0, pattern(1, 4 << 20)));
    OK(snapshots_set_schedule(on(3), 2, 1));
    pause_for(2 * HOUR + 60 * NS_PER_S);
    EXPECT(count_of_kind(FS_SNAPSHOT_HOURLY) == 2 && count_of_kind(FS_SNAPSHOT_DAILY) == 1 && !world.reports);
    const uint32_t newest = roster_cut(on(2)->roster);
    OK(path_remove(on(1), "old", false));
    OK(write_file(on(1), "new", 0, pattern(1, status_of(on(1), &sum).free_bytes - (200 << 10))));
    pause_for(11 * MINUTE);
    EXPECT(world.reports >= 3 && !roster_snapshot(on(2)->roster, newest) && count_of_kind(FS_SNAPSHOT_MANUAL) == 1);
    EXPECT(status_of(on(1), &sum).free_bytes > 4 << 20 && count_of_kind(FS_SNAPSHOT_HOURLY) == 1);
    OK(snapshots_set_schedule(on(3), 0, 0));
}

static void expire_when_unused(void)
{
    struct opener o;
    uint32_t epoch;
    OK(snapshot_create(on(3), "t", FS_SNAPSHOT_TEMPORARY, &epoch));
    OK(opener_open(on(3), ".snapshots/t", OPEN_READ, 0, NO_FENCE, &o));
    pause_for(200 * NS_PER_S);
    EXPECT(count_of_kind(FS_SNAPSHOT_TEMPORARY) == 1);
    OK(opener_close(&o));
    pause_for(80 * NS_PER_S);
    EXPECT(count_of_kind(FS_SNAPSHOT_TEMPORARY) == 0);
}

void scenario_snapshot_space(void)
{
    start_cluster(3, 8 << 20, false);
    measure();
    remove_on_a_full_disk();
    follow_a_schedule();
    expire_when_unused();
    remove_snapshots(on(1));
    expect_no_garbage(on(1), 0);
}
