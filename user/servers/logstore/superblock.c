/* The two superblock copies: probing, formatting, replacing. */
#include "store.h"

#include <base/crc32c.h>
#include <string.h>

/* Some sectors cannot be read, or the disk is gone: one that works still reads a superblock copy. */
static bool disk_works(const struct store *store)
{
    static uint8_t copy[BLOCK_BYTES];
    return store->disk.read(store->disk.context, SUPERBLOCK_A, copy, sizeof copy) == E_OK ||
           store->disk.read(store->disk.context, SUPERBLOCK_B, copy, sizeof copy) == E_OK;
}

err_t store_read(struct store *store, uint64_t offset, void *to, uint32_t bytes)
{
    if (store->failed)
        return E_IO;
    err_t err = store->disk.read(store->disk.context, offset, to, bytes);
    if (err == E_OK)
        return E_OK;
    store->failed = err != E_IO || !disk_works(store);
    return E_IO;
}

err_t store_write(struct store *store, uint64_t offset, const void *from, uint32_t bytes)
{
    if (store->failed)
        return E_IO;
    err_t err = store->disk.write(store->disk.context, offset, from, bytes);
    store->failed = err != E_OK;
    return store->failed ? E_IO : E_OK;
}

err_t store_flush(struct store *store)
{
    if (store->failed)
        return E_IO;
    err_t err = store->disk.flush(store->disk.context);
    store->failed = err != E_OK; /* a disk that failed a flush may have dropped what it held: never asked again */
    return store->failed ? E_IO : E_OK;
}

err_t store_write_durable(struct store *store, uint64_t offset, const void *from, uint32_t bytes)
{
    if (store->failed)
        return E_IO;
    err_t err = store->disk.commit(store->disk.context, offset, from, bytes);
    store->failed = err != E_OK;
    return store->failed ? E_IO : E_OK;
}

static uint32_t superblock_checksum(const struct disk_superblock *super)
{
    static const uint32_t zero;
    size_t at = offsetof(struct disk_superblock, checksum);
    uint32_t crc = crc32c(0, super, at);
    crc = crc32c(crc, &zero, sizeof zero);
    return crc32c(crc, (const uint8_t *)super + at + sizeof zero, sizeof *super - at - sizeof zero);
}

static bool area_fits(uint64_t start, uint64_t bytes, uint64_t disk_bytes)
{
    return start % BLOCK_BYTES == 0 && bytes % BLOCK_BYTES == 0 && start >= RECORDS_START && start <= disk_bytes &&
           bytes <= disk_bytes - start;
}

static bool superblock_good(const struct disk_superblock *s, uint64_t disk_bytes)
{
    if (s->magic != SUPERBLOCK_MAGIC || s->version != SUPERBLOCK_VERSION || s->checksum != superblock_checksum(s))
        return false;
    return area_fits(s->records_start, s->records_bytes, disk_bytes) && s->records_bytes >= RECORDS_MIN &&
           s->records_bytes <= RECORDS_MAX && area_fits(s->snapshot_start[0], s->snapshot_bytes, disk_bytes) &&
           area_fits(s->snapshot_start[1], s->snapshot_bytes, disk_bytes) && s->snapshot_current <= 2 &&
           s->snapshot.bytes <= s->snapshot_bytes && s->payload_bytes <= LOG_PAYLOAD_MAX &&
           s->head_block < s->records_bytes / BLOCK_BYTES;
}

/* Whole, but not ours to read. Magic, version and checksum stand where they are in every version. */
static bool of_another_version(const struct disk_superblock *s)
{
    return s->magic == SUPERBLOCK_MAGIC && s->version != SUPERBLOCK_VERSION && s->checksum == superblock_checksum(s);
}

static bool all_zero(const void *data, size_t bytes)
{
    const uint8_t *p = data;
    while (bytes-- > 0)
        if (*p++ != 0)
            return false;
    return true;
}

/* Is everything zero from `from` to `to`, superblock copies left out? */
static err_t range_zero(struct store *store, uint64_t from, uint64_t to, bool *zero_out)
{
    *zero_out = true;
    for (uint64_t at = from; at < to && *zero_out; at += BLOCK_BYTES) {
        if (at == SUPERBLOCK_A || at == SUPERBLOCK_B)
            continue;
        err_t err = store_read(store, at, store->scan, BLOCK_BYTES);
        if (err != E_OK)
            return err;
        *zero_out = all_zero(store->scan, BLOCK_BYTES);
    }
    return E_OK;
}

/* Is this first block zero, or one that the very first format was writing? That begins with the mark of mark_first. */
static bool first_block_ours(const struct disk_superblock *a)
{
    static const uint64_t magic = SUPERBLOCK_MAGIC;
    const uint8_t *is = (const uint8_t *)a, *should = (const uint8_t *)&magic;
    uint32_t n = 0;
    while (n < sizeof magic && is[n] == should[n])
        n++;
    return n > 0 ? all_zero(is + n, sizeof magic - n) : all_zero(a, sizeof *a);
}

/* Neither copy is good. A disk on which the very first format was interrupted still counts as blank: its second copy
 * and all else are zero. Anything else found there belongs to somebody. */
static enum log_state state_without_superblock(struct store *store, bool copies_blank)
{
    bool front, back;
    uint64_t end = store->disk.bytes / BLOCK_BYTES * BLOCK_BYTES;
    if (!copies_blank)
        return LOG_DAMAGED;
    if (range_zero(store, 0, RECORDS_START + RECORDS_MIN / 4, &front) != E_OK ||
        range_zero(store, end - 65536, end, &back) != E_OK)
        return LOG_ABSENT;
    return front && back ? LOG_BLANK : LOG_DAMAGED;
}

