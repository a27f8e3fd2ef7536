/* This file creates and loads a store of format 2 or 3, and takes its checkpoints. format2.h shows the layout.
 *
 * A *checkpoint* merges the changes in memory into the trees, and so empties the log. A *superblock* names the trees
 * and the bitmap of one checkpoint. Its random *salt* seeds the checksums of the log that follows it. A *flaw* is a
 * page of a tree with a bad copy.
 *
 * 1. A checkpoint flushes its pages and its bitmap before it writes a superblock that names them.
 * 2. It flushes the first superblock before it writes the others, so a power cut cannot tear them all.
 * 3. Until all superblocks are flushed, neither the log nor a released block is reused. Any one of the superblocks
 *    therefore leads to every sync.
 * 4. Each checkpoint has a new salt, which invalidates the old log without erasing it.
 * 5. A mount takes the newer of the first two superblocks, or the third if both are bad. It copies that superblock
 *    over the others before it allocates a block. It then replays the log, takes a checkpoint and repairs the flaws. */
#include "store/drives.h"
#include "store/format2/discards.h"
#include "store/format2/slots.h"

#define LOG_SHARE       256u        /* of the disk, for each copy */
#define SMALL_DISK      (16u << 20) /* below which the least log is half as long */
#define LOG_BLOCKS_MIN  64u
#define LOG_BLOCKS_MAX  256u
#define SUMMARY_FROM    (4ull << 30) /* a smaller disk's bitmap is read in a few transfers */
#define CACHE_SHARE     16u
#define CACHE_PAGES_MIN 8u
#define CACHE_PAGES_MAX 8192u

struct superblock2 format2_layout(const struct store *s)
{
    uint32_t least = s->bytes < SMALL_DISK ? LOG_BLOCKS_MIN / 2 : LOG_BLOCKS_MIN;
    uint32_t log_blocks = (uint32_t)smaller(larger(s->bytes / BLOCK_BYTES / LOG_SHARE, least), LOG_BLOCKS_MAX);
    return (struct superblock2){.common.version = format2.version,
                                .log_blocks = log_blocks,
                                .log_first = {SUPERBLOCKS, SUPERBLOCKS + log_blocks}};
}

err_t format2_open(struct store *s, const struct superblock2 *super)
{
    uint64_t blocks = s->bytes / BLOCK_BYTES;
    if (blocks > 2 * bitmap_capacity(FORMAT_WITH_SUMMARY))
        return E_NO_MEMORY;
    struct format2 *v2 = s->v2 = allocate(sizeof *v2);
    v2->super = *super;
    v2->blocks = blocks;
    v2->store = s;
    bitmap_open(v2);
    slots_open(v2);
    v2->cache_pages =
        smaller(larger(drive_memory_bytes(s->drive) / CACHE_SHARE / BLOCK_BYTES, CACHE_PAGES_MIN), CACHE_PAGES_MAX);
    v2->cache = allocate(v2->cache_pages * sizeof *v2->cache);
    return E_OK;
}

static void drop_changes(struct format2 *v2)
{
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        EACH (struct change, change, v2->changes[table]) {
            buffer_drop(change->cell);
        }
        array_free(&v2->changes[table]);
        v2->added[table] = 0;
    }
    array_free(&v2->group);
    v2->changed_bytes = v2->budgeted_blocks = 0;
    v2->growth_bytes = 0;
}

void format2_close(struct store *s)
{
    struct format2 *v2 = s->v2;
    drop_changes(v2);
    for (size_t i = 0; i < v2->cache_pages; i++)
        buffer_drop(v2->cache[i].page);
    array_free(&v2->released);
    array_free(&v2->unreadable);
    array_free(&v2->flaws);
    array_free(&v2->lost);
    release(v2->cache);
    slots_take_back_all(v2);
    discards_forget(v2);
    bitmap_close(v2);
    release(v2);
    s->v2 = NULL;
}

void changes_merge(struct store *s)
{
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        cells_place_logged(s, table, &s->v2->changes[table]);
        if (s->v2->changes[table].bytes)
            tree_merge(s, table, array_slice(&s->v2->changes[table]));
    }
    drop_changes(s->v2);
}

/* A superblock that cannot be written does not stop the store. If the others are then lost, the mark shows it.
 * No mount uses a half-formatted partition (store.c), so formatting needs only the last flush. */
static void write_checkpoint(struct store *s, bool is_formatting)
{
    struct format2 *v2 = s->v2;
    uint32_t written = 0;
    changes_merge(s);
    blocks_free_released(v2);
    const uint64_t free_blocks = v2->free_blocks;
    v2->super.checkpoint++;
    bitmap_save(s);
    if (!is_formatting)
        medium_flush(s);
    v2->super.salt = host_random();
    v2->super.state = s->state;
    superblock_seal(s, &v2->super.common, v2->super.common.version, sizeof v2->super);
    for (uint64_t copy = 0; copy < SUPERBLOCKS; copy++) {
        if (copy && v2->super.third_superblock &&
            medium_write(s, v2->super.third_superblock, SLICE_OF(v2->super)) == E_OK)
            written++;
        if (medium_write(s, copy, SLICE_OF(v2->super)) == E_OK)
            written++;
        if (!is_formatting || copy == SUPERBLOCKS - 1)
            medium_flush(s);
    }
    s->failed |= !written;
    ASSERT(v2->free_blocks == free_blocks && !v2->released.bytes && !v2->group.bytes); /* rule 3 */
    v2->log_used = v2->log_groups = 0;
}

