/* Scratch blocks in the stores' free space. Node 1 borrows; a power cycle that keeps its places stands for a restart of
 * the server. */
#include "store/scratch.h"
#include "files/accounts/reserve.h"
#include "quorum/chunk.h"
#include "quorum/fanout.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "sim.h"

#define MIB        (1ull << 20)
#define FILE_BYTES 200000u

static uint64_t files, version;

static struct scratch_place *place_of(size_t block)
{
    return (struct scratch_place *)world.scratch_places.at + block;
}

static size_t block_count(void)
{
    return world.scratch_places.bytes / sizeof(struct scratch_place);
}

static struct slice data_of(size_t block)
{
    return pattern(version << 32 | block, block % 5 ? SCRATCH_SLOT_BYTES : 3 * BLOCK_BYTES);
}

/* Returns how many it got. */
static size_t borrow(size_t most)
{
    for (size_t count = 0; count < most; count++) {
        struct scratch_place place = {0};
        if (scratch_store(on(1), &place, data_of(block_count())) != E_OK)
            return count;
        array_add(&world.scratch_places, SLICE_OF(place));
    }
    return most;
}

/* Returns how many it could not. */
static size_t rewrite_all(void)
{
    size_t failed = 0;
    version++;
    for (size_t block = 0; block < block_count(); block++)
        if (scratch_store(on(1), place_of(block), data_of(block)) != E_OK)
            failed++;
    return failed;
}

static void return_all(void)
{
    for (size_t block = 0; block < block_count(); block++)
        scratch_release(on(1), *place_of(block));
    array_free(&world.scratch_places);
    pause_for(NS_PER_S);
}

static size_t count_lost(void)
{
    static uint8_t data[SCRATCH_SLOT_BYTES];
    size_t lost = 0;
    for (size_t block = 0; block < block_count(); block++) {
        const uint64_t began = host_now();
        const err_t err = scratch_load(on(1), *place_of(block), data);
        EXPECT(err == E_IO || slices_equal((struct slice){data, place_of(block)->bytes}, data_of(block)));
        EXPECT(host_now() < began + PATIENCE + NS_PER_S);
        if (err != E_OK)
            lost++;
    }
    return lost;
}

static struct name name_of(uint64_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%lu", file);
    return name;
}

static err_t write_more(uint64_t count)
{
    for (; count > 0; count--, files++)
        TRY(write_file(on(1), name_of(files).text, 0, pattern(files, FILE_BYTES)));
    return E_OK;
}

static void restart(void)
{
    OK(host_disk_flush(on(1), 0));
    power_off(1);
    power_on(1);
}

static uint64_t free_bytes(void)
{
    struct store *s = on(1)->drives->replica.store;
    return s->format->usage(s).free_bytes;
}

/* As a repair does it. */
static err_t copy_chunk(void)
{
    const uint64_t id = fs_take_ids(on(1), 1);
    struct fanout put;
    fanout_begin(&put, on(1), RPC_PUT, id, chunk_make((struct chunk_header){.id = id}, pattern(id, CHUNK_BYTES)));
    fanout_send(&put, fanout_all(&put));
    const err_t err = fanout_wait_quorum(&put);
    fanout_end(&put);
    return err;
}

void scenario_scratch(void)
{
    start_cluster(1, 32 * MIB, false);
    OK(write_more(1));
    await_health(on(1));
    const uint64_t flushes = disk_in(1, 0)->flushes, most = borrow(SIZE_MAX);
    EXPECT(most * SCRATCH_SLOT_BYTES > 24 * MIB && disk_in(1, 0)->flushes < flushes + 8);
    EXPECT(!rewrite_all());
    OK(write_more(5));
    restart();
    OK(write_more(5));
    EXPECT(!borrow(1) && !count_lost());

    array_free(&world.scratch_places); /* a reboot */
    restart();
    EXPECT(borrow(SIZE_MAX) > most - 48);
    array_free(&world.scratch_places); /* a restart of the borrower */
    scratch_release_all(on(1));
    pause_for(NS_PER_S);
    EXPECT(borrow(SIZE_MAX) > most - 48);
    return_all();

    EXPECT(borrow(256) == 256);
    while (reserve_check(on(1)) == E_OK) /* as an account */
        OK(write_more(1));
    EXPECT(!count_lost() && free_bytes() > 17 * MIB && free_bytes() < 18 * MIB);
    while (free_bytes() > 16 * MIB + MIB / 2)
        OK(write_more(1));
    for (uint32_t i = 0; i < 30; i++, reaper_flush(on(1)))
        OK(write_file(on(1), name_of(i).text, OPEN_TRUNCATE, pattern(i, FILE_BYTES)));
    EXPECT(!count_lost());
    EXPECT_ERROR(write_more(100), E_FULL);
    for (uint32_t i = 0; write_file(on(1), name_of(1000 + i).text, 0, pattern(i, 2500)) != E_FULL; i++)
        EXPECT(i < 1000);
    EXPECT(status_of(on(1), &(struct fs_store_row){0}).free_bytes < MIB / 2);
    for (uint32_t i = 0; copy_chunk() != E_FULL; i++)
        EXPECT(i < 10);
    EXPECT(!count_lost() && !rewrite_all());
    restart();
    for (uint64_t file = 0; file < files; file++)
        expect_file(on(1), name_of(file).text, pattern(file, FILE_BYTES));
}

