/* Nodes with several disks. */
#include "quorum/survey.h"
#include "sim.h"

#define MIB        (1ull << 20)
#define FILE_BYTES 200000u

static uint64_t files;

static struct name name_of(uint64_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%lu", file);
    return name;
}

static void write_more(uint32_t count)
{
    for (; count > 0; count--, files++)
        OK(write_file(on(1), name_of(files).text, 0, pattern(files, FILE_BYTES)));
}

static void expect_all(uint32_t node)
{
    for (uint64_t file = 0; file < files; file++)
        expect_file(on(node), name_of(file).text, pattern(file, FILE_BYTES));
}

static void expect_distinct_nodes(const struct roster *roster)
{
    for (uint64_t id = 1; id < 500; id++) {
        const struct placement p = roster_place(roster, id);
        EXPECT(p.count == members_replicas(&roster->current));
        for (uint32_t i = 0; i < p.count; i++)
            for (uint32_t k = 0; k < i; k++)
                EXPECT(p.replicas[i].node != p.replicas[k].node);
    }
}

static void await_stores(uint32_t count)
{
    for (uint32_t seconds = 0; on(1)->roster->current.count != count; seconds++, pause_for(NS_PER_S))
        EXPECT(seconds < 300);
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == count);
    expect_distinct_nodes(on(1)->roster);
}

static void start_with_disks(uint32_t nodes, uint32_t disks)
{
    start_cluster(nodes, 16 * MIB, false);
    for (uint32_t node = 1; node <= nodes; node++)
        for (uint32_t i = 1; i < disks; i++)
            add_disk(node, 16 * MIB);
    write_more(10);
    await_stores(nodes * disks);
}

static void reboot_with_swapped(uint32_t node, uint32_t drive, uint32_t other_node, uint32_t other_drive)
{
    power_off(node);
    power_off(other_node);
    const struct disk first = *disk_in(node, drive);
    *disk_in(node, drive) = *disk_in(other_node, other_drive);
    *disk_in(other_node, other_drive) = first;
    power_on(node);
    if (other_node != node)
        power_on(other_node);
}

void scenario_disk_and_node(void)
{
    struct fs_store_row sum;
    start_with_disks(3, 3);
    EXPECT(status_of(on(1), &sum).total_bytes > 40 * MIB);
    struct disk *lost = disk_in(2, (uint32_t)below(3));
    lost->broken = true;
    write_more(10);
    EXPECT(status_of(on(1), &sum).health == FS_DEGRADED);
    await_stores(8);
    power_off(3);
    write_more(10);
    pause_for(2 * MINUTE);
    EXPECT(on(1)->roster->target.count == 8);
    expect_all(2);
    power_on(3);
    await_stores(8);
    power_off(2);
    lost->broken = false;
    erase_disk(lost);
    power_on(2);
    await_stores(9);
    expect_all(3);
    pause_for(10 * MINUTE); /* a disk also fails while no request needs it */
    disk_in(1, (uint32_t)below(3))->broken = true;
    await_stores(8);
    expect_all(1);
    expect_no_garbage(on(1), 0);
}

void scenario_stalled_disk(void)
{
    struct fs_status status;
    struct array rows = {0};
    uint32_t up = 0;
    start_with_disks(3, 3);
    struct disk *disk = disk_in(1 + (uint32_t)below(3), (uint32_t)below(3));
    disk->stalled = true;
    write_more(10);
    pause_for(10 * NS_PER_S);
    const uint64_t start = host_now();
    write_more(10);
    OK(inspect_status(on(1), &status, &rows));
    EXPECT(host_now() - start < 4 * NS_PER_S);
    EACH (const struct fs_store_row, row, rows) {
        if (row->state == FS_STORE_UP)
            up++;
    }
    EXPECT(up == 8 && status.health == FS_DEGRADED);
    await_stores(8);
    disk->stalled = false;
    await_stores(9);
    expect_all(2);
    array_free(&rows);
}