void checkpoint(struct store *s)
{
    write_checkpoint(s, false);
}

/* Storing a record again, or removing one that is not there, replaces all pages on its path. A lost page is thereby
 * dropped, after its doubt has been noted. */
static void replace_flawed_pages(struct store *s)
{
    struct format2 *v2 = s->v2;
    checkpoint(s);
    for (size_t i = 0; i < v2->flaws.bytes / sizeof(struct flaw) && !s->failed; i++) {
        struct flaw flaw = ((const struct flaw *)v2->flaws.at)[i];
        struct change change = {flaw.id, tree_get(s, flaw.table, flaw.id)};
        if (!change.cell)
            change.cell = cell_new((struct cell){.id = flaw.id, .kind = CELL_REMOVED}, NO_BYTES, NO_BYTES);
        tree_merge(s, flaw.table, SLICE_OF(change));
        buffer_drop(change.cell);
        checkpoint(s);
    }
    array_free(&v2->flaws);
}

/* Only a walk of the trees finds the blocks that a lost page named. It may find more flaws. */
void mend_flaws(struct store *s)
{
    replace_flawed_pages(s);
    while (s->v2->lost.bytes && !s->failed) {
        array_free(&s->v2->lost);
        trees_rebuild_bitmap(s);
        replace_flawed_pages(s);
    }
}

err_t format2_create(struct store *s)
{
    const uint32_t version = s->bytes >= SUMMARY_FROM ? FORMAT_WITH_SUMMARY : format2.version;
    if (s->bytes / BLOCK_BYTES > bitmap_capacity(version)) {
        s->bytes = bitmap_capacity(version) * BLOCK_BYTES;
        host_log_warning(s->fs, "this node's memory suffices for %llu GiB of the data partition",
                         (unsigned long long)(s->bytes >> 30));
    }
    struct superblock2 super = format2_layout(s);
    super.common.version = version;
    super.bitmap_first = SUPERBLOCKS + super.log_blocks;
    super.third_superblock = s->bytes / BLOCK_BYTES - 1;
    super.log_first[1] = super.third_superblock - super.log_blocks;
    TRY(format2_open(s, &super));
    s->format = &format2;
    bitmap_reset(s->v2);
    write_checkpoint(s, true);
    return s->failed ? E_IO : E_OK;
}

static bool is_superblock(const struct superblock2 *super)
{
    const uint32_t version = super->common.version;
    return (version == format2.version || version == FORMAT_WITH_SUMMARY) && superblock_is_valid(super, sizeof *super);
}

/* A checkpoint that was cut short left other superblocks behind, and those need blocks that are free now. */
static void spread_superblock(struct store *s, const struct superblock2 *newest, const uint8_t *blocks)
{
    for (size_t copy = 0; copy < SUPERBLOCKS; copy++)
        if (memcmp(blocks + copy * BLOCK_BYTES, newest, sizeof *newest) != 0)
            medium_write(s, copy, SLICE_OF(*newest));
    medium_flush(s);
    if (newest->third_superblock)
        medium_write(s, newest->third_superblock, SLICE_OF(*newest));
    medium_flush(s);
}

static err_t load_from(struct store *s, const struct superblock2 *newest, const uint8_t *blocks)
{
    s->id = newest->common.id;
    if (newest->common.bytes > s->bytes)
        return E_RANGE;
    s->bytes = newest->common.bytes;
    s->state = newest->state;
    TRY(format2_open(s, newest));
    s->format = &format2;
    spread_superblock(s, newest, blocks);
    log_replay(s);
    mend_flaws(s);
    return s->failed ? E_IO : E_OK;
}

err_t format2_load(struct store *s, const uint8_t *blocks)
{
    const struct superblock2 *newest = NULL;
    for (size_t copy = 0; copy < SUPERBLOCKS; copy++) {
        const struct superblock2 *super = (const void *)(blocks + copy * BLOCK_BYTES);
        if (is_superblock(super) && (!newest || super->checkpoint > newest->checkpoint))
            newest = super;
    }
    if (!newest)
        return E_NOT_FOUND;
    return load_from(s, newest, blocks);
}

err_t format2_load_third(struct store *s, const uint8_t *blocks)
{
    struct superblock2 *third = allocate(BLOCK_BYTES);
    bool found = false;
    for (uint32_t version = FORMAT_WITH_SUMMARY; version >= format2.version && !found; version--) {
        const uint64_t last = smaller(s->bytes / BLOCK_BYTES, bitmap_capacity(version)) - 1;
        found = medium_read(s, last, third, 1) == E_OK && is_superblock(third) && third->third_superblock == last;
    }
    err_t err = E_CORRUPT;
    if (found)
        err = load_from(s, third, blocks);
    else if (s->failed)
        err = E_IO;
    release(third);
    return err;
}