static void await_stores(uint32_t count)
{
    for (uint32_t seconds = 0; on(1)->roster->current.count != count; seconds++, pause_for(NS_PER_S))
        EXPECT(seconds < 3600);
    await_health(on(1));
}

static void start_with_two_disks(uint64_t bytes)
{
    start_cluster(3, bytes, false);
    for (uint32_t node = 1; node <= 3; node++)
        add_disk(node, bytes);
    OK(write_more(1));
    await_stores(6);
}

static size_t count_in(uint32_t drive)
{
    size_t count = 0;
    for (size_t block = 0; block < block_count(); block++)
        if (place_of(block)->store == on(1)->drives[drive].replica.store->id)
            count++;
    return count;
}

void scenario_scratch_and_repair(void)
{
    start_with_two_disks(32 * MIB);
    OK(write_more(35));
    EXPECT(borrow(SIZE_MAX) > 100 && count_in(0) > 40 && count_in(1) > 40);
    disk_in(1, 1)->broken = true;
    await_stores(5);
    EXPECT(count_lost() == count_in(1));
}

/* The borrower does not answer during one mount, so the store uses its slots. */
static void miss_a_mount(void)
{
    EXPECT(borrow(4) == 4);
    const struct array places = world.scratch_places;
    world.scratch_places = (struct array){0};
    restart();
    OK(write_more(40));
    world.scratch_places = places;
    await_health(on(1));
    restart();
    EXPECT(count_lost() == 4 && !rewrite_all() && !count_lost());
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    EXPECT(!on(1)->drives->sweep.progress.corrupt);
}

/* /data grows after the slots were lent, so the repair must wait for them. */
void scenario_repair_spares_scratch(void)
{
    start_with_two_disks(16 * MIB);
    EXPECT(borrow(240) == 240);
    OK(write_more(50));
    EXPECT(!count_lost());
    disk_in(1, 1)->broken = true;
    pause_for(10 * MINUTE);
    EXPECT(count_lost() == count_in(1) && !roster_changing(on(1)->roster) && world.reports == 1);
    EXPECT(status_of(on(1), &(struct fs_store_row){0}).health == FS_DEGRADED);
    return_all();
    await_stores(5);
    for (uint64_t file = 0; file < files; file++)
        expect_file(on(1), name_of(file).text, pattern(file, FILE_BYTES));
    while (files > 10)
        OK(path_remove(on(1), name_of(--files).text, false));
    pause_for(MINUTE);
    miss_a_mount();
}

static size_t next_block, finished;

static void rewrite_one(struct fs *fs)
{
    const size_t block = next_block++;
    struct buffer *data = buffer_join(data_of(block), NO_BYTES);
    OK(scratch_store(fs, place_of(block), buffer_slice(data)));
    buffer_drop(data);
    finished++;
}

static void load_one(struct fs *fs)
{
    void *data = allocate(SCRATCH_SLOT_BYTES);
    OK(scratch_load(fs, *place_of(next_block++), data));
    release(data);
    finished++;
}

/* Returns the most bytes that were in flight on the first disk. */
static uint64_t for_all_at_once(void (*task)(struct fs *))
{
    disk_in(1, 0)->most_bytes_in_flight = next_block = finished = 0;
    for (size_t block = 0; block < block_count(); block++)
        spawn(on(1), task);
    while (finished < block_count())
        pause_for(NS_PER_MS);
    return disk_in(1, 0)->most_bytes_in_flight;
}

void scenario_scratch_disks(void)
{
    start_with_two_disks(16 * MIB);
    EXPECT(borrow(8) == 8 && count_in(0) == 4);
    OK(host_disk_flush(on(1), 0));
    damage_block(1, (uint64_t)place_of(0)->slot * TRANSFER_BLOCKS, SECTOR_FLIPPED);
    EXPECT(count_lost() == 1 && !rewrite_all() && !count_lost());

    OK(departure_drain_disk(on(1), number_of(1), "disk1", false));
    await_stores(5);
    EXPECT(borrow(8) == 8 && count_in(1) == 4 && !count_lost());
    EXPECT(!rewrite_all() && !count_in(1));
    OK(departure_drain_disk(on(1), number_of(1), "disk1", true));
    await_stores(6);

    EXPECT(borrow(4) == 4 && count_in(1) == 2);
    disk_in(1, 1)->stalled = true;
    EXPECT(borrow(4) == 4 && count_lost() == 2);
    disk_in(1, 1)->stalled = false;
    pause_for(5 * MINUTE);
    EXPECT(!count_lost());

    EXPECT(borrow(16) == 16);
    version++;
    EXPECT(for_all_at_once(rewrite_one) >= 3 * SCRATCH_SLOT_BYTES &&
           for_all_at_once(load_one) >= 3 * SCRATCH_SLOT_BYTES);
    version++;
    disk_in(1, 1)->broken = true;
    for_all_at_once(rewrite_one);
    EXPECT(!count_lost());
}
