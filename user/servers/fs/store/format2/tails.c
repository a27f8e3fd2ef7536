/* Tails: the ends of bodies that do not fill a block. Those of one leaf are stored together, without gaps.
 *
 * 1. A block of tails belongs to one leaf, and is released with it. So it needs no reference count, and the space of a
 *    deleted tail returns when its leaf is rewritten.
 * 2. A tail has one copy and is covered by its body's checksum. Moving it neither verifies nor hides corruption.
 * 3. Tails are read back from their new blocks, so a move does not put a good copy on a bad sector. */
#include "store/format2/format2.h"
#include "store/upkeep.h"

struct piece {
    size_t offset, bytes;
};

static const struct shared_tail *shared_of(const struct cell *cell)
{
    return (const struct shared_tail *)(cell->payload + cell->bytes - sizeof(struct shared_tail));
}

/* The part of the tail in the first or the second of its blocks. */
static struct piece piece_of(enum table table, const struct cell *cell, uint32_t index)
{
    if (cell->kind != CELL_SHARED)
        return (struct piece){0};
    size_t bytes = cell_tail_bytes(table, cell), first = smaller(bytes, BLOCK_BYTES - shared_of(cell)->offset);
    return index ? (struct piece){0, bytes - first} : (struct piece){shared_of(cell)->offset, first};
}

static bool run_contains(struct run run, uint64_t block)
{
    return block >= run.first && block - run.first < run.count;
}

static struct array runs_of(enum table table, struct slice cells)
{
    struct array runs = {0};
    struct run *last = NULL;
    EACH_CELL(cell, cells)
    {
        for (uint32_t i = 0; i < TAIL_PIECES && piece_of(table, cell, i).bytes; i++) {
            struct run next = {shared_of(cell)->blocks[i], 1};
            if (last && next.first == last->first + last->count && last->count < TRANSFER_BLOCKS)
                last->count++;
            else if (!last || !run_contains(*last, next.first))
                last = array_add(&runs, SLICE_OF(next));
        }
    }
    return runs;
}

void tails_each_run(struct format2 *v2, enum table table, struct slice cells,
                    void (*action)(struct format2 *, struct run))
{
    struct array runs = runs_of(table, cells);
    EACH (const struct run, run, runs) {
        action(v2, *run);
    }
    array_free(&runs);
}

static void copy_pieces(enum table table, struct slice cells, struct run run, const uint8_t *data, uint8_t *to)
{
    EACH_CELL(cell, cells)
    {
        for (uint32_t i = 0; i < TAIL_PIECES && piece_of(table, cell, i).bytes; i++) {
            struct piece piece = piece_of(table, cell, i);
            uint64_t block = shared_of(cell)->blocks[i];
            if (run_contains(run, block))
                memcpy(to + i * piece_of(table, cell, 0).bytes, data + (block - run.first) * BLOCK_BYTES + piece.offset,
                       piece.bytes);
        }
        to += cell_tail_bytes(table, cell);
    }
}

err_t tails_read(struct store *s, enum table table, struct slice cells, uint8_t *to)
{
    struct array runs = runs_of(table, cells);
    bool is_whole = true;
    EACH (const struct run, run, runs) {
        struct buffer *data = buffer_new(run->count * BLOCK_BYTES);
        is_whole &= blocks_read_run(s, *run, data->data) == E_OK;
        copy_pieces(table, cells, *run, data->data, to);
        buffer_drop(data);
    }
    array_free(&runs);
    EACH_CELL(cell, cells)
    {
        size_t bytes = cell_tail_bytes(table, cell);
        if (cell->kind == CELL_PACKED)
            memcpy(to, cell->payload + cell->bytes - bytes, bytes);
        to += bytes;
    }
    if (s->failed)
        return E_IO;
    return is_whole ? E_OK : E_CORRUPT;
}

/* Writes the tails of the cells to new blocks, and lists those in order. */
static void move_tails(struct store *s, enum table table, struct slice cells, uint64_t *blocks)
{
    size_t bytes = 0;
    EACH_CELL(cell, cells)
    {
        bytes += cell_tail_bytes(table, cell);
    }
    ASSERT(blocks_for(bytes) <= LEAF_TAIL_BLOCKS);
    struct buffer *tails = buffer_new(bytes);
    if (tails_read(s, table, cells, tails->data) == E_CORRUPT) {
        EACH_CELL(cell, cells)
        {
            if (cell->kind == CELL_SHARED)
                sweep_note_damage(s->fs, table, cell->id);
        }
    }
    blocks_write_verified(s, buffer_slice(tails), PLACE_BODY, blocks);
    buffer_drop(tails);
}

void tails_share(struct store *s, enum table table, struct slice cells, struct array *stored)
{
    uint64_t blocks[LEAF_TAIL_BLOCKS + 1] = {0};
    size_t at = 0;
    move_tails(s, table, cells, blocks);
    EACH_CELL(cell, cells)
    {
        struct shared_tail tail = {{blocks[at / BLOCK_BYTES], blocks[at / BLOCK_BYTES + 1]}, at % BLOCK_BYTES};
        struct cell *copy = array_add(stored, (struct slice){cell, cell_bytes_before_tail(table, cell)});
        if (!cell_tail_bytes(table, cell))
            continue;
        copy->kind = CELL_SHARED;
        copy->bytes = (uint32_t)(cell_bytes_before_tail(table, cell) - sizeof *cell + sizeof tail);
        array_add(stored, SLICE_OF(tail));
        at += cell_tail_bytes(table, cell);
    }
}

size_t cells_weight(enum table table, struct slice cells)
{
    size_t weight = 0;
    EACH_CELL(cell, cells)
    {
        size_t tail = cell_tail_bytes(table, cell);
        weight += larger(cell_bytes_before_tail(table, cell) + (tail ? sizeof(struct shared_tail) : 0),
                         (tail + LEAF_TAIL_BLOCKS - 1) / LEAF_TAIL_BLOCKS);
    }
    return weight;
}
