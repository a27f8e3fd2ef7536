/* Scenarios for bad sectors, failed reads, and stores that have forgotten acknowledged writes. */
#include "quorum/garbage.h"
#include "quorum/lease.h"
#include "sim.h"
#include "store/format2/bitmap.h"

#define SAMPLES       60u
#define FIRST_COUNTER 100u
#define COUNTERS      20u

static struct name sample_name(uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "sample %lu", number);
    return name;
}

/* In the index, in a block, in a block and a tail, and in chunks. */
static struct slice sample(uint64_t number)
{
    static const size_t sizes[] = {1000, 2900, 1100, 13000, 5300, 70000};
    return pattern(number, sizes[number % 6]);
}

static void restart(uint32_t node)
{
    power_off(node);
    power_on(node);
}

static void restart_everything(void)
{
    for (uint32_t node = 1; node <= world.count; node++)
        power_off(node);
    for (uint32_t node = 1; node <= world.count; node++)
        power_on(node);
}

static void scrub(void)
{
    OK(volume_open(on(1)));
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
}

/* The scrub moves the samples from the log to the index. */
static void start_with_samples(uint32_t nodes)
{
    start_cluster(nodes, 16 << 20, false);
    for (uint64_t i = 0; i < SAMPLES; i++)
        OK(write_file(on(1), sample_name(i).text, 0, sample(i)));
    scrub();
}

static void expect_samples(uint32_t node)
{
    for (uint64_t i = 0; i < SAMPLES; i++)
        expect_file(on(node), sample_name(i).text, sample(i));
}

static void expect_all_copies(void)
{
    for (uint64_t i = 0; i < SAMPLES; i++) {
        struct inode inode;
        struct array pieces = {0};
        uint64_t position = 0;
        OK(path_lookup(on(1), sample_name(i).text, &inode));
        OK(inspect_pieces(on(1), &inode, true, &position, &pieces));
        EACH (const struct fs_piece, piece, pieces) {
            for (uint32_t copy = 0; copy < 3; copy++)
                if (piece->copies[copy] != FS_COPY_GOOD)
                    fail("node %u has no good copy of object %lx of sample %lu", piece->nodes[copy], piece->id, i);
        }
        array_free(&pieces);
        value_drop(inode.value);
    }
}

static void damage_same_object(uint32_t node, enum structure kind, uint64_t id, enum sector_fault fault)
{
    struct array places = {0};
    EXPECT(find_structures(node, kind, &places));
    struct place chosen = ((const struct place *)places.at)[places.bytes / sizeof chosen - 1];
    EACH (const struct place, place, places) {
        if (id && place->id == id)
            chosen = *place;
    }
    damage_block(node, chosen.blocks[chosen.blocks[1] && node == 2 ? below(2) : 0], fault);
    array_free(&places);
}

/* Damages a chunk on node 3, and the blocks that its repair will write to. Returns its id. */
static uint64_t damage_chunk_and_free_blocks(void)
{
    struct place place;
    struct format2 *v2 = on(3)->drives[0].replica.store->v2;
    scrub();
    EXPECT(pick_structure(3, CHUNK_BODY, &place));
    damage_block(3, place.blocks[0], SECTOR_GARBLED);
    for (uint64_t block = 0, single = 0, runs = 0; !runs; block++) {
        bool starts_run = block % 16 == 0 && !((const uint16_t *)bitmap_bits(v2, 0))[block / 16];
        if (starts_run || (!block_is_used(v2, block) && single++ < 3))
            damage_block(3, block, SECTOR_UNREADABLE);
        if (starts_run)
            runs++;
    }
    return place.id;
}

static void repair_onto_bad_sectors(void)
{
    damage_chunk_and_free_blocks();
    scrub();
    expect_all_copies();
}

/* A read fails to replace a bad copy. Repair reads no chunks, and must still know of it. */
static void rewrite_onto_bad_sectors(void)
{
    struct buffer *chunk;
    OK(chunk_fetch(on(3), damage_chunk_and_free_blocks(), &chunk));
    buffer_drop(chunk);
    await_health(on(1));
    OK(sweep_everywhere(on(1), FS_REPAIR));
    await_health(on(1));
    expect_all_copies();
}

