/* A single node with several disks. */
#include "quorum/garbage.h"
#include "sim.h"

#define MIB        (1ull << 20)
#define DISK_BYTES (16 * MIB)
#define FILE_BYTES 200000u

static uint32_t files, node = 1;

static struct name name_of(uint32_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%u", file);
    return name;
}

static err_t write_more(uint32_t count)
{
    for (; count > 0; count--, files++)
        TRY(write_file(on(node), name_of(files).text, 0, pattern(files, FILE_BYTES)));
    return E_OK;
}

static void keep_files(uint32_t count)
{
    while (files > count)
        OK(path_remove(on(node), name_of(--files).text, false));
    reaper_flush(on(node));
    pause_for(10 * NS_PER_S);
}

/* Also reads all files. */
static struct fs_status expect_state(uint32_t stores, uint32_t replicas, enum fs_health health)
{
    pause_for(3 * MINUTE);
    const struct fs_status s = status_of(on(node), &(struct fs_store_row){0});
    const struct roster *roster = on(node)->roster;
    if (roster_changing(roster) || roster->current.count != stores || s.replicas != replicas || s.health != health)
        fail("%u stores, %u replicas and health %u instead of %u, %u and %u", roster->current.count, s.replicas,
             s.health, stores, replicas, health);
    for (uint32_t file = 0; file < files; file++)
        expect_file(on(node), name_of(file).text, pattern(file, FILE_BYTES));
    return s;
}

static void reboot(void)
{
    power_off(node);
    power_on(node);
}

static void grow_to(uint32_t disks)
{
    while (world.nodes[node].more_count + 1 < disks)
        add_disk(node, DISK_BYTES);
    OK(drives_scan(on(node)));
}

static void writer_task(struct fs *unused)
{
    OK(write_more(3));
}

static void cut_power_under_writes(void)
{
    spawn(on(node), writer_task);
    pause_for(below(100 * NS_PER_MS));
    reboot();
}

/* No write fails meanwhile. */
static void lose_a_disk(uint32_t disks)
{
    struct disk *disk = disk_in(node, (uint32_t)below(disks));
    disk->broken = true;
    OK(write_more(2));
    cut_power_under_writes();
    expect_state(disks == 3 ? 3 : disks - 1, disks == 2 ? 1 : 3, disks > 3 ? FS_HEALTHY : FS_DEGRADED);
    power_off(node);
    disk->broken = false;
    if (below(2))
        erase_disk(disk);
    power_on(node);
}

/* The tables go with it, and the machine may get another number in its new cluster. */
static void lose_the_log_disk(void)
{
    power_off(node);
    blank_disk(node);
    world.roster = NULL;
    world.roster_revision = 0;
    array_free(&world.marks);
    if (below(2)) {
        const struct node other = world.nodes[3 - node];
        world.nodes[3 - node] = world.nodes[node];
        world.nodes[node] = other;
        node = 3 - node;
    }
    power_on(node);
    OK(volume_open(on(node)));
}

void scenario_mirrored_disks(void)
{
    static const uint32_t sizes[] = {2, 3, 12};
    start_cluster(2, DISK_BYTES, false);
    power_off(2);
    if (below(2))
        add_disk(1, DISK_BYTES);
    OK(write_more(5));
    take_snapshot(on(1), "s");
    EACH (const uint32_t, disks, SLICE_OF(sizes)) {
        const uint32_t replicas = (uint32_t)smaller(*disks, 3);
        grow_to(*disks);
        pause_for(below(3 * NS_PER_S));
        cut_power_under_writes();
        const uint64_t raw_bytes = expect_state(*disks, replicas, FS_HEALTHY).total_bytes * replicas;
        EXPECT(raw_bytes < *disks * DISK_BYTES && raw_bytes > *disks * (DISK_BYTES - 2 * MIB));
        lose_a_disk(*disks);
        expect_state(*disks, replicas, FS_HEALTHY);
        lose_the_log_disk();
        expect_state(*disks, replicas, FS_HEALTHY);
    }
    power_on(3 - node);
    OK(write_more(2));
    expect_state(13, 2, FS_HEALTHY);
    expect_file(on(3 - node), ".snapshots/s/file0", pattern(0, FILE_BYTES));
    remove_snapshots(on(node));
    expect_no_garbage(on(node), 0);
}

static void keep_capacity_after_an_upgrade(void)
{
    start_cluster(1, DISK_BYTES, false);
    OK(mirroring_switch(on(1), false)); /* as in the roster of release 0.5 */
    add_disk(1, DISK_BYTES);
    OK(write_more(5));
    reboot();
    expect_state(2, 1, FS_HEALTHY);
    OK(write_more(85));
    EXPECT_ERROR(mirroring_switch(on(1), true), E_FULL);
    keep_files(50);
    OK(mirroring_switch(on(1), true));
    expect_state(2, 2, FS_HEALTHY);
}

void scenario_mirror_choice(void)
{
    keep_capacity_after_an_upgrade();
    OK(departure_drain_disk(on(1), number_of(1), "disk1", false));
    expect_state(1, 1, FS_HEALTHY);
    OK(departure_drain_disk(on(1), number_of(1), "disk1", true));
    add_disk(1, DISK_BYTES / 2);
    grow_to(3);
    expect_state(2, 2, FS_HEALTHY);
    EXPECT(world.reports == 1);
    for (; files && on(1)->roster->target.count == 2; pause_for(MINUTE))
        keep_files(files - 1);
    const struct fs_status shrunk = expect_state(3, 3, FS_HEALTHY);
    EXPECT(shrunk.total_bytes < DISK_BYTES / 2 && shrunk.free_bytes > shrunk.total_bytes / 12 && world.reports == 2);
    OK(departure_drain_disk(on(1), number_of(1), "disk2", false));
    grow_to(5);
    expect_state(4, 3, FS_HEALTHY);
    EXPECT_ERROR(write_more(150 - files), E_FULL);
    OK(mirroring_switch(on(1), false));
    EXPECT(expect_state(4, 1, FS_HEALTHY).free_bytes > 2 * DISK_BYTES);
    OK(write_more(20));
}

/* The smallest disk is full first, and then misses far more than its reserve can hold. */
void scenario_unmirror_full_disk(void)
{
    const uint32_t disks = 3 + (uint32_t)below(2);
    start_cluster(1, DISK_BYTES, false);
    grow_to(disks - 1);
    add_disk(1, DISK_BYTES * 3 / 4);
    grow_to(disks);
    OK(write_more(1));
    expect_state(disks, 3, FS_HEALTHY);
    EXPECT_ERROR(write_more(150), E_FULL);
    disk_in(1, disks - 1)->broken = true;
    files++;
    OK(write_file(on(1), name_of(files - 1).text, OPEN_TRUNCATE, pattern(files - 1, FILE_BYTES)));
    OK(write_more(12));
    disk_in(1, disks - 1)->broken = false;
    pause_for(below(10 * NS_PER_S));
    OK(mirroring_switch(on(1), false));
    if (below(2)) {
        pause_for(below(4 * NS_PER_S));
        reboot();
    }
    expect_state(disks, 1, FS_HEALTHY);
    OK(write_more(20));
}
