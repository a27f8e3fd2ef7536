/* This file formats, mounts, changes and syncs a store, whatever its format. store.h says what a format must do.
 *
 * A *store* holds the records of one data partition, and has a random id. A *sync* makes all changes since the
 * last one durable. The *stamp* is a counter that orders syncs. A change is *urgent* if replies must wait for its
 * sync.
 *
 * 1. A mount formats a partition only if both superblocks are blank, or if an earlier formatting was interrupted. A
 *    partition that is damaged or has a newer format is refused; only store_erase overwrites it.
 * 2. A mount flushes the disk before it reads, so it does not build on writes that a crashed server left in the
 *    cache.
 * 3. A server does not mount two disks with the same store id, such as a disk and its image.
 * 4. The first change of a record after a sync raises the stamp. A sync advances durable_stamp only if it
 *    succeeds.
 * 5. A put is urgent, and so is a change of the store's state. A removal is not, because losing it only leaves
 *    garbage.
 * 6. A store that has failed syncs nothing until it has been closed and mounted again. */
#include "store/store.h"
#include "store/drives.h"
#include "store/ledger.h"

#define DISK_BYTES_MIN (8u << 20)
#define VERSION_MAX    3u
#define STATES_SHARE   64u /* of the server's memory */
#define STATES_MAX     (1u << 18)

/* This text is in the block after the superblocks while they are first written. It tells the next mount that torn
 * superblocks hide no data. */
static const char formatting[] = "Shoal is formatting this partition.";

static uint64_t superblock_checksum(const void *block, size_t bytes)
{
    return checksum(slice_from((struct slice){block, bytes}, sizeof(uint64_t)), 0);
}

bool superblock_is_valid(const void *block, size_t bytes)
{
    return ((const struct superblock *)block)->checksum == superblock_checksum(block, bytes);
}

void superblock_seal(struct store *s, struct superblock *super, uint32_t version, size_t bytes)
{
    *super = (struct superblock){.version = version, .id = s->id, .bytes = s->bytes};
    memcpy(super->magic, STORE_MAGIC, sizeof super->magic);
    super->checksum = superblock_checksum(super, bytes);
}

static err_t write_durably(struct store *s, uint64_t block, struct slice bytes)
{
    if (medium_write(s, block, bytes))
        return E_IO;
    return medium_flush(s);
}

static err_t create(struct store *s)
{
    static const uint8_t zeros[SUPERBLOCKS * BLOCK_BYTES];
    if (!s->in_memory && s->bytes < DISK_BYTES_MIN)
        return E_RANGE;
    TRY(write_durably(s, SUPERBLOCKS, SLICE_OF(formatting)));
    if (medium_write(s, 0, SLICE_OF(zeros)) != E_OK)
        return E_IO;
    s->id = host_random() | 1;
    s->state = (struct store_state){0};
    s->durable_stamp = 0;
    s->corrupt = false;
    TRY(format2_create(s));
    return write_durably(s, SUPERBLOCKS, (struct slice){zeros, BLOCK_BYTES});
}

static bool is_on_another_drive(const struct store *s, const uint8_t *blocks)
{
    for (uint64_t i = 0; i < SUPERBLOCKS; i++) {
        const struct drive *drive = drive_of_store(s->fs, ((const struct superblock *)(blocks + i * BLOCK_BYTES))->id);
        if (drive && drive != s->drive)
            return true;
    }
    return false;
}

/* E_NOT_FOUND only if both superblocks are blank, or were being written for the first time. */
static err_t load(struct store *s, uint8_t *blocks)
{
    static const struct superblock blank;
    bool is_blank = true, is_newer = false;
    TRY(medium_flush(s)); /* an earlier server may have died before its flush */
    for (uint64_t i = 0; i <= SUPERBLOCKS; i++) {
        const struct superblock *super = (struct superblock *)(blocks + i * BLOCK_BYTES);
        if (medium_read(s, i, blocks + i * BLOCK_BYTES, 1) != E_OK)
            memset(blocks + i * BLOCK_BYTES, 0xff, BLOCK_BYTES);
        is_blank &= i == SUPERBLOCKS || memcmp(super, &blank, sizeof blank) == 0;
        is_newer |=
            i < SUPERBLOCKS && !memcmp(super->magic, STORE_MAGIC, sizeof super->magic) && super->version > VERSION_MAX;
    }
    if (s->failed)
        return E_IO;
    if (is_blank || memcmp(blocks + SUPERBLOCKS * BLOCK_BYTES, formatting, sizeof formatting) == 0)
        return E_NOT_FOUND;
    if (is_on_another_drive(s, blocks))
        return E_EXISTS;
    err_t err = format2_load(s, blocks);
    if (err == E_NOT_FOUND)
        err = format1_load(s, blocks);
    if (err != E_NOT_FOUND)
        return err;
    if (is_newer)
        return E_NOT_SUPPORTED;
    return format2_load_third(s, blocks);
}

