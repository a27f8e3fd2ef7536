/* Simulated disks and their faults. */
#include "sim.h"

#include <abi/hardware.h>
#include <abi/scratch.h>

#include <sys/mman.h>
#include <xts/xts.h>

#define SECTOR            512u
#define GARBAGE_BYTES_MAX (4u << 20)

struct disk *disk_in(uint32_t node, uint32_t drive)
{
    EXPECT(drive <= world.nodes[node].more_count);
    return drive ? &world.nodes[node].more[drive - 1] : &world.nodes[node].disk;
}

void add_disk(uint32_t node, uint64_t bytes)
{
    struct disk *disk = disk_in(node, ++world.nodes[node].more_count);
    *disk = (struct disk){.bytes = bytes};
    erase_disk(disk);
}

err_t host_disk_count(struct fs *fs, uint32_t *count)
{
    *count = 1 + world.nodes[machine_of(fs->node)].more_count;
    return E_OK;
}

const char *host_disk_name(struct fs *fs, uint32_t drive)
{
    static char name[16];
    snprintf(name, sizeof name, "disk%u", drive);
    return name;
}

err_t host_disk_open(struct fs *fs, uint32_t drive, uint64_t *bytes, bool *in_memory)
{
    *bytes = disk_in(machine_of(fs->node), drive)->bytes;
    *in_memory = disk_in(machine_of(fs->node), drive)->in_memory;
    return E_OK;
}

static err_t check_transfer(struct disk *disk, uint64_t offset, size_t bytes, bool writes)
{
    EXPECT(offset % BLOCK_BYTES == 0 && bytes % BLOCK_BYTES == 0 && bytes <= DISK_TRANSFER_BYTES &&
           offset + bytes <= disk->bytes);
    world.transfers++;
    disk->transfers++;
    disk->most_bytes_in_flight = larger(disk->most_bytes_in_flight, disk->bytes_in_flight += bytes);
    disk->most_in_flight = (uint32_t)larger(disk->most_in_flight, ++disk->in_flight);
    pause_for(disk->transfer_time + below(NS_PER_MS / 4));
    if (disk->has_stragglers && bytes >= CHUNK_BYTES && !below(4))
        pause_for(below(300 * NS_PER_MS));
    disk->in_flight--;
    disk->bytes_in_flight -= bytes;
    while (disk->stalled)
        pause_for(NS_PER_S);
    if (disk->broken || (disk->error_percent && below(100) < disk->error_percent))
        return E_IO;
    if (!writes && disk->failing_reads) {
        disk->failing_reads--;
        return E_IO;
    }
    EACH (struct bad_block, bad, disk->bad_blocks) {
        if (bad->offset - offset >= bytes || bad->kind == SECTOR_GOOD)
            continue;
        if (!writes || bad->kind == SECTOR_DEAD)
            return E_IO;
        if (bad->kind == SECTOR_REMAPPED_BY_WRITE)
            bad->kind = SECTOR_GOOD;
    }
    return E_OK;
}

static void copy_encrypted(const struct slice *pieces, size_t count, uint8_t *image, uint64_t offset, bool writes)
{
    static uint8_t text[DISK_TRANSFER_BYTES];
    static struct xts cipher;
    const size_t bytes = slices_bytes(pieces, count);
    if (!cipher.is_used)
        xts_set_key(&cipher, (const uint8_t[PARTITION_KEY_BYTES]){1, 2, 3}, PARTITION_KEY_BYTES);
    if (writes) {
        slices_copy(pieces, count, image + offset, true);
        xts_encrypt(&cipher, offset, image + offset, bytes);
    } else {
        xts_decrypt(&cipher, offset, memcpy(text, image + offset, bytes), bytes);
        slices_copy(pieces, count, text, false);
    }
}

err_t host_disk_transfer(struct fs *fs, uint32_t drive, uint64_t offset, const struct slice *pieces, size_t count,
                         bool writes)
{
    struct disk *disk = disk_in(machine_of(fs->node), drive);
    const size_t bytes = slices_bytes(pieces, count);
    TRY(check_transfer(disk, offset, bytes, writes));
    if (world.encrypts)
        copy_encrypted(pieces, count, disk->cache, offset, writes);
    else
        slices_copy(pieces, count, disk->cache + offset, writes);
    if (!writes) {
        disk->read_bytes += bytes;
        return E_OK;
    }
    if (pieces[0].bytes == CHUNK_BYTES && disk->garbled_chunks) {
        disk->garbled_chunks--;
        disk->cache[offset] ^= 1;
    }
    disk->written_bytes += bytes;
    for (uint64_t sector = offset; sector < offset + bytes; sector += SECTOR)
        array_add(&disk->unflushed, SLICE_OF(sector));
    return E_OK;
}

/* A long range becomes zeros, which take none of the host's memory. */
static void spoil(struct disk *disk, uint64_t offset, uint64_t bytes)
{
    if (bytes > GARBAGE_BYTES_MAX) {
        EXPECT(!madvise(disk->cache + offset, bytes, MADV_DONTNEED));
        EXPECT(!madvise(disk->medium + offset, bytes, MADV_DONTNEED));
        return;
    }
    memset(disk->cache + offset, 0xd1, bytes);
    memset(disk->medium + offset, 0xd1, bytes);
}

