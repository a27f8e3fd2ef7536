/* What a store of many terabytes needs: a bitmap that stays on the disk, repair in batches, and a scrub that goes on.
 */
#include "heal/sweep.h"
#include "quorum/ids.h"
#include "sim.h"
#include "store/format2/bitmap.h"
#include "store/replica.h"
#include "store/upkeep.h"

#define MIB   (1ull << 20)
#define DAY   (24 * 60 * MINUTE)
#define FILES 24u

static struct store *store_of(uint32_t node)
{
    return on(node)->drives[0].replica.store;
}

static struct disk *count_anew(uint32_t node)
{
    struct disk *disk = &world.nodes[node].disk;
    disk->flushes = disk->transfers = disk->read_bytes = disk->written_bytes = 0;
    return disk;
}

static void reboot(uint32_t node)
{
    power_off(node);
    power_on(node);
    OK(volume_open(on(node)));
}

static struct name name_of(uint64_t file)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "file%lu", file);
    return name;
}

/* ---- the bitmap. One store, so that no replica hides a block that was given out twice. ---- */

static void write_to_some_page(uint64_t *contents)
{
    const uint64_t file = below(FILES);
    OK(path_describe(on(1), "", &(struct file_attributes){0}));
    if (store_of(1)->format)
        store_of(1)->v2->cursors[LOWEST_RUN] = below(16) * (store_of(1)->v2->bitmap->page_count / 16) * BITS_PER_PAGE;
    contents[file] = host_random();
    OK(write_file(on(1), name_of(file).text, OPEN_TRUNCATE, pattern(contents[file], 2ull * CHUNK_BYTES)));
}

static void damage_bitmap(void)
{
    const struct format2 *v2 = store_of(1)->v2;
    const uint64_t pages = v2->bitmap->page_count, slot = below(COPIES) * pages + below(16) * (pages / 16);
    damage_block(1, v2->super.bitmap_first + (below(4) ? slot : bitmap_blocks(v2) - 1), 1 + below(SECTOR_UNREADABLE));
}

static void expect_contents(const uint64_t *contents)
{
    for (uint64_t file = 0; file < FILES; file++)
        if (contents[file])
            expect_file(on(1), name_of(file).text, pattern(contents[file], 2ull * CHUNK_BYTES));
}

static uint8_t *named_slot(uint64_t sixteenth)
{
    const struct format2 *v2 = store_of(1)->v2;
    const uint64_t pages = v2->bitmap->page_count, page = sixteenth * (pages / 16);
    return world.nodes[1].disk.cache +
           (v2->super.bitmap_first + v2->bitmap->summary[page].slot * pages + page) * BLOCK_BYTES;
}

static uint64_t digest_of_named_slots(void)
{
    uint64_t digest = 0;
    for (uint64_t i = 0; i < 16; i++)
        digest = checksum((struct slice){named_slot(i), BLOCK_BYTES}, digest);
    return digest;
}

static void churn(uint64_t *contents, bool damages)
{
    for (uint32_t round = 0; round < 12; round++) {
        const uint32_t mounts = store_of(1)->doubts_raised;
        const uint64_t checkpoints = store_of(1)->v2->super.checkpoint, digest = digest_of_named_slots();
        for (uint64_t i = 0; damages && !round && i < 16; i++) /* they then call all blocks free */
            memset(named_slot(i), 0, BLOCK_BYTES);
        for (uint32_t i = 0; i < 12; i++)
            write_to_some_page(contents);
        await_health(on(1));
        EXPECT(damages || store_of(1)->v2->super.checkpoint != checkpoints || digest_of_named_slots() == digest);
        EXPECT(damages || store_of(1)->doubts_raised == mounts);
        EXPECT(store_of(1)->v2->bitmap->resident.bytes <= 4 * sizeof(uint64_t));
        if (damages)
            damage_bitmap();
        reboot(1);
        expect_contents(contents);
        await_health(on(1));
        EXPECT(damages || store_of(1)->doubts_raised == 1);
    }
}

void scenario_paged_bitmap(void)
{
    uint64_t contents[FILES] = {0};
    const bool has_summary = below(3);
    start_cluster(1, has_summary ? 64ull << 30 : 2ull << 30, false);
    OK(make_directory(on(1), "first"));
    await_health(on(1));
    EXPECT(store_of(1)->v2->super.common.version == (has_summary ? 3u : 2u));
    const uint64_t free_at_first = store_of(1)->format->usage(store_of(1)).free_bytes;
    churn(contents, false);
    churn(contents, true);
    expect_no_garbage(on(1), 1);
    const uint64_t free_at_last = store_of(1)->format->usage(store_of(1)).free_bytes;
    EXPECT(free_at_last + CHUNK_BYTES > free_at_first && free_at_last < free_at_first + CHUNK_BYTES);
}