static err_t open_disk(struct store *s)
{
    s->drive->replica.transfer_began = host_now();
    const err_t err = host_disk_open(s->fs, s->drive->index, &s->bytes, &s->in_memory);
    s->drive->replica.transfer_began = 0;
    TRY(err);
    s->bytes -= s->bytes % BLOCK_BYTES;
    return s->bytes > SUPERBLOCKS * BLOCK_BYTES ? E_OK : E_RANGE;
}

static err_t finish_mount(struct store *s, err_t err)
{
    s->unmountable = err == E_CORRUPT;
    if (err) {
        store_close(s);
        return err;
    }
    s->state_count = 1 + smaller(drive_memory_bytes(s->drive) / STATES_SHARE / sizeof *s->states, STATES_MAX);
    s->states = allocate(s->state_count * sizeof *s->states);
    s->durable_stamp = s->state.stamp;
    s->doubts_raised++;
    s->is_drained = s->format->version > 1 && !s->format->get(s, TABLE_ROSTER, DRAIN_ID, &(struct listed){0}, NULL);
    return E_OK;
}

err_t store_mount(struct store *s)
{
    uint64_t previous = s->id;
    ASSERT(!s->format);
    TRY(open_disk(s));
    uint8_t *blocks = allocate((SUPERBLOCKS + 1) * BLOCK_BYTES);
    err_t err = load(s, blocks);
    release(blocks);
    if (s->id != previous) {
        s->durable_stamp = 0;
        s->inherited = true;
    }
    if (err == E_NOT_FOUND)
        err = create(s);
    else if (!err)
        err = mark_check(s);
    return finish_mount(s, err);
}

void store_close(struct store *s)
{
    io_pool_settle(s, 0, UINT64_MAX, NULL);
    if (s->format)
        s->format->close(s);
    ASSERT(!s->v2);
    ledger_drop(s);
    array_free(&s->unconfirmed);
    release(s->states);
    s->states = NULL;
    s->format = NULL;
    s->failed = s->changed = s->urgent = false;
}

err_t store_erase(struct store *s)
{
    store_close(s);
    TRY(open_disk(s));
    return finish_mount(s, create(s));
}

void store_upgrade(struct store *s)
{
    if (!s->format || s->format->version != 1 || s->corrupt)
        return;
    store_sync(s);
    if (format2_convert(s) == E_OK)
        host_log(s->fs, "the data partition now has format 2");
}

static void begin_change(struct store *s)
{
    ASSERT(s->format);
    if (s->state.stamp == s->durable_stamp)
        s->state.stamp++;
    s->changed = true;
}

err_t store_put(struct store *s, enum table table, uint64_t id, struct slice record, enum room room)
{
    ASSERT(id && record.bytes >= head_bytes(table));
    begin_change(s);
    err_t err = s->format->put(s, table, id, record, room);
    s->urgent |= !err;
    return s->failed ? E_IO : err;
}

void store_remove(struct store *s, enum table table, uint64_t id)
{
    begin_change(s);
    s->format->remove(s, table, id);
}

void store_change_state(struct store *s)
{
    s->changed = s->urgent = true;
}

void store_sync(struct store *s)
{
    ASSERT(s->changed || !s->urgent);
    if (!s->changed || s->failed)
        return;
    s->changed = s->urgent = false;
    array_free(&s->unconfirmed);
    s->format->sync(s);
    if (s->failed)
        return;
    s->durable_stamp = s->state.stamp;
    host_wake(&s->drive->replica.synced);
}

struct buffer *store_load_roster(struct store *s)
{
    struct listed found;
    struct buffer *encoded = NULL;
    s->format->get(s, TABLE_ROSTER, ROSTER_ID, &found, &encoded);
    return encoded;
}

/* The state alone closes the earlier epochs. The roster is a copy for the day on which the cluster's tables are lost.
 */
void store_save_roster(struct store *s, const struct roster *roster)
{
    struct buffer *encoded = roster_encode(roster);
    ASSERT(roster->epoch >= s->state.epoch);
    s->state.volume = roster->volume;
    s->state.epoch = roster->epoch;
    store_put(s, TABLE_ROSTER, ROSTER_ID, buffer_slice(encoded), ROOM_RESERVE);
    store_change_state(s);
    buffer_drop(encoded);
}