void scenario_drained_disk(void)
{
    struct departure departure;
    start_with_disks(3, 2);
    EXPECT_ERROR(departure_drain_disk(on(3), number_of(2), "disk2", false), E_NOT_FOUND);
    OK(departure_drain_disk(on(3), number_of(2), "disk0", false));
    EXPECT_ERROR(departure_drain_disk(on(3), number_of(2), "disk1", false), E_BUSY);
    write_more(5);
    reboot_with_swapped(2, 0, 2, 1);
    await_stores(5);
    EXPECT(!roster_has_store(on(1)->roster, on(2)->drives[1].replica.store->id));
    OK(departure_drain_disk(on(3), number_of(2), "disk1", true));
    await_stores(6);
    write_more(75);
    EXPECT_ERROR(departure_drain_disk(on(3), number_of(2), "disk0", false), E_FULL);
    const uint32_t epoch = on(1)->roster->epoch;
    world.nodes[3].drained = true;
    await_stores(6);
    OK(departure_ask(on(1), number_of(3), FS_DEPART_DRAIN, &departure));
    EXPECT(departure.verdict == FS_DEPARTURE_READY && strstr(departure.words, "2 replicas") &&
           on(1)->roster->epoch == epoch);
    power_off(3);
    expect_all(2);
}

/* Disks add room, and only nodes add replicas. */
void scenario_few_nodes(void)
{
    struct fs_store_row sum;
    const uint32_t nodes = 1 + (uint32_t)below(4);
    for (uint32_t node = 1; node <= nodes; node++)
        world.nodes[node].domain = node % 2 ? "a" : "b";
    start_with_disks(nodes, 1);
    for (uint32_t node = 1; node <= nodes; node++)
        add_disk(node, 64 * MIB);
    await_stores(2 * nodes);
    const struct fs_status status = status_of(on(1), &sum);
    EXPECT(status.replicas == smaller(nodes, 3) && status.total_bytes > 70 * MIB);
    write_more(200);
    if (nodes > 1) {
        power_off(2);
        blank_disk(2);
        power_on(2);
        await_stores(2 * nodes);
    }
    expect_all(nodes);
}

void scenario_moved_disks(void)
{
    start_with_disks(3 + (uint32_t)below(2), 2);
    const uint32_t epoch = on(1)->roster->epoch, count = 2 * world.count;
    power_off(2);
    add_disk(2, 16 * MIB);
    memcpy(disk_in(2, 2)->cache, disk_in(2, 0)->medium, 16 * MIB);
    power_on(2);
    await_stores(count);
    EXPECT(on(1)->roster->epoch == epoch);
    EXPECT(!on(2)->drives[0].replica.store->format != !on(2)->drives[2].replica.store->format);
    power_off(2);
    world.nodes[2].more_count--;
    power_on(2);
    await_stores(count);
    reboot_with_swapped(2, (uint32_t)below(2), 3, (uint32_t)below(2));
    write_more(5);
    await_stores(count);
    power_off(3);
    world.nodes[3].more_count--;
    power_on(3);
    await_stores(count - 1);
    power_off(2);
    expect_all(3);
}

/* Plans for 64 nodes with 16 disks of 20 TB, without running them. */
void scenario_largest_roster(void)
{
    enum { NODES = 64, DISKS = 16, SAMPLES = 60000 };
    static struct roster blank = {.volume = 1, .in_memory = true}, planned;
    static const bool overdue[FS_MEMBERS_MAX];
    static uint32_t held[NODES * DISKS];
    struct array survey = {0};
    for (uint32_t i = 0; i < NODES * DISKS; i++) {
        const struct surveyed row = {.node = {.node = 1 + i / DISKS, .up = true},
                                     .report = {.store = 1 + i,
                                                .flags = REPORT_MOUNTED,
                                                .row = {.node = 1 + i / DISKS, .total_bytes = 20000000000000}},
                                     .has_siblings = true};
        array_add(&survey, SLICE_OF(row));
    }
    EXPECT(plan_next_roster(&blank, &survey, overdue, &planned));
    const struct roster *roster = roster_decode(buffer_slice(roster_encode(&planned)));
    EXPECT(roster && roster->current.count == NODES * DISKS && !plan_next_roster(roster, &survey, overdue, &planned));
    expect_distinct_nodes(roster);
    for (uint64_t id = 1; id <= SAMPLES; id++) {
        const struct placement p = roster_place(roster, id);
        for (uint32_t i = 0; i < p.count; i++)
            held[p.replicas[i].store - 1]++;
    }
    for (uint32_t i = 0; i < NODES * DISKS; i++)
        EXPECT(held[i] > 2 * SAMPLES / (NODES * DISKS) && held[i] < 4 * SAMPLES / (NODES * DISKS));
    array_free(&survey);
}