void scenario_large_mount(void)
{
    const bool has_summary = below(2);
    world.server_bytes = 38 * MIB;      /* on a node of 128 MiB */
    world.keeps_format1 = !has_summary; /* a converted store has none, like one of release 0.4 */
    start_cluster(1, has_summary ? 20000000000000 : 64ull << 30, false);
    OK(write_file(on(1), "file", 0, pattern(1, MIB)));
    world.keeps_format1 = false;
    while (store_of(1)->format->version == 1)
        pause_for(NS_PER_S);
    await_health(on(1));
    EXPECT(store_of(1)->bytes == world.nodes[1].disk.bytes && world.nodes[1].disk.written_bytes < 8 * MIB);
    EXPECT(store_of(1)->v2->super.common.version == (has_summary ? 3u : 2u));
    reboot(1);
    await_health(on(1));
    const struct disk *disk = count_anew(1);
    reboot(1);
    await_health(on(1));
    host_log(on(1), "a mount read %lu KiB and wrote %lu KiB", disk->read_bytes >> 10, disk->written_bytes >> 10);
    EXPECT(disk->read_bytes < 8 * MIB && disk->written_bytes < MIB / 4);
    expect_file(on(1), "file", pattern(1, MIB));
}

/* Chunks that are not adjacent cannot be joined, so each is a transfer of its own. */
static void expect_scattered_reads_at_once(struct disk *disk)
{
    const uint32_t count = 16;
    struct uploads uploads = {0};
    OK(fs_reserve_ids(on(1)));
    const uint64_t first = fs_take_ids(on(1), count);
    for (uint64_t id = first; id < first + count; id++)
        uploads_add(on(1), &uploads,
                    chunk_make((struct chunk_header){.id = id, .inode = ROOT_INODE}, pattern(id, CHUNK_BYTES)));
    OK(uploads_wait(on(1), &uploads));
    reboot(1);
    await_health(on(1));
    disk->most_in_flight = 0;
    for (uint64_t id = first; id < first + count; id += 2)
        EXPECT(chunk_prefetch(on(1), id));
    pause_for(NS_PER_S);
    EXPECT(disk->most_in_flight >= 7);
}

void scenario_deep_queue(void)
{
    struct disk *disk = &world.nodes[1].disk;
    world.server_bytes = 512 * MIB;
    start_cluster(1, 64 * MIB, false);
    OK(write_file(on(1), "first", 0, pattern(1, 8 * MIB)));
    EXPECT(disk->most_bytes_in_flight >= 8ull * CHUNK_BYTES);
    disk->has_stragglers = true;
    for (uint64_t file = 0; file < 8; file++) {
        struct uploads uploads = {0};
        struct buffer *chunk;
        OK(fs_reserve_ids(on(1)));
        const uint64_t first = fs_take_ids(on(1), 6);
        for (uint64_t id = first; id < first + 6; id++)
            uploads_add(on(1), &uploads,
                        chunk_make((struct chunk_header){.id = id, .inode = ROOT_INODE}, pattern(id, CHUNK_BYTES)));
        OK(uploads_wait(on(1), &uploads));
        reboot(1);
        for (uint64_t id = first; id < first + 6; id++, buffer_drop(chunk))
            OK(chunk_fetch(on(1), id, &chunk));
    }
    disk->has_stragglers = false;
    expect_scattered_reads_at_once(disk);
    disk->most_bytes_in_flight = disk->most_in_flight = 0;
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    EXPECT(disk->most_in_flight >= 3 && disk->most_bytes_in_flight >= 7ull * CHUNK_BYTES);
    for (uint64_t block = store_of(1)->v2->cursors[LOWEST_RUN], count = 0; count < 4; block += 5ull * TRANSFER_BLOCKS)
        if (!block_is_used(store_of(1)->v2, block) && ++count)
            damage_block(1, block, SECTOR_DEAD);
    OK(write_file(on(1), "second", 0, pattern(2, 4 * MIB)));
    reboot(1);
    expect_file(on(1), "first", pattern(1, 8 * MIB));
    expect_file(on(1), "second", pattern(2, 4 * MIB));
}