/* A checkpoint moves a register's value from the log, and the first free blocks are bad. */
static void checkpoint_onto_bad_sectors(void)
{
    struct format2 *v2 = on(3)->drives[0].replica.store->v2;
    scrub();
    OK(write_file(on(1), sample_name(1).text, OPEN_TRUNCATE, sample(1)));
    for (uint64_t block = 0, damaged = 0; damaged < 4; block++) {
        if (!block_is_used(v2, block)) {
            damage_block(3, block, SECTOR_UNREADABLE);
            damaged++;
        }
    }
    restart(3);
    await_health(on(1));
    expect_all_copies();
}

/* A bad block stays out of use if the power fails right after its chunk was replaced. */
static void restart_after_a_repair(void)
{
    struct place place;
    struct buffer *chunk;
    scrub();
    EXPECT(pick_structure(3, CHUNK_BODY, &place));
    damage_block(3, place.blocks[0], SECTOR_UNREADABLE);
    OK(chunk_fetch(on(3), place.id, &chunk));
    buffer_drop(chunk);
    pause_for(NS_PER_S);
    restart(3);
    await_health(on(1));
    EXPECT(block_is_used(on(3)->drives[0].replica.store->v2, place.blocks[0]));
}

/* The block for a page's second copy is bad. */
static void page_onto_a_bad_sector(void)
{
    struct format2 *v2 = on(3)->drives[0].replica.store->v2;
    struct array places = {0};
    scrub();
    OK(write_file(on(1), sample_name(0).text, OPEN_TRUNCATE, sample(0)));
    uint64_t bad = v2->blocks - 1;
    while (block_is_used(v2, bad))
        bad--;
    damage_block(3, bad, SECTOR_UNREADABLE);
    restart(3);
    await_health(on(1));
    for (enum structure kind = INNER_PAGE; kind <= CHUNK_PAGE; kind++) {
        find_structures(3, kind, &places);
        EACH (const struct place, place, places) {
            EXPECT(place->blocks[1] != bad);
        }
    }
    array_free(&places);
}

/* Bad sectors that accept writes. */
void scenario_silent_sectors(void)
{
    start_with_samples(3);
    restart_after_a_repair();
    checkpoint_onto_bad_sectors();
    page_onto_a_bad_sector();
    rewrite_onto_bad_sectors();
    expect_no_garbage(on(1), 0);
}

/* A returning store garbles the first copies that repair gives it. */
static void repair_with_garbled_writes(void)
{
    struct slice data = pattern(77, CHUNK_BYTES);
    const struct disk *disk = &world.nodes[3].disk;
    power_off(3);
    OK(write_file(on(1), "missed", 0, data));
    world.nodes[3].disk.garbled_chunks = 4;
    power_on(3);
    await_health(on(1));
    EXPECT(memmem(disk->medium, disk->bytes, data.at, 64));
}

/* One bad sector in each structure, in the same object on two disks. No store is replaced, or stops voting. */
void scenario_bad_sectors(void)
{
    start_with_samples(3);
    uint32_t epoch = on(1)->roster->epoch;
    for (enum structure kind = 0; kind < STRUCTURES; kind++) {
        struct place place;
        enum sector_fault fault = SECTOR_FLIPPED + below(kind == LOG_GROUP ? 4 : 5);
        do { /* a checkpoint may just have emptied the log */
            OK(write_file(on(1), "recent", 0, pattern(kind, 100)));
            pause_for(NS_PER_S);
        } while (!pick_structure(2, kind, &place) || !pick_structure(1, kind, &place));
        damage_same_object(1, kind, place.id, fault);
        damage_same_object(2, kind, place.id, fault);
        world.nodes[3].disk.failing_reads = (uint32_t)below(12);
        restart_everything();
        if (below(2))
            expect_samples(1 + (uint32_t)below(3));
        expect_file(on(2), "recent", pattern(kind, 100));
        await_health(on(1));
        scrub();
        expect_all_copies();
    }
    repair_onto_bad_sectors();
    world.nodes[1].disk.bad_blocks.bytes = world.nodes[2].disk.bad_blocks.bytes = 0; /* they get the only two copies */
    repair_with_garbled_writes();
    OK(write_file(on(1), "recent", 0, pattern(STRUCTURES, 100)));
    for (uint64_t block = 0; block <= SUPERBLOCKS + 65; block++) { /* the start of two disks, with log and bitmap */
        damage_block(1, block, SECTOR_GARBLED);
        damage_block(2, block, SECTOR_GARBLED);
    }
    restart_everything();
    expect_file(on(2), "recent", pattern(STRUCTURES, 100));
    await_health(on(1));
    EXPECT(on(1)->roster->epoch == epoch);
    expect_no_garbage(on(1), 0);
}

