/* Converts a store of format 1 in place. Chunk data stays where it is. The new index is built in blocks that format 1
 * does not use, so the store stays whole, in format 1, until the first checkpoint replaces its superblocks. */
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
            if ((err = cell ? action(s, table, cell) : E_CORRUPT))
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
    TRY(s->failed ? E_IO : E_OK);
    struct run old_index = {log_end, index_end - log_end}; /* with the rest of its log */
    bitmap_reset(v2);
    blocks_claim(v2, old_index);
    TRY(each_cell(s, TABLE_CHUNKS, claim_data));
    if (!(v2->super.bitmap_first = blocks_find_run(v2, bitmap_blocks(v2))))
        return E_FULL;
    blocks_claim(v2, (struct run){v2->super.bitmap_first, bitmap_blocks(v2)});
    TRY(each_cell(s, TABLE_CHUNKS, copy_cell));
    TRY(each_cell(s, TABLE_REGISTERS, copy_cell));
    struct buffer *ring = inline_cell(s, TABLE_RING, RING_ID);
    TRY(ring ? copy_cell(s, TABLE_RING, ring) : E_OK);
    blocks_release(v2, old_index);
    return s->failed ? E_IO : E_OK;
}

err_t format2_convert(struct store *s)
{
    struct superblock2 layout = format2_layout(s);
    err_t err = format2_open(s, &layout);
    if (!err && (err = build(s)))
        format2_close(s);
    if (err == E_FULL || err == E_NO_MEMORY)
        host_log(s->fs, "the data partition keeps format 1 for now: too little %s for format 2",
                 err == E_FULL ? "free space" : "memory");
    TRY(err);
    s->format->close(s);
    s->format = &format2;
    checkpoint(s);
    return s->failed ? E_IO : E_OK;
}
