/* Which scheduled snapshots expire when four nodes run short of space, and when. */
#include "files/accounts/reserve.h"
#include "quorum/garbage.h"
#include "sim.h"
#include "snapshots/catalog.h"

#define MIB (1u << 20)

static uint32_t files;

static struct name name_of(uint32_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%u", file);
    return name;
}

static void write_one(void)
{
    OK(write_file(on(1), name_of(files++).text, 0, pattern(1, 128 << 10)));
}

static uint64_t used_percent(void)
{
    const struct fs_status status = status_of(on(1), &(struct fs_store_row){0});
    return 100 - 100 * status.free_bytes / status.total_bytes;
}

static void fill_as_account(void)
{
    while (reserve_check(on(1)) == E_OK)
        write_one();
}

/* Removes only files that are newer than all snapshots. */
static void set_usage(uint64_t percent)
{
    for (; used_percent() > percent; reaper_flush(on(1)))
        OK(path_remove(on(1), name_of(--files).text, false));
    while (used_percent() < percent)
        write_one();
}

static void take_daily(const char *name)
{
    uint32_t epoch;
    OK(snapshot_create(on(1), name, FS_SNAPSHOT_DAILY, &epoch));
}

/* Each snapshot's name is one letter. */
static void expect_after(uint32_t minutes, const char *names)
{
    char found[FS_SNAPSHOTS_MAX + 1] = "";
    pause_for(minutes * MINUTE);
    for (uint32_t i = 0; i < on(1)->roster->snapshots.count; i++)
        found[i] = on(1)->roster->snapshots.at[i].name[0];
    if (strcmp(found, names) != 0)
        fail("the snapshots are '%s' instead of '%s'", found, names);
}

static void outage_spares_snapshots(void)
{
    set_usage(69);
    power_off(4);
    expect_after(12, "a");
    EXPECT(world.reports || used_percent() > 90); /* the repair either just fits, or is reported as blocked */
    fill_as_account();
    expect_after(12, "a");
    power_on(4);
    pause_for(MINUTE);
    await_health(on(1));
}

/* The daily snapshot has a later version of the file, with nearly the same chunks. */
static void manual_snapshot_holds_the_space(void)
{
    set_usage(50);
    OK(write_file(on(1), "large", 0, pattern(2, 3 * MIB)));
    const uint32_t manual = take_snapshot(on(1), "m").epoch;
    take_daily("b");
    OK(write_file(on(1), "large", 0, pattern(3, 10)));
    take_daily("c");
    OK(path_remove(on(1), "large", false));
    reaper_flush(on(1));
    take_daily("d");
    fill_as_account();
    expect_after(12, "ambcd");
    set_usage(80);
    OK(snapshot_remove(on(1), manual));
    expect_after(1, "abcd");
}

static void expiry_unblocks_writes(void)
{
    fill_as_account();
    expect_after(9, "abcd");
    expect_after(2, "ad");
    OK(reserve_check(on(1)));
}

static void expiry_unblocks_repair(void)
{
    set_usage(60);
    OK(write_file(on(1), "large", 0, pattern(2, 4 * MIB)));
    take_daily("e");
    OK(path_remove(on(1), "large", false));
    power_off(4);
    expect_after(9, "ade");
    EXPECT(on(1)->roster->target.count == 4);
    expect_after(2, "ad");
    await_health(on(1));
}

void scenario_shortage(void)
{
    start_cluster(4, 16 * MIB, false);
    OK(write_file(on(1), "thesis", 0, pattern(4, 100)));
    await_health(on(1));
    take_daily("a");
    OK(path_remove(on(1), "thesis", false));
    outage_spares_snapshots();
    manual_snapshot_holds_the_space();
    expiry_unblocks_writes();
    expiry_unblocks_repair();
    expect_file(on(2), ".snapshots/a/thesis", pattern(4, 100));
}