/* A checkpoint moves tails whose blocks are bad, before anybody has read them. */
void scenario_tails(void)
{
    struct array places = {0};
    enum sector_fault fault = SECTOR_FLIPPED + below(5);
    start_with_samples(3);
    EXPECT(find_structures(1, TAILS, &places) >= SAMPLES / 2);
    EACH (const struct place, place, places) {
        if (!below(4))
            damage_block(1, place->blocks[0], fault);
    }
    array_free(&places);
    for (uint64_t i = 0; i < SAMPLES; i += 6) /* these have no tails, but are in the same leaves */
        OK(write_file(on(2), sample_name(i).text, OPEN_TRUNCATE, sample(i)));
    restart(1);
    expect_samples(1);
    scrub();
    expect_all_copies();
    expect_no_garbage(on(1), 0);
}

/* Passing errors on two disks, while the third has a bad sector that nobody has read. Nothing may be given up. */
void scenario_read_errors(void)
{
    struct slice data = pattern(1, 1 << 20);
    world.keeps_format1 = !below(2);
    start_with_samples(3);
    OK(write_file(on(1), "large", 0, data));
    await_health(on(1));
    uint32_t epoch = on(1)->roster->epoch;
    const struct disk *third = &world.nodes[3].disk;
    const uint8_t *at = memmem(third->medium, third->bytes, slice_from(data, 3 * CHUNK_BYTES).at, 64);
    /* Format 1 rewrites a chunk in place, so it stays degraded unless the disk remaps the sector. */
    const enum sector_fault fault = world.keeps_format1 ? SECTOR_REMAPPED_BY_WRITE : SECTOR_UNREADABLE;
    damage_block(3, (uint64_t)(at - third->medium) / BLOCK_BYTES, fault);
    for (uint32_t failures = 1; failures < 40; failures += 1 + (uint32_t)below(6)) {
        restart_everything();
        pause_for(below(2) * 3 * NS_PER_S);
        world.nodes[1].disk.failing_reads = world.nodes[2].disk.failing_reads = failures;
        expect_file(on(2), sample_name(failures).text, sample(failures));
        world.nodes[1].disk.failing_reads = world.nodes[2].disk.failing_reads = 0;
    }
    expect_file(on(3), "large", data);
    expect_samples(1);
    await_health(on(1));
    EXPECT(on(1)->roster->epoch == epoch);
}

enum forgetting {
    ROLLED_BACK,
    ROLLED_BACK_WITHOUT_RAFT,
    ROLLED_BACK_WHILE_RUNNING,
    LOG_DESTROYED,
    LOG_UNREADABLE,
    LAST_GROUP_DESTROYED,
    PAGE_DESTROYED,
    FORGETTINGS
};

static void destroy_all(uint32_t node, enum structure kind, size_t first, size_t spared)
{
    struct array places = {0};
    size_t count = find_structures(node, kind, &places);
    EXPECT(count > spared);
    for (size_t i = smaller(first, count - 1); i < count - spared; i++)
        destroy_structure(node, ((const struct place *)places.at)[i]);
    array_free(&places);
}

