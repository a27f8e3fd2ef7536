/* Cells, and the bodies that are too large for them. */
#include "store/format2/format2.h"

#define BODY_FIXED_BYTES offsetof(struct body, extents)
/* A body's last block is padded if that wastes at most so much, or this share of the body. Otherwise it is a tail.
 * A body's only block is always padded: directory shards change often, and would keep moving their neighbours. */
#define PADDING_BYTES 384u
#define PADDING_SHARE 32u

static const struct body *body_of(enum table table, const struct cell *cell)
{
    return (const struct body *)(cell->payload + head_bytes(table));
}

size_t cell_tail_bytes(enum table table, const struct cell *cell)
{
    return cell->kind == CELL_PACKED || cell->kind == CELL_SHARED ? body_of(table, cell)->bytes % BLOCK_BYTES : 0;
}

size_t cell_bytes_before_tail(enum table table, const struct cell *cell)
{
    return cell_slice(cell).bytes -
           (cell->kind == CELL_SHARED ? sizeof(struct shared_tail) : cell_tail_bytes(table, cell));
}

static size_t extent_count(enum table table, const struct cell *cell)
{
    if (!cell_has_blocks(cell))
        return 0;
    return (cell_bytes_before_tail(table, cell) - sizeof *cell - head_bytes(table) - BODY_FIXED_BYTES) /
           sizeof(struct extent);
}

static uint64_t body_checksum(enum table table, uint64_t id, struct slice body)
{
    return table == TABLE_CHUNKS ? 0 : checksum(body, id);
}

struct buffer *cell_new(struct cell cell, struct slice first, struct slice second)
{
    cell.bytes = (uint32_t)(first.bytes + second.bytes);
    struct buffer *whole = buffer_new(sizeof cell + cell.bytes);
    memcpy(whole->data, &cell, sizeof cell);
    memcpy(whole->data + sizeof cell, first.at, first.bytes);
    memcpy(whole->data + sizeof cell + first.bytes, second.at, second.bytes);
    return whole;
}

struct listed cell_describe(enum table table, const struct cell *cell)
{
    ASSERT(cell->kind == CELL_INLINE || cell_has_blocks(cell));
    struct listed listed = {.id = cell->id, .body_bytes = cell->bytes - (uint32_t)head_bytes(table)};
    memcpy(&listed.head, cell->payload, head_bytes(table));
    if (cell_has_blocks(cell))
        listed.body_bytes = body_of(table, cell)->bytes;
    return listed;
}

/* The record's body without its tail. */
static struct slice part_in_blocks(enum table table, struct slice record)
{
    struct slice data = slice_from(record, head_bytes(table));
    size_t rest = data.bytes % BLOCK_BYTES;
    bool has_tail = data.bytes > BLOCK_BYTES && BLOCK_BYTES - rest > larger(PADDING_BYTES, data.bytes / PADDING_SHARE);
    return (struct slice){data.at, data.bytes - (has_tail ? rest : 0)};
}

static struct buffer *placed_cell(enum table table, struct cell cell, struct slice record, const struct extent *extents,
                                  size_t count)
{
    struct slice data = slice_from(record, head_bytes(table));
    struct slice tail = slice_from(data, part_in_blocks(table, record).bytes);
    struct body body = {.checksum = body_checksum(table, cell.id, data), .bytes = (uint32_t)data.bytes};
    memcpy(body.extents, extents, count * sizeof *extents);
    struct buffer *fixed = buffer_join((struct slice){record.at, head_bytes(table)},
                                       (struct slice){&body, BODY_FIXED_BYTES + count * sizeof *extents});
    cell.kind = tail.bytes ? CELL_PACKED : CELL_PLACED;
    struct buffer *whole = cell_new(cell, buffer_slice(fixed), tail);
    buffer_drop(fixed);
    return whole;
}