/* Copies for a repair are answered before they are written, so only the I/O workers hold their sender back. */
static void expect_few_bytes_before_a_flush(struct disk *disk)
{
    const struct sweep s = sweep_begin(on(1)->drives);
    struct rpc_header put = {.op = RPC_PUT, .err = IN_BACKGROUND, .epoch = s.epoch, .store = s.store};
    disk->transfer_time = 100 * NS_PER_MS;
    for (uint32_t i = 0; i < 160; i++) {
        OK(fs_reserve_ids(on(1)));
        put.object = fs_take_ids(on(1), 1);
        struct buffer *chunk =
            chunk_make((struct chunk_header){.id = put.object, .inode = ROOT_INODE}, pattern(i, CHUNK_BYTES));
        OK(replica_call(on(1), put, buffer_slice(chunk), NULL));
        if (!i) /* its write is still being gathered */
            OK(sweep_ask(&s, RPC_VERIFY, put.object, NO_BYTES, NULL));
        buffer_drop(chunk);
    }
    EXPECT(disk->most_bytes_in_flight >= 3 * MIB && disk->most_bytes_in_flight <= 5 * MIB);
}

static void read_in_order(const char *path, struct slice expected)
{
    static uint8_t data[CHUNK_BYTES];
    struct opener o;
    OK(opener_open(on(1), path, OPEN_READ, 0, NO_FENCE, &o));
    for (uint32_t at = 0, count; at < expected.bytes; at += count) {
        OK(opener_read(&o, at, data, sizeof data, &count));
        EXPECT(count && memcmp(data, slice_from(expected, at).at, count) == 0);
    }
    opener_close(&o);
}

void scenario_large_transfers(void)
{
    enum { FILE_MIB = 24 };
    world.server_bytes = 512 * MIB;
    start_cluster(1, 256 * MIB, false);
    OK(make_directory(on(1), "first"));
    struct disk *disk = count_anew(1);
    OK(write_file(on(1), "file", 0, pattern(1, FILE_MIB * MIB)));
    host_log(on(1), "%lu transfers wrote the file", disk->transfers);
    EXPECT(disk->transfers < 5ull * FILE_MIB);
    reboot(1);
    await_health(on(1));
    count_anew(1);
    read_in_order("file", pattern(1, FILE_MIB * MIB));
    host_log(on(1), "%lu transfers read it", disk->transfers);
    EXPECT(disk->transfers < 3ull * FILE_MIB);
    expect_few_bytes_before_a_flush(disk);
}

/* ---- repair ---- */

static void fill_cluster(uint64_t mib)
{
    world.keeps_order = true;
    world.server_bytes = 72 * MIB;
    start_cluster(3, (2 * mib + 64) * MIB, false);
    OK(write_file(on(1), "file", 0, pattern(1, mib * MIB)));
    await_health(on(1));
}

static const struct disk *replace_third_disk(void)
{
    power_off(3);
    blank_disk(3);
    power_on(3);
    return count_anew(3);
}

static void await_repaired(uint32_t node, uint64_t count)
{
    while (on(node)->drives[0].sweep.progress.repaired < count)
        pause_for(NS_PER_MS);
}

static uint64_t chunks_on(uint32_t node)
{
    return store_of(node)->format->usage(store_of(node)).chunks;
}

void scenario_streamed_repair(void)
{
    enum { FILE_MIB = 96, FIXED_FLUSHES = 30 };
    fill_cluster(FILE_MIB);
    const struct disk *disk = replace_third_disk();
    await_health(on(1));
    host_log(on(3), "the repair took %lu flushes and read %lu MiB", disk->flushes, disk->read_bytes >> 20);
    EXPECT(chunks_on(3) == chunks_on(1));
    EXPECT(disk->flushes <= FIXED_FLUSHES + FILE_MIB / 4 && disk->read_bytes <= FILE_MIB * MIB * 11 / 10);
}

/* The power fails just after a sender has counted its copies. */
void scenario_cut_repair(void)
{
    fill_cluster(8);
    replace_third_disk();
    await_repaired(1, on(1)->drives[0].sweep.progress.repaired + 20);
    power_off(1);
    power_off(2);
    reboot(3);
    pause_for(5 * NS_PER_S);
    EXPECT(chunks_on(3) >= 15);
    power_on(1);
    power_on(2);
    await_health(on(1));
    EXPECT(chunks_on(3) == chunks_on(1));
}