static void make_log_unreadable(uint32_t node)
{
    struct array places = {0};
    EXPECT(find_structures(node, LOG_GROUP, &places));
    EACH (const struct place, place, places) {
        damage_block(node, place->blocks[0], SECTOR_REMAPPED_BY_WRITE);
        damage_block(node, place->blocks[1], SECTOR_REMAPPED_BY_WRITE);
    }
    array_free(&places);
}

/* Nodes 1 and 2 acknowledge a write, and node 2 forgets it. With node 3 it would be a majority for the old value. */
static void forget_a_write(enum forgetting how)
{
    struct slice old = pattern(how, 100), new = pattern(how + 100, 100), data = pattern(how, 20000);
    struct array read = {0};
    bool log_shows_it = how == LOG_DESTROYED || how == LOG_UNREADABLE;
    OK(write_file(on(1), "balance", 0, old));
    OK(write_file(on(1), "deleted", 0, old));
    scrub();
    if (how == ROLLED_BACK)
        power_off(2);
    uint8_t *image = take_image(2);
    if (how == ROLLED_BACK)
        power_on(2);
    OK(path_remove(on(1), "deleted", false));
    OK(write_file(on(1), "chunks", 0, data));
    await_health(on(1));
    power_off(3);
    if (how == ROLLED_BACK_WITHOUT_RAFT ||
        how == ROLLED_BACK_WHILE_RUNNING) { /* only the last write is lost, and no time passes after it */
        free(image);
        image = take_image(2);
    }
    world.nodes[2].lacks_raft = how == ROLLED_BACK_WITHOUT_RAFT;
    OK(write_file(on(1), "balance", 0, new));
    if (how == LOG_DESTROYED)
        OK(write_file(on(1), "later", 0, new));
    if (how == PAGE_DESTROYED)
        restart(2); /* takes a checkpoint */
    power_off(1);
    power_off(2);
    world.nodes[2].lacks_raft = false;
    if (log_shows_it)
        world.marks.bytes = 0;
    if (how <= ROLLED_BACK_WHILE_RUNNING)
        restore_image(2, image);
    else if (how == PAGE_DESTROYED)
        destroy_all(2, REGISTER_PAGE, 0, 0);
    else if (how == LOG_UNREADABLE)
        make_log_unreadable(2);
    else
        destroy_all(2, LOG_GROUP, how == LOG_DESTROYED ? 0 : SIZE_MAX, how == LOG_DESTROYED);
    free(image);
    power_on(2);
    power_on(3);
    pause_for(below(20 * NS_PER_S));
    if (below(2))
        restart(2);
    EXPECT_ERROR(read_file(on(2), "balance", &read), E_IO);
    struct departure departure; /* node 1 has the only copy */
    OK(departure_ask(on(3), number_of(1), FS_DEPART_REMOVE, &departure));
    EXPECT(departure.verdict == FS_DEPARTURE_REFUSED);
    power_on(1);
    expect_file(on(1), "balance", new);
    await_health(on(1));
    power_off(1);
    expect_file(on(3), "balance", new);
    expect_file(on(2), "chunks", data);
    EXPECT_ERROR(read_file(on(2), "deleted", &read), E_NO_ENTRY);
    power_on(1);
    await_health(on(1));
    expect_all_copies();
}

static uint8_t *earlier_image;
static uint64_t accept_stamp_call;

static void roll_back_task(struct fs *unused)
{
    power_off(2);
    restore_image(2, earlier_image);
    world.nodes[2].lacks_raft = false;
    power_on(2);
}

static uint64_t roll_back_after_stamp(uint32_t from, const struct envelope *e)
{
    struct paxos_acceptor vote;
    if (e->header.op == RPC_STAMP && slice_get(buffer_slice(e->body), &vote, sizeof vote) && vote.accepted.epoch)
        accept_stamp_call = e->header.call;
    if (e->header.op != RPC_REPLY || !accept_stamp_call || e->header.call != accept_stamp_call)
        return 0;
    world.delay_of = NULL;
    spawn(NULL, roll_back_task);
    return HEDGE_DELAY; /* node 1 still waits for the stamp */
}