struct buffer *cell_place(struct store *s, enum table table, uint64_t id, uint64_t stamp, struct slice record)
{
    struct extent extents[EXTENTS_MAX];
    size_t count = blocks_write_new(s, part_in_blocks(table, record), PLACE_BODY, extents);
    return placed_cell(table, (struct cell){.id = id, .stamp = stamp}, record, extents, count);
}

/* Empty unless the cell is unplaced. */
static struct slice unplaced_part(enum table table, const struct change *change)
{
    const struct cell *cell = (const struct cell *)change->cell->data;
    return cell_is_unplaced(cell) ? part_in_blocks(table, (struct slice){cell->payload, cell->bytes}) : NO_BYTES;
}

static void note_blocks(enum table table, struct change *change, const uint64_t *blocks, size_t block_count)
{
    const struct cell *cell = (const struct cell *)change->cell->data;
    struct extent extents[EXTENTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < block_count; i++) {
        if (i && blocks[i] == blocks[i - 1] + 1)
            extents[count - 1].count++;
        else
            extents[count++] = (struct extent){blocks[i], 1};
    }
    struct buffer *placed = placed_cell(table, *cell, (struct slice){cell->payload, cell->bytes}, extents, count);
    buffer_drop(change->cell);
    change->cell = placed;
}

/* Places the bodies that fit in one transfer, and at least one. Returns how many changes it has passed. */
static size_t place_together(struct store *s, enum table table, struct change *changes, size_t limit)
{
    struct array bodies = {0};
    uint64_t blocks[EXTENTS_MAX] = {0};
    size_t count = 0;
    for (; count < limit; count++) {
        struct slice part = unplaced_part(table, &changes[count]);
        if (bodies.bytes && blocks_for(bodies.bytes + part.bytes) > TRANSFER_BLOCKS)
            break;
        array_add(&bodies, part);
        array_grow(&bodies, blocks_for(bodies.bytes) * BLOCK_BYTES);
    }
    blocks_write_verified(s, array_slice(&bodies), PLACE_BODY, blocks);
    array_free(&bodies);
    for (size_t i = 0, at = 0; i < count; i++) {
        size_t block_count = blocks_for(unplaced_part(table, &changes[i]).bytes);
        if (block_count)
            note_blocks(table, &changes[i], blocks + at, block_count);
        at += block_count;
    }
    return count;
}

void cells_place_logged(struct store *s, enum table table, struct array *changes)
{
    for (size_t done = 0, count = changes->bytes / sizeof(struct change); done < count;)
        done += place_together(s, table, (struct change *)changes->at + done, count - done);
}

err_t cell_read(struct store *s, enum table table, const struct cell *cell, struct buffer **record)
{
    if (cell->kind == CELL_INLINE) {
        *record = buffer_join((struct slice){cell->payload, cell->bytes}, NO_BYTES);
        return E_OK;
    }
    const struct body *body = body_of(table, cell);
    size_t at = head_bytes(table);
    struct buffer *whole = buffer_new(at + blocks_for(body->bytes) * BLOCK_BYTES);
    memcpy(whole->data, cell->payload, at);
    whole->bytes = (uint32_t)at + body->bytes;
    err_t err = s->failed ? E_IO : E_OK;
    for (size_t i = 0; i < extent_count(table, cell) && !err; at += (size_t)body->extents[i++].count * BLOCK_BYTES)
        err = blocks_read_extent(s, body->extents[i], whole->data + at);
    if (!err)
        err = tails_read(s, table, cell_slice(cell), whole->data + whole->bytes - cell_tail_bytes(table, cell));
    if (!err && body->checksum != body_checksum(table, cell->id, slice_from(buffer_slice(whole), head_bytes(table))))
        err = E_CORRUPT;
    if (err)
        buffer_drop(whole);
    else
        *record = whole;
    return err;
}

void cell_each_run(struct format2 *v2, enum table table, const struct cell *cell,
                   void (*action)(struct format2 *, struct run))
{
    for (size_t i = 0; i < extent_count(table, cell); i++)
        action(v2, (struct run){body_of(table, cell)->extents[i].first, body_of(table, cell)->extents[i].count});
}
