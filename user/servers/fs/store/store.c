/* Formats, mounts and commits the store. */
#include "store/store.h"

#define STORE_VERSION  1u
#define STORE_MAGIC    "SHOALDAT"
#define LOG_BYTES      (4u << 20)
#define DISK_BYTES_MIN (8u << 20)

struct PACKED superblock {
    uint64_t checksum; /* of the rest */
    char magic[8];
    uint32_t version;
    uint64_t id, bytes, log_bytes;
};

static uint64_t superblock_checksum(const struct superblock *super)
{
    return checksum(slice_from(SLICE_OF(*super), sizeof super->checksum), 0);
}

/* Writes `content` to the start of each of the first blocks. */
static err_t write_first_blocks(struct store *s, size_t count, struct slice content)
{
    uint8_t *blocks = allocate(count * BLOCK_BYTES);
    for (size_t i = 0; i < count; i++)
        memcpy(blocks + i * BLOCK_BYTES, content.at, content.bytes);
    err_t err = host_disk_write(s->fs, 0, blocks, count * BLOCK_BYTES);
    release(blocks);
    return err ? err : host_disk_flush(s->fs);
}

/* E_NOT_FOUND only if both copies are blank. */
static err_t read_superblock(struct store *s, struct superblock *super)
{
    static const struct superblock blank;
    uint8_t *block = allocate(BLOCK_BYTES);
    err_t result = E_NOT_FOUND;
    for (uint64_t copy = 0; copy < 2 && result; copy++) {
        err_t err = host_disk_read(s->fs, copy * BLOCK_BYTES, block, BLOCK_BYTES);
        memcpy(super, block, sizeof *super);
        if (err)
            result = E_IO;
        else if (super->checksum == superblock_checksum(super))
            result = E_OK;
        else if (result != E_IO && memcmp(super, &blank, sizeof blank) != 0)
            result = E_CORRUPT;
    }
    release(block);
    return result;
}

static err_t format(struct store *s)
{
    struct superblock super = {.version = STORE_VERSION, .id = host_random() | 1, .bytes = s->bytes};
    if (!s->in_memory && s->bytes < DISK_BYTES_MIN)
        return E_RANGE;
    s->id = s->volume = s->epoch = 0;
    s->totals = s->committed_totals = (struct store_totals){0};
    s->partition.log_bytes = super.log_bytes = s->in_memory ? 0 : LOG_BYTES;
    TRY(write_first_blocks(s, 3, NO_BYTES)); /* the third is the header of any earlier log */
    index_open(s, true);
    index_change(s, SQL_META_PUT, META_TOTALS, SLICE_OF(s->totals), 0);
    store_commit(s);
    memcpy(super.magic, STORE_MAGIC, sizeof super.magic);
    super.checksum = superblock_checksum(&super);
    TRY(s->failed ? E_IO : write_first_blocks(s, 2, SLICE_OF(super)));
    s->id = super.id;
    return E_OK;
}

static err_t load(struct store *s, const struct superblock *super)
{
    if (super->version != STORE_VERSION)
        return E_NOT_SUPPORTED;
    s->id = super->id;
    if (super->bytes > s->bytes)
        return E_RANGE;
    s->bytes = super->bytes;
    s->partition.log_bytes = super->log_bytes;
    TRY(host_disk_flush(s->fs)); /* an earlier server may have died before its flush */
    index_open(s, false);
    if (!index_get(s, SQL_META_GET, META_TOTALS, &s->totals, sizeof s->totals))
        return s->failed && !s->corrupt ? E_IO : E_CORRUPT;
    s->committed_totals = s->totals;
    struct buffer *encoded = store_load_ring(s);
    struct ring *ring = ring_decode(buffer_slice(encoded));
    s->volume = ring ? ring->volume : 0;
    s->epoch = ring ? ring->epoch : 0;
    err_t err = encoded && !ring ? E_NOT_SUPPORTED : E_OK;
    release(ring);
    buffer_drop(encoded);
    return s->failed ? E_IO : err;
}

err_t store_mount(struct store *s)
{
    struct superblock super;
    TRY(host_disk_open(s->fs, &s->bytes, &s->in_memory));
    s->bytes -= s->bytes % BLOCK_BYTES;
    err_t err = read_superblock(s, &super);
    if (err == E_NOT_FOUND)
        err = format(s);
    else if (!err)
        err = load(s, &super);
    s->corrupt |= err == E_CORRUPT;
    if (err)
        store_close(s);
    return err;
}

void store_close(struct store *s)
{
    if (s->partition.window)
        index_close(s);
    s->failed = s->in_transaction = s->wrote_chunks = s->freed_blocks = false;
}

err_t store_erase(struct store *s)
{
    store_close(s);
    TRY(write_first_blocks(s, 2, NO_BYTES));
    s->corrupt = false;
    return store_mount(s);
}

/* Chunk data reaches the medium before the index rows that name it. */
void store_commit(struct store *s)
{
    if (s->wrote_chunks && host_disk_flush(s->fs) != E_OK)
        s->failed = true;
    if (memcmp(&s->totals, &s->committed_totals, sizeof s->totals) != 0)
        index_change(s, SQL_META_PUT, META_TOTALS, SLICE_OF(s->totals), 0);
    if (s->in_transaction)
        index_run(s, SQL_COMMIT);
    s->committed_totals = s->totals;
    s->in_transaction = s->wrote_chunks = s->freed_blocks = false;
}

struct buffer *store_load_ring(struct store *s)
{
    return index_query(s, SQL_META_GET, META_RING);
}

void store_save_ring(struct store *s, const struct ring *ring)
{
    struct buffer *encoded = ring_encode(ring);
    s->volume = ring->volume;
    s->epoch = ring->epoch;
    index_change(s, SQL_META_PUT, META_RING, buffer_slice(encoded), 0);
    buffer_drop(encoded);
}