/* The blocks turn to garbage before any flush, even if the discard fails. So does what is written to them meanwhile. */
err_t host_disk_discard(struct fs *fs, uint32_t drive, uint64_t offset, uint64_t bytes)
{
    struct disk *disk = disk_in(machine_of(fs->node), drive);
    EXPECT((offset | bytes) % BLOCK_BYTES == 0 && bytes <= DISK_DISCARD_BYTES && offset + bytes <= disk->bytes);
    disk->discards++;
    spoil(disk, offset, bytes);
    pause_for(disk->transfer_time + 2 * NS_PER_MS);
    while (disk->stalled)
        pause_for(NS_PER_S);
    spoil(disk, offset, bytes);
    disk->discarded_bytes += bytes;
    return disk->broken ? E_IO : disk->discard_error;
}

static void settle(struct disk *disk, uint64_t kept_percent, uint64_t garbled_percent)
{
    EACH (const uint64_t, sector, disk->unflushed) {
        if (garbled_percent && below(100) < garbled_percent)
            memset(disk->cache + *sector, (int)below(256), SECTOR);
        else if (kept_percent < 100 && below(100) >= kept_percent)
            memcpy(disk->cache + *sector, disk->medium + *sector, SECTOR);
        memcpy(disk->medium + *sector, disk->cache + *sector, SECTOR);
    }
    disk->unflushed.bytes = 0;
}

err_t host_disk_flush(struct fs *fs, uint32_t drive)
{
    struct disk *disk = disk_in(machine_of(fs->node), drive);
    if (disk->flushes_until_cut && --disk->flushes_until_cut == 0)
        cut_power_soon(machine_of(fs->node));
    pause_for(NS_PER_MS + below(19 * NS_PER_MS));
    world.flushes++;
    disk->flushes++;
    if (!disk->broken)
        settle(disk, 100, 0);
    return disk->broken ? E_IO : E_OK;
}

void disk_lose_power(struct disk *disk)
{
    static const uint64_t kept_percents[] = {0, 50, 97, 100}, garbled_percents[] = {0, 3, 30};
    settle(disk, kept_percents[below(4)], garbled_percents[below(3)]);
    disk->flushes_until_cut = disk->in_flight = 0;
    disk->bytes_in_flight = 0;
}

void blank_disk(uint32_t node)
{
    erase_disk(&world.nodes[node].disk);
}

void erase_disk(struct disk *disk)
{
    if (disk->cache)
        munmap(disk->cache, 2 * (size_t)(disk->medium - disk->cache));
    disk->cache =
        mmap(NULL, 2 * disk->bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    EXPECT(disk->cache != MAP_FAILED);
    disk->medium = disk->cache + disk->bytes;
    disk->bad_blocks.bytes = 0;
}

/* Leaves pages that are zero on both sides untouched, which keeps the simulator small and quick. */
static void copy_image(uint8_t *to, const uint8_t *from, uint64_t bytes)
{
    for (uint64_t at = 0; at < bytes; at += BLOCK_BYTES)
        if (memcmp(to + at, from + at, BLOCK_BYTES) != 0)
            memcpy(to + at, from + at, BLOCK_BYTES);
}

uint8_t *take_image(uint32_t node)
{
    const struct disk *disk = &world.nodes[node].disk;
    uint8_t *image = calloc(1, disk->bytes);
    copy_image(image, disk->medium, disk->bytes);
    return image;
}

void restore_image(uint32_t node, const uint8_t *image)
{
    struct disk *disk = &world.nodes[node].disk;
    EXPECT(!on(node));
    copy_image(disk->medium, image, disk->bytes);
    copy_image(disk->cache, image, disk->bytes);
}

void damage_block(uint32_t node, uint64_t block, enum sector_fault fault)
{
    struct disk *disk = &world.nodes[node].disk;
    struct bad_block bad = {block * BLOCK_BYTES, fault};
    if (world.trace)
        printf("%9.3f node %u: fault %u in block %lu\n", (double)host_now() / NS_PER_S, node, fault, block);
    if (fault == SECTOR_FLIPPED) {
        uint64_t at = bad.offset + below(below(2) ? 64 : BLOCK_BYTES); /* most structures are short */
        uint8_t bit = (uint8_t)(1u << below(8));
        disk->cache[at] ^= bit;
        disk->medium[at] ^= bit;
    } else if (fault == SECTOR_GARBLED) {
        memset(disk->cache + bad.offset, 0x55, BLOCK_BYTES);
        memset(disk->medium + bad.offset, 0x55, BLOCK_BYTES);
    } else {
        array_add(&disk->bad_blocks, SLICE_OF(bad));
    }
}

err_t host_scratch_held(struct fs *fs, uint64_t store, struct array *slots)
{
    TRY(world.scratch_held_error);
    EACH (const struct scratch_place, place, world.scratch_places) {
        if (place->store == store)
            array_add(slots, SLICE_OF(place->slot));
    }
    return E_OK;
}
