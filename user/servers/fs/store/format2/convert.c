/* This file converts a store from format 1 to format 2 in place.
 *
 * The *old index* is the part of the disk in which format 1 keeps its records, apart from the data of chunks. The
 * conversion builds trees with the same records, and then takes the first checkpoint of format 2.
 *
 * 1. The data of chunks stays where it is, and the new trees point to it.
 * 2. The old index and all chunk data are claimed before a block is allocated, so the trees overwrite neither.
 * 3. No superblock and no log of format 2 is written until all records are copied. The store therefore stays whole,
 *    in format 1, until the first checkpoint replaces its superblocks. That checkpoint also frees the old index.
 * 4. If space or memory is short, or a register is unreadable, the store keeps format 1. */
#include "store/format1/format1.h"
#include "store/format2/format2.h"

#define MARGIN_BLOCKS 96u /* that stay free for the first checkpoint */

static struct buffer *chunk_cell(struct store *s, const struct listed *chunk)
{
    struct body body = {.bytes = chunk->body_bytes};
    body.extents[0] = (struct extent){format1_locate(s, chunk->id), (uint8_t)blocks_for(chunk->body_bytes)};
    if (!body.bytes || body.bytes > CHUNK_BYTES || body.extents[0].first + body.extents[0].count > s->v2->blocks)
        return NULL;
    return cell_new((struct cell){.id = chunk->id, .stamp = s->state.stamp, .kind = CELL_PLACED},
                    SLICE_OF(chunk->head.chunk), (struct slice){&body, offsetof(struct body, extents[1])});
}

static struct buffer *inline_cell(struct store *s, enum table table, uint64_t id)
{
    struct listed found;
    struct buffer *record = NULL, *cell = NULL;
    if (s->format->get(s, table, id, &found, &record) == E_OK)
        cell = cell_new((struct cell){.id = id, .stamp = s->state.stamp, .kind = CELL_INLINE}, buffer_slice(record),
                        NO_BYTES);
    buffer_drop(record);
    return cell;
}

static err_t claim_data(struct store *s, enum table table, struct buffer *cell)
{
    cell_each_run(s->v2, table, (const struct cell *)cell->data, blocks_claim);
    buffer_drop(cell);
    return E_OK;
}

static err_t copy_cell(struct store *s, enum table table, struct buffer *cell)
{
    if (!changes_have_room(s->v2, MARGIN_BLOCKS)) {
        changes_merge(s);
        blocks_free_released(s->v2);
    }
    bool fits = changes_have_room(s->v2, MARGIN_BLOCKS);
    changes_apply(s, table, cell);
    return fits ? E_OK : E_FULL;
}

/* `action` takes the cell. */
static err_t each_cell(struct store *s, enum table table, err_t (*action)(struct store *, enum table, struct buffer *))
{
    struct selection selection = {.until = UINT64_MAX, .limit = SCAN_BATCH, .table = (uint8_t)table};
    err_t err = E_OK;
    for (uint64_t previous = 1; !err && selection.after != previous;) {
        struct array rows = {0};
        previous = selection.after;
        s->format->list(s, selection, &rows);
        EACH (const struct listed, row, rows) {
            struct buffer *cell = table == TABLE_CHUNKS ? chunk_cell(s, row) : inline_cell(s, table, row->id);
            selection.after = row->id;
            if (cell)
                err = action(s, table, cell);
            else
                err = E_CORRUPT;
            if (err)
                break;
        }
        array_free(&rows);
    }
    return s->failed ? E_IO : err;
}

static err_t build(struct store *s)
{
    struct format2 *v2 = s->v2;
    uint64_t log_end = SUPERBLOCKS + COPIES * v2->super.log_blocks, index_end = blocks_for(space_index_used_end(s));
    ASSERT(s->failed || log_end * BLOCK_BYTES <= space_index_start(s));
    if (s->failed)
        return E_IO;
    struct run old_index = {log_end, index_end - log_end}; /* with the rest of its log */
    bitmap_reset(v2);
    blocks_claim(v2, old_index);
    TRY(each_cell(s, TABLE_CHUNKS, claim_data));
    v2->super.bitmap_first = blocks_find_run(v2, bitmap_blocks(v2));
    if (!v2->super.bitmap_first)
        return E_FULL;
    blocks_claim(v2, (struct run){v2->super.bitmap_first, bitmap_blocks(v2)});
    TRY(each_cell(s, TABLE_CHUNKS, copy_cell));
    TRY(each_cell(s, TABLE_REGISTERS, copy_cell));
    struct buffer *roster = inline_cell(s, TABLE_ROSTER, ROSTER_ID);
    if (roster)
        TRY(copy_cell(s, TABLE_ROSTER, roster));
    blocks_release(v2, old_index);
    return s->failed ? E_IO : E_OK;
}

err_t format2_convert(struct store *s)
{
    ASSERT(s->format->version == 1 && !s->v2);
    struct superblock2 layout = format2_layout(s);
    err_t err = format2_open(s, &layout);
    if (!err) {
        err = build(s);
        if (err)
            format2_close(s);
    }
    if (err == E_FULL || err == E_NO_MEMORY)
        host_log_warning(s->fs, "the data partition keeps format 1 for now: too little %s for format 2",
                         err == E_FULL ? "free space" : "memory");
    TRY(err);
    ASSERT(!s->v2->super.checkpoint && !s->v2->log_used); /* rule 3 */
    s->format->close(s);
    s->format = &format2;
    checkpoint(s);
    return s->failed ? E_IO : E_OK;
}
