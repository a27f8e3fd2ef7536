/* What happens to a cluster over the years: wrong dates, long repairs, replaced disks and everyday work. */
#include "sim.h"
#include "snapshots/catalog.h"

#define MIB (1ull << 20)
#define DAY (24 * 60 * MINUTE)

static struct store *store_of(uint32_t node)
{
    return on(node)->drives[0].replica.store;
}

/* ---- dates ---- */

/* Day 0 is 2023-11-14. */
static void set_day(int64_t day)
{
    world.calendar_offset = (uint64_t)day * DAY;
    pause_for(30 * NS_PER_S);
}

static bool has_daily(const char *date)
{
    char name[32];
    snprintf(name, sizeof name, "daily-%s", date);
    return roster_snapshot_named(on(1)->roster, name);
}

static uint32_t count_snapshots(void)
{
    return on(1)->roster->snapshots.count;
}

void scenario_wrong_dates(void)
{
    start_cluster(3, 16 * MIB, false);
    OK(write_file(on(1), "file", 0, pattern(1, 100)));
    OK(snapshots_set_schedule(on(1), 0, 2));
    for (int64_t day = 0; day <= 2; day++)
        set_day(day);
    EXPECT(count_snapshots() == 2 && !world.reports);

    const int64_t wrong_days[] = {24000, -8000, 500, -30, 9000, -2000, 40, -7};
    for (size_t i = 0; i < sizeof wrong_days / sizeof *wrong_days; i++) {
        set_day(wrong_days[i]);
        if (below(2)) { /* the next server cannot know that the date has changed */
            power_off(1);
            power_on(1);
            pause_for(30 * NS_PER_S);
        }
        EXPECT(has_daily("2023-11-15") && has_daily("2023-11-16") && count_snapshots() <= 6 && world.reports == i + 1);
    }

    set_day(3);
    EXPECT(has_daily("2023-11-16") && has_daily("2023-11-17"));
    for (int64_t day = 4; day <= 5; day++)
        set_day(day);
    EXPECT(count_snapshots() == 2 && has_daily("2023-11-18") && has_daily("2023-11-19"));

    for (int64_t week = 1; week <= 8; week++) /* the cluster runs on one day of each week */
        set_day(5 + 7 * week);
    EXPECT(count_snapshots() == 6 && has_daily("2023-12-10") && has_daily("2024-01-14"));
}

/* ---- repair ---- */

static uint64_t slow_network(uint32_t from, const struct envelope *envelope)
{
    return from == envelope->node ? 0 : 100 * NS_PER_MS;
}

static uint64_t replace_disk(uint32_t node)
{
    const uint64_t old = store_of(node)->id;
    power_off(node);
    blank_disk(node);
    power_on(node);
    return old;
}

static struct usage usage_on(uint32_t node)
{
    return store_of(node) && store_of(node)->format ? store_of(node)->format->usage(store_of(node)) : (struct usage){0};
}

/* A minute stands for an hour. The first file cannot be repaired, and chunks come after all inodes. */
void scenario_long_repair(void)
{
    struct file_attributes first;
    char name[16];
    uint32_t minutes = 0;
    world.keeps_order = true;
    start_cluster(3, 64 * MIB, false);
    for (uint32_t i = 0; i < 1200; i++) {
        snprintf(name, sizeof name, "%u", i);
        OK(write_file(on(1), name, 0, pattern(i, i == 1199 ? MIB : 8)));
    }
    OK(path_describe(on(1), "0", &first));
    await_health(on(1));
    world.lost_object = first.inode;
    world.delay_of = slow_network;
    (void)replace_disk(3);
    do {
        EXPECT(++minutes < 20);
        pause_for(MINUTE);
        snprintf(name, sizeof name, "s%u", minutes);
        (void)take_snapshot(on(1), name);
    } while (usage_on(3).chunks < usage_on(1).chunks);
    host_log(on(1), "the repair took %u minutes", minutes);
    EXPECT(minutes > 2 && usage_on(3).registers + 1 >= usage_on(1).registers && roster_changing(on(1)->roster));

    pause_for(5 * MINUTE);
    world.lost_object = 0;
    for (minutes = 0; roster_changing(on(1)->roster); pause_for(MINUTE)) { /* only the gaps are visited again */
        EXPECT(++minutes <= 3);
        snprintf(name, sizeof name, "t%u", minutes);
        (void)take_snapshot(on(1), name);
    }
    world.delay_of = NULL;
    await_health(on(1));
    EXPECT(usage_on(3).registers == usage_on(1).registers);
}

/* ---- marks ---- */

void scenario_former_marks(void)
{
    start_cluster(4, 16 * MIB, false);
    OK(write_file(on(1), "file", 0, pattern(1, MIB)));
    await_health(on(1));
    const uint32_t replaced = 1 + (uint32_t)below(4);
    EXPECT(has_mark(store_of(replaced)->id));
    const uint64_t old = replace_disk(replaced);
    await_health(on(1));
    pause_for(MINUTE);
    EXPECT(!has_mark(old));

    const uint64_t absent = store_of(4)->id;
    power_off(4);
    pause_for(10 * NS_PER_S);
    (void)take_snapshot(on(1), "new-epoch");
    pause_for(30 * NS_PER_S);
    EXPECT(has_mark(absent));
    for (uint32_t node = 1; node <= 3; node++)
        EXPECT(has_mark(store_of(node)->id));
}

/* ---- everyday work ---- */

/* As a job leaves a log and a result, which are read on another node and later expire. */
static void work_once(uint32_t round, struct slice data)
{
    struct fs *here = on(1 + round % 3), *there = on(1 + (round + 1) % 3);
    char log[32];
    struct opener o;
    snprintf(log, sizeof log, "logs/%u", round);
    OK(write_file(here, log, OPEN_APPEND, data));
    expect_file(there, log, data);
    OK(write_file(here, "history", OPEN_APPEND, (struct slice){data.at, 150}));
    OK(write_as(here, OWNER_ACCOUNT_FIRST, "new", 0, 100));
    OK(path_rename(here, "new", "latest"));
    OK(opener_open(there, "latest", OPEN_READ, 0, NO_FENCE, &o));
    OK(lock_whole(&o, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_close(&o));
    snprintf(log, sizeof log, "logs/%u", round - 50);
    OK(round < 50 ? E_OK : path_remove(there, log, false));
    if (round % 100 == 0) {
        take_snapshot(here, "round");
        remove_snapshots(here);
    }
}

static uint64_t heap_after_work(uint32_t first, uint32_t end)
{
    const struct slice data = pattern(1, 700);
    for (uint32_t round = first; round < end; round++)
        work_once(round, data);
    pause_for(2 * MINUTE);
    host_log(on(1), "the servers hold %lu bytes after %u rounds", world.heap_bytes, end);
    return world.heap_bytes;
}

/* The caches are small here, and full after the first rounds. What grows later is a leak. */
void scenario_everyday_work(void)
{
    start_cluster(3, 16 * MIB, false);
    OK(make_directory(on(1), "logs"));
    const uint64_t early = heap_after_work(0, 1000);
    EXPECT(heap_after_work(1000, 3000) < early + early / 8);
}
