/* What a store does with its disk unasked: it discards freed space, and probes an idle disk. One node has the only
 * copy. */
#include "heal/heal.h"
#include "quorum/garbage.h"
#include "sim.h"
#include "store/scratch.h"

#define MIB   (1ull << 20)
#define SLOTS 32u

static struct disk *disk;

static void write_and_remove(uint64_t bytes)
{
    OK(write_file(on(1), "removed", 0, pattern(1, bytes)));
    OK(path_remove(on(1), "removed", false));
    reaper_flush(on(1));
}

static void await_discards(void)
{
    disk->discards = disk->discarded_bytes = 0;
    pause_for(MINUTE);
}

static void borrow(struct scratch_place *places)
{
    for (uint32_t i = 0; i < SLOTS; i++) {
        places[i] = (struct scratch_place){0};
        OK(scratch_store(on(1), &places[i], pattern(i, SCRATCH_SLOT_BYTES)));
    }
}

static void reuse_scratch_slots(void)
{
    static uint8_t data[SCRATCH_SLOT_BYTES];
    struct scratch_place places[SLOTS];
    borrow(places);
    for (uint32_t i = 0; i < SLOTS; i++)
        scratch_release(on(1), places[i]);
    borrow(places);
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_discards();
    for (uint32_t i = 0; i < SLOTS; i++)
        OK(scratch_load(on(1), places[i], data));
    scratch_release_all(on(1));
    await_discards();
    EXPECT(disk->discarded_bytes >= (uint64_t)SLOTS * SCRATCH_SLOT_BYTES);
}

static void expect_kept(void)
{
    if (on(1))
        power_off(1);
    power_on(1);
    expect_file(on(1), "kept", pattern(2, 8 * MIB));
}

/* The file fits only into blocks that still wait for their discard. */
static void reuse_blocks(void)
{
    write_and_remove(10 * MIB);
    OK(write_file(on(1), "kept", 0, pattern(2, 8 * MIB)));
    await_discards();
    expect_kept();
}

static void cut_each_flush_of_the_checkpoint(void)
{
    for (uint32_t flush = 1; flush <= 3; flush++) {
        write_and_remove(2 * MIB);
        pause_for(2 * NS_PER_S);
        disk->flushes_until_cut = flush;
        await_discards();
        EXPECT(!on(1));
        expect_kept();
        await_discards();
    }
}

/* Returns the bytes that it discards. */
static uint64_t scrub_after_restart(err_t scratch_held_error)
{
    world.scratch_held_error = scratch_held_error;
    expect_kept();
    await_discards();
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_discards();
    return disk->discarded_bytes;
}

static void refuse(err_t err, uint64_t later_attempts)
{
    const uint32_t mounts = on(1)->drives->replica.store->doubts_raised;
    disk->discard_error = err;
    for (uint32_t round = 0; round < 2; round++) {
        write_and_remove(2 * MIB);
        await_discards();
        EXPECT(disk->discards == (round ? later_attempts : 1));
    }
    EXPECT(on(1)->drives->replica.store->doubts_raised == mounts);
}

static void break_while_idle(void)
{
    pause_for(5 * MINUTE + below(MINUTE));
    EXPECT(on(1)->drives->replica.store->format);
    disk->broken = true;
    pause_for(MINUTE + NS_PER_S); /* with the retries */
    EXPECT(!on(1)->drives->replica.store->format);
}

void scenario_discards(void)
{
    start_cluster(1, 16 * MIB, false);
    disk = disk_in(1, 0);
    reuse_blocks();
    cut_each_flush_of_the_checkpoint();
    write_and_remove(4 * MIB);
    await_discards();
    EXPECT(disk->discarded_bytes > 3 * MIB && disk->discards <= 2); /* less than 1 MiB waits for the next batch */
    await_discards();
    EXPECT(!disk->discards);
    EXPECT(scrub_after_restart(E_TIMED_OUT) == 0);
    EXPECT(scrub_after_restart(E_OK) > 6 * MIB);
    reuse_scratch_slots();
    refuse(E_IO, 1);
    refuse(E_NOT_SUPPORTED, 0);
    expect_kept();
    break_while_idle();
}
