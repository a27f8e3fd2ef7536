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

struct buffer *cell_place(struct store *s, enum table table, uint64_t id, uint64_t stamp, struct slice record)
{
    struct slice data = slice_from(record, head_bytes(table));
    struct body body = {.checksum = body_checksum(table, id, data), .bytes = (uint32_t)data.bytes};
    size_t rest = data.bytes % BLOCK_BYTES;
    bool has_tail = data.bytes > BLOCK_BYTES && BLOCK_BYTES - rest > max64(PADDING_BYTES, data.bytes / PADDING_SHARE);
    struct slice placed = {data.at, data.bytes - (has_tail ? rest : 0)};
    size_t count = blocks_write_new(s, placed, PLACE_LOW, body.extents);
    struct buffer *fixed = buffer_join((struct slice){record.at, head_bytes(table)},
                                       (struct slice){&body, BODY_FIXED_BYTES + count * sizeof *body.extents});
    struct buffer *cell =
        cell_new((struct cell){.id = id, .stamp = stamp, .kind = placed.bytes < data.bytes ? CELL_PACKED : CELL_PLACED},
                 buffer_slice(fixed), slice_from(data, placed.bytes));
    buffer_drop(fixed);
    return cell;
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