/* A copy that cannot be read is as good as one that is harmed, and is no blank one. */
static void read_copy(struct store *store, uint64_t at, struct disk_superblock *copy_out)
{
    if (store_read(store, at, copy_out, sizeof *copy_out) != E_OK)
        memset(copy_out, 0xff, sizeof *copy_out);
}

enum log_state store_probe(struct store *store, const struct disk *disk)
{
    static struct disk_superblock a, b;
    memset(store, 0, sizeof *store);
    store->disk = *disk;
    if (disk->bytes < DISK_MIN)
        return LOG_ABSENT;
    /* What a predecessor wrote may be under way still, or stand in the disk's cache only. What is read must stay. */
    store_flush(store);
    read_copy(store, SUPERBLOCK_A, &a);
    read_copy(store, SUPERBLOCK_B, &b);
    if (store->failed)
        return LOG_ABSENT;
    bool a_good = superblock_good(&a, disk->bytes), b_good = superblock_good(&b, disk->bytes);
    store->foreign = a.magic != SUPERBLOCK_MAGIC && b.magic != SUPERBLOCK_MAGIC;
    store->other_version = of_another_version(&a) || of_another_version(&b);
    if (store->other_version) /* also beside a good copy: a newer image had begun to convert the disk */
        return LOG_DAMAGED;
    if (!a_good && !b_good)
        return state_without_superblock(store, first_block_ours(&a) && all_zero(&b, sizeof b));
    bool b_newer = !a_good || (b_good && b.sequence > a.sequence);
    store->super = b_newer ? b : a;
    store->super_mend = !a_good || !b_good || a.sequence != b.sequence;
    store->worse_copy = store->super_mend && !b_newer ? SUPERBLOCK_B : SUPERBLOCK_A;
    return LOG_VALID;
}

int store_claim(const struct store *store, enum log_state state)
{
    if (state == LOG_VALID)
        return 4;
    if (state == LOG_DAMAGED)
        return store->foreign ? 0 : 3;
    if (state == LOG_ABSENT)
        return store->failed ? 2 : 0;
    return state == LOG_BLANK ? 1 : 0;
}

err_t store_write_superblock(struct store *store)
{
    uint32_t worse = store->worse_copy, better = worse == SUPERBLOCK_A ? SUPERBLOCK_B : SUPERBLOCK_A;
    store->super.sequence++;
    store->super.checksum = superblock_checksum(&store->super);
    /* One copy is always whole: the better one is not touched before the worse one is durable. */
    err_t err = store_write(store, worse, &store->super, sizeof store->super);
    if (err == E_OK)
        err = store_flush(store);
    if (err == E_OK)
        err = store_write(store, better, &store->super, sizeof store->super);
    if (err == E_OK)
        err = store_flush(store);
    if (err == E_OK)
        store->super_mend = false;
    return err;
}

static void lay_out(struct disk_superblock *super, uint64_t disk_bytes)
{
    uint64_t records = disk_bytes / 4 / BLOCK_BYTES * BLOCK_BYTES;
    uint64_t most = disk_bytes < DISK_LARGE ? RECORDS_SMALL : RECORDS_MAX;
    records = records < RECORDS_MIN ? RECORDS_MIN : records > most ? most : records;
    uint64_t snapshot = (disk_bytes - RECORDS_START - records) / 2 / BLOCK_BYTES * BLOCK_BYTES;
    snapshot = snapshot > SNAPSHOT_MAX ? SNAPSHOT_MAX : snapshot;
    super->disk_bytes = disk_bytes;
    super->records_start = RECORDS_START;
    super->records_bytes = records;
    super->snapshot_start[0] = RECORDS_START + records;
    super->snapshot_start[1] = RECORDS_START + records + snapshot;
    super->snapshot_bytes = snapshot;
}

/* The first sector alone, so that whatever a cut leaves of the first superblock is known for what it is. */
static err_t mark_first(struct store *store)
{
    static const uint64_t mark[SECTOR_BYTES / sizeof(uint64_t)] = {SUPERBLOCK_MAGIC};
    return store_write_durable(store, SUPERBLOCK_A, mark, sizeof mark);
}

err_t store_format(struct store *store, uint64_t epoch, const void *payload, uint32_t bytes)
{
    if (bytes > LOG_PAYLOAD_MAX || store->disk.bytes < DISK_MIN)
        return E_INVALID;
    uint64_t sequence = store->super.sequence; /* of the format before, so that the new copies win */
    uint32_t worse = store->worse_copy;
    struct disk disk = store->disk;
    memset(store, 0, sizeof *store);
    store->disk = disk;
    store->worse_copy = worse;
    store->super.magic = SUPERBLOCK_MAGIC;
    store->super.version = SUPERBLOCK_VERSION;
    store->super.sequence = sequence;
    store->super.epoch = epoch;
    store->full_from = UINT64_MAX;
    lay_out(&store->super, disk.bytes);
    store->super.payload_bytes = bytes;
    memcpy(store->super.payload, payload, bytes);
    err_t err = sequence == 0 ? mark_first(store) : E_OK; /* a good copy is not given up before there is another */
    if (err == E_OK)
        err = store_write_superblock(store);
    store->open = err == E_OK;
    return err;
}

err_t store_note(struct store *store)
{
    if (!store->open)
        return E_INVALID;
    if (store->super.known_sequence == store->sequence)
        return E_OK;
    store->super.known_sequence = store->sequence;
    store->super.known_index = store->last_index;
    return store_write_superblock(store);
}