/* Node 2 tells its stamp, and is rolled back and mounted again before node 1 has raised its mark. */
static void forget_before_the_proxy_marks(void)
{
    const struct slice new = pattern(2, 100);
    OK(write_file(on(1), "balance", 0, pattern(1, 100)));
    await_health(on(1));
    power_off(3);
    world.nodes[2].lacks_raft = true;
    earlier_image = take_image(2);
    world.delay_of = roll_back_after_stamp;
    OK(write_file(on(1), "balance", 0, new));
    EXPECT(!world.delay_of);
    power_off(1);
    power_on(3);
    expect_file(on(2), "balance", new);
    power_on(1);
    await_health(on(1));
}

/* A promise is forgotten too. A proposal that was overtaken must not be accepted afterwards. */
static void forget_a_promise(void)
{
    struct call call;
    struct event answered = {0};
    struct paxos_ballot low = {on(1)->roster->epoch, 1, 1}, high = {low.epoch, 2, 1};
    struct rpc_header header = {.op = RPC_PREPARE, .epoch = low.epoch, .object = 77};
    header.store = members_on_node(&on(1)->roster->current, number_of(2))->store;
    power_off(2);
    uint8_t *image = take_image(2);
    power_on(2);
    await_health(on(1));
    OK(replica_call(on(2), header, SLICE_OF(high), NULL));
    power_off(2);
    restore_image(2, image);
    power_on(2);
    await_health(on(1));
    header.op = RPC_ACCEPT;
    rpc_start(on(1), &call, &answered, number_of(2), header, buffer_join(SLICE_OF(low), NO_BYTES));
    EXPECT_ERROR(rpc_wait(&call, host_now() + NS_PER_S), E_STALE_FENCE);
    free(image);
}

/* A checkpoint comes between the start of a commit and its change, and the change's log group is then lost. */
static void forget_a_write_after_a_checkpoint(void)
{
    struct value *value;
    const struct record_header counter = {RECORD_VERSION, RECORD_COUNTER};
    OK(register_read(on(1), FIRST_COUNTER, &value));
    power_off(3);
    OK(register_swap(on(1), value, NO_BYTES, HOUSEKEEPING, &value));
    pause_for(10 * NS_PER_S);
    on(2)->drives[0].replica.store->v2->changed_bytes += 1u << 30;
    OK(register_swap(on(1), value, SLICE_OF(counter), HOUSEKEEPING, &value));
    power_off(1);
    power_off(2);
    destroy_all(2, LOG_GROUP, 0, 0);
    power_on(2);
    power_on(3);
    OK(volume_open(on(2)));
    EXPECT_ERROR(register_read(on(2), FIRST_COUNTER, &value), E_IO);
    power_on(1);
    await_health(on(1));
    OK(register_read(on(1), FIRST_COUNTER, &value));
    OK(register_swap(on(1), value, NO_BYTES, HOUSEKEEPING, NULL));
}

void scenario_forgetting(void)
{
    start_with_samples(3);
    for (enum forgetting how = 0; how < FORGETTINGS; how++)
        forget_a_write(how);
    forget_before_the_proxy_marks();
    forget_a_promise();
    forget_a_write_after_a_checkpoint();
    expect_no_garbage(on(1), 0);
}

static void destroy_page(uint32_t node, enum structure kind, size_t index)
{
    struct array places = {0};
    EXPECT(find_structures(node, kind, &places) > index);
    destroy_structure(node, ((const struct place *)places.at)[index]);
    array_free(&places);
}