/* Repair retries ever more rarely while a node is away. After a new event, it must not wait for hours. */
void scenario_long_absence(void)
{
    fill_cluster(1);
    struct fs_store_row *progress = &on(1)->drives[0].sweep.progress;
    power_off(3);
    OK(write_file(on(1), "missed", 0, pattern(2, MIB)));
    pause_for(60 * MINUTE);
    sweep_request(on(1), SWEEP_CATCH_UP);
    pause_for(30 * NS_PER_S);
    EXPECT(progress->incomplete);
    progress->incomplete = 0;
    pause_for(2 * MINUTE);
    EXPECT(progress->incomplete);
    sweep_request(on(1), SWEEP_AUDIT);
    while (!progress->visited)
        pause_for(NS_PER_MS);
    struct buffer *report = report_make(store_of(1), false, TRAILER_DISK);
    const struct fs_store_row shown = ((const struct report *)report->data)->row;
    EXPECT(shown.activity == FS_REPAIR && shown.visited == 0); /* the audit's progress is not the repair's */
    buffer_drop(report);
}

/* A store with a full queue of background requests serves a program's next. */
static void expect_background_to_yield(void)
{
    struct call calls[40];
    struct event answered = {0};
    struct place place;
    uint32_t waiting = 0, refused = 0;
    const struct sweep s = sweep_begin(on(1)->drives);
    EXPECT(pick_structure(1, CHUNK_BODY, &place));
    const struct rpc_header verify = {
        .op = RPC_VERIFY, .err = IN_BACKGROUND, .epoch = s.epoch, .store = s.store, .object = place.id};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++)
        rpc_start(on(1), &calls[i], &answered, number_of(1), verify, NULL);
    OK(sweep_ask(&s, RPC_GET, place.id, NO_BYTES, NULL));
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        waiting += calls[i].pending;
        if (calls[i].err == E_AGAIN)
            refused++;
        rpc_end(on(1), &calls[i]);
    }
    EXPECT(waiting > 28 && refused == 8);
}

/* ---- scrubs ---- */

static uint64_t mib_read_after_days_off(uint64_t days)
{
    const struct disk *disk = count_anew(3);
    world.calendar_offset += days * DAY;
    reboot(3);
    pause_for(2 * MINUTE);
    await_health(on(1));
    return disk->read_bytes / MIB;
}

static void expect_scrub_to_show_until_its_end(uint64_t bytes)
{
    struct disk *disk = count_anew(3);
    disk->transfer_time = 50 * NS_PER_MS;
    store_of(3)->avoids_io_pool_until = DEADLINE_NEVER;
    OK(sweep_everywhere(on(1), FS_SCRUB));
    pause_for(NS_PER_S);
    power_off(2);
    for (bool is_scrubbing = true; is_scrubbing; pause_for(NS_PER_S / 2))
        OK(audit_find_scrub(on(1), &is_scrubbing));
    EXPECT(disk->read_bytes >= bytes);
    power_on(2);
    await_health(on(1));
}

/* The disk is so slow that a scrub takes about 40 s. */
void scenario_long_scrub(void)
{
    enum { FILE_MIB = 48 };
    fill_cluster(FILE_MIB);
    EXPECT(mib_read_after_days_off(4) < FILE_MIB / 4);
    EXPECT(mib_read_after_days_off(4) >= FILE_MIB);
    EXPECT(mib_read_after_days_off(4) < FILE_MIB / 4);
    struct disk *disk = count_anew(3);
    disk->transfer_time = 50 * NS_PER_MS;
    store_of(3)->avoids_io_pool_until = DEADLINE_NEVER;
    OK(sweep_everywhere(on(1), FS_SCRUB));
    while (disk->read_bytes < FILE_MIB * MIB * 2 / 3)
        pause_for(NS_PER_S);
    const struct fs_store_row row = on(3)->drives[0].sweep.progress;
    EXPECT(row.activity == FS_SCRUB && row.seconds_left > 5 && row.seconds_left < 40);
    OK(sweep_on_node(on(1), number_of(3), SWEEP_SCRUB));
    pause_for(8 * NS_PER_S);
    EXPECT(on(3)->drives[0].sweep.progress.visited >= row.visited);
    const uint64_t before = disk->read_bytes / MIB, rest = mib_read_after_days_off(0);
    EXPECT(before < FILE_MIB && before + rest >= FILE_MIB && rest < FILE_MIB / 2);
    expect_background_to_yield();
    expect_scrub_to_show_until_its_end(FILE_MIB * MIB);
}