/* Two stores lose different pages, and heal. Then both forget everything, which only the operator may forgive. */
void scenario_lost_pages(void)
{
    struct fs_store_row sum;
    struct array read = {0};
    start_with_samples(3);
    destroy_page(1, REGISTER_PAGE, 3);
    destroy_page(2, REGISTER_PAGE, 8);
    destroy_page(3, CHUNK_PAGE, 0);
    restart_everything();
    expect_samples(3);
    await_health(on(1));
    scrub();
    expect_all_copies();

    destroy_all(2, INNER_PAGE, 0, 0);
    destroy_all(3, INNER_PAGE, 0, 0);
    restart_everything();
    EXPECT_ERROR(read_file(on(1), sample_name(1).text, &read), E_IO);
    EXPECT(status_of(on(1), &sum).health == FS_UNAVAILABLE);
    EXPECT_ERROR(volume_abandon(on(1), number_of(1)), E_BUSY);
    OK(volume_abandon(on(1), number_of(2)));
    await_health(on(1));
    expect_all_copies();
    expect_samples(2);
    expect_no_garbage(on(1), 0);
    struct fs_status status = status_of(on(1), &sum); /* also the blocks that only lost pages named are free */
    EXPECT(status.free_bytes > status.total_bytes / 100 * 98);
}

/* A store that has lost a page of chunks does not hold up the eviction of a node that is down. */
void scenario_doubt_during_eviction(void)
{
    start_with_samples(4);
    power_off(4);
    destroy_page(2, CHUNK_PAGE, 0);
    restart(2);
    OK(volume_open(on(2)));
    OK(sweep_everywhere(on(1), FS_REPAIR));
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 3);
    expect_all_copies();
}

/* Registers that the collector leaves alone. */
static void set_counters(struct slice payload)
{
    for (uint64_t id = FIRST_COUNTER; id < FIRST_COUNTER + COUNTERS; id++) {
        struct value *value;
        OK(register_read(on(1), id, &value));
        OK(register_swap(on(1), value, payload, HOUSEKEEPING, NULL));
        pause_for(NS_PER_S / 10);
        register_forget(on(1), id);
    }
}

/* Two of a chunk's copies are bad, and the only good one is on the store that leaves. */
void scenario_leaving(void)
{
    const struct record_header counter = {RECORD_VERSION, RECORD_COUNTER};
    struct array places = {0};
    start_with_samples(4);
    for (uint32_t node = 1; node <= 3; node++) {
        find_structures(node, CHUNK_BODY, &places);
        EACH (const struct place, place, places) {
            struct placement placement = roster_place(on(1)->roster, place->id);
            for (uint32_t i = 0; i < placement.count; i++)
                if (placement.replicas[i].node == number_of(4))
                    damage_block(node, place->blocks[0], SECTOR_GARBLED);
        }
    }
    set_counters(SLICE_OF(counter));
    world.nodes[4].drained = true;
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 3);
    power_off(4);
    restart(1);
    expect_samples(1);

    set_counters(NO_BYTES); /* the store that left still has them, and must not bring them back */
    power_off(3);
    world.nodes[4].drained = false;
    power_on(4);
    pause_for(30 * NS_PER_S);
    power_on(3);
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 4);
    for (uint64_t id = FIRST_COUNTER; id < FIRST_COUNTER + COUNTERS; id++) {
        struct value *value;
        OK(register_read(on(4), id, &value));
        EXPECT(!value->payload.bytes);
    }
    expect_no_garbage(on(1), 0);
}

/* A store that can rejoin only as an empty one has the last good copy of a chunk. It is erased once that is deleted. */
void scenario_last_copy(void)
{
    struct slice data = pattern(1000, 20000); /* too large for its inode */
    world.keeps_format1 = true;
    start_with_samples(3);
    OK(write_file(on(1), "rare", 0, data));
    await_health(on(1));
    uint64_t identity = on(3)->drives[0].replica.store->id;
    for (uint32_t node = 1; node <= 2; node++) {
        const struct disk *disk = &world.nodes[node].disk;
        const uint8_t *at = memmem(disk->medium, disk->bytes, data.at, 64);
        damage_block(node, (uint64_t)(at - disk->medium) / BLOCK_BYTES, SECTOR_GARBLED);
    }
    power_off(3);
    damage_block(3, 0, SECTOR_GARBLED);
    damage_block(3, 1, SECTOR_GARBLED);
    uint8_t *image = take_image(3);
    power_on(3);
    pause_for(200 * NS_PER_S);
    EXPECT(!memcmp(image, world.nodes[3].disk.medium, world.nodes[3].disk.bytes));
    OK(path_remove(on(1), "rare", false));
    reaper_flush(on(1));
    scrub();
    pause_for(60 * NS_PER_S);
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 3 && on(3)->drives[0].replica.store->id != identity);
    expect_all_copies();
    free(image);
}

/* A store of format 1 that was evicted is not erased while a member is down. */
void scenario_late_erasing(void)
{
    world.keeps_format1 = true;
    start_with_samples(4);
    uint64_t identity = on(4)->drives[0].replica.store->id;
    power_off(4);
    await_health(on(1));
    power_off(3);
    power_on(4);
    pause_for(40 * NS_PER_S);
    EXPECT(on(4)->drives[0].replica.store->id == identity);
    power_on(3);
    pause_for(40 * NS_PER_S);
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 4 && on(4)->drives[0].replica.store->id != identity);
    expect_all_copies();
}

/* A new store of format 1 fails while it joins, and the roster settles on two. /data is not healthy until it is back.
 */
void scenario_erased_spare(void)
{
    struct fs_store_row sum;
    world.keeps_format1 = true;
    start_with_samples(3);
    power_off(3);
    blank_disk(3);
    power_on(3);
    while (!on(3)->drives[0].replica.store || !on(3)->drives[0].replica.store->state.volume)
        pause_for(NS_PER_MS);
    pause_for(50 * NS_PER_MS);
    world.nodes[3].disk.broken = true;
    while (on(1)->roster->current.count != 2)
        pause_for(NS_PER_S);
    uint64_t identity = on(3)->drives[0].replica.store->id;
    world.nodes[3].disk.broken = false;
    while (!on(3)->drives[0].replica.store->format)
        pause_for(NS_PER_S / 10);
    for (uint64_t deadline = host_now() + 20 * NS_PER_S; on(1)->roster->target.count == 2; pause_for(NS_PER_S / 10)) {
        struct fs_status status = status_of(on(1), &sum);
        EXPECT(status.health != FS_HEALTHY || world.seems_large); /* there, it surveys only the roster */
        EXPECT(host_now() < deadline);
    }
    await_health(on(1));
    EXPECT(on(1)->roster->current.count == 3 && on(3)->drives[0].replica.store->id != identity);
    expect_all_copies();
}

static uint32_t epochs_left;

static void raise_epochs(struct fs *fs)
{
    for (; epochs_left; epochs_left--) {
        pause_for(below(20 * NS_PER_MS));
        OK(lease_fence_others(fs));
    }
}

static uint64_t lose_accepts_of_node_3(uint32_t from, const struct envelope *envelope)
{
    const bool is_accept = envelope->header.op == RPC_ACCEPT || envelope->header.op == RPC_ACCEPT_GROWTH;
    return is_accept && envelope->node == 3 ? DEADLINE_NEVER : 0;
}

static void expect_old_inode_to_be_missing(void)
{
    struct inode inode;
    struct array pieces = {0};
    uint64_t position = 0;
    world.delay_of = lose_accepts_of_node_3;
    OK(write_file(on(1), sample_name(0).text, 0, sample(2)));
    OK(path_lookup(on(1), sample_name(0).text, &inode));
    OK(inspect_pieces(on(1), &inode, true, &position, &pieces));
    const struct fs_piece *piece = pieces.at;
    for (uint32_t copy = 0; copy < 3; copy++)
        EXPECT(piece->copies[copy] == (piece->nodes[copy] == number_of(3) ? FS_COPY_MISSING : FS_COPY_GOOD));
    world.delay_of = NULL;
    array_free(&pieces);
    value_drop(inode.value);
}

/* Each restart of a lost task raises the epoch. `fs check` must not take that for the loss of a copy. */
void scenario_check_across_epochs(void)
{
    start_with_samples(3);
    epochs_left = 30;
    spawn(on(2), raise_epochs);
    while (epochs_left)
        expect_all_copies();
    await_health(on(1));
    expect_old_inode_to_be_missing();
}
