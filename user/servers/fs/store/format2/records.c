/* This file gets, puts, removes and lists the records of formats 2 and 3, and decides whether a change fits.
 *
 * A *change* is the newest cell of a record that was put or removed since the last checkpoint. Changes are kept in
 * memory, in the order of their ids. The *budgeted* blocks are an upper bound on what the next checkpoint needs for
 * them. The *margin* is free space that lets a checkpoint remove a record, and the *reserve* is further space for
 * deleting and renaming files.
 *
 * 1. A record has at most one change, which hides the record's cell in the tree from every read and every listing.
 * 2. A change is admitted only if the available blocks cover the budgets of all changes, including its own. It is
 *    refused only if a checkpoint would free no more.
 * 3. A put that adds or enlarges a record must also leave the margin free. Without ROOM_RESERVE, it must leave the
 *    reserve free too.
 * 4. Only the body of a chunk is written outside the log before a checkpoint. Every other record is logged whole.
 * 5. A change releases the blocks of the body that it replaces. They are not reused before the next checkpoint. */
#include "store/drives.h"
#include "store/format2/discards.h"

#define CHANGES_MAX    1024u
#define CHANGED_SHARE  16u /* of the server's memory */
#define CHANGED_MIN    (256u << 10)
#define NEW_ROOT_PAGES TABLE_COUNT
#define MARGIN_BLOCKS  80u /* always free, so that a checkpoint can remove a record */
#define RESERVE_BLOCKS 40u /* with 1/256 of the disk: for deleting and renaming files */

struct listing {
    const struct selection *selection;
    struct slice changes; /* those that are still to come */
    struct array *listed;
};

static size_t position_of(const struct array *changes, uint64_t id)
{
    const struct change *all = changes->at;
    size_t low = 0, high = changes->bytes / sizeof *all;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (all[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low * sizeof *all;
}

static struct change *find_change(const struct array *changes, uint64_t id)
{
    size_t position = position_of(changes, id);
    struct change *change = position < changes->bytes ? (struct change *)((char *)changes->at + position) : NULL;
    return change && change->id == id ? change : NULL;
}

static const struct cell *as_cell(const struct buffer *buffer)
{
    return (const struct cell *)buffer->data;
}

static struct buffer *find_cell(struct store *s, enum table table, uint64_t id)
{
    const struct change *change = find_change(&s->v2->changes[table], id);
    if (!change)
        return tree_get(s, table, id);
    return as_cell(change->cell)->kind == CELL_REMOVED ? NULL : buffer_hold(change->cell);
}

/* A change turns at most one page on each level into two, and moves the tails of at most 4/3 of a leaf. The other three
 * blocks are for its own tail and for padding. */
static uint64_t path_blocks(const struct format2 *v2)
{
    uint64_t height = larger(v2->super.trees[TABLE_REGISTERS].height, v2->super.trees[TABLE_CHUNKS].height);
    return 2ull * COPIES * larger(height, 1) + LEAF_TAIL_BLOCKS * 4 / 3 + 3;
}

static uint64_t unplaced_blocks(const struct buffer *cell)
{
    return cell_is_unplaced(as_cell(cell)) ? blocks_for(cell->bytes) : 0;
}

/* Roughly what a record takes after a checkpoint, besides the blocks that it has already. */
static int64_t footprint(enum table table, const struct buffer *buffer)
{
    const struct cell *cell = buffer ? as_cell(buffer) : NULL;
    if (!cell || cell->kind == CELL_REMOVED)
        return 0;
    if (cell_is_unplaced(cell))
        return buffer->bytes;
    return (int64_t)(COPIES * cell_bytes_before_tail(table, cell) + cell_tail_bytes(table, cell));
}

void changes_apply(struct store *s, enum table table, struct buffer *cell)
{
    struct format2 *v2 = s->v2;
    struct change change = {as_cell(cell)->id, cell};
    struct buffer *old = find_cell(s, table, change.id);
    if (old)
        cell_each_run(v2, table, as_cell(old), blocks_release);
    cell_each_run(v2, table, as_cell(cell), blocks_claim);
    v2->added[table] += (as_cell(cell)->kind != CELL_REMOVED) - (old != NULL);
    v2->growth_bytes += footprint(table, cell) - footprint(table, old);
    buffer_drop(old);
    v2->changed_bytes += cell->bytes;
    v2->budgeted_blocks += unplaced_blocks(cell);
    struct change *earlier = find_change(&v2->changes[table], change.id);
    if (earlier) {
        ASSERT(v2->changed_bytes >= earlier->cell->bytes && v2->budgeted_blocks >= unplaced_blocks(earlier->cell));
        v2->changed_bytes -= earlier->cell->bytes;
        v2->budgeted_blocks -= unplaced_blocks(earlier->cell);
        buffer_drop(earlier->cell);
        *earlier = change;
    } else {
        v2->budgeted_blocks += path_blocks(v2);
        array_insert(&v2->changes[table], position_of(&v2->changes[table], change.id), SLICE_OF(change));
    }
}

bool changes_have_room(const struct format2 *v2, uint64_t body_blocks)
{
    size_t count = (v2->changes[TABLE_REGISTERS].bytes + v2->changes[TABLE_CHUNKS].bytes) / sizeof(struct change);
    return count < CHANGES_MAX &&
           v2->changed_bytes < larger(drive_memory_bytes(v2->store->drive) / CHANGED_SHARE, CHANGED_MIN) &&
           blocks_available(v2) >= v2->budgeted_blocks + body_blocks + path_blocks(v2) + COPIES * NEW_ROOT_PAGES;
}

static uint64_t kept_free(const struct format2 *v2, enum room room)
{
    if (room == ROOM_RESERVE)
        return MARGIN_BLOCKS;
    const uint64_t reserve = RESERVE_BLOCKS + v2->blocks / 256;
    return MARGIN_BLOCKS + (room == ROOM_HALF_RESERVE ? reserve / 2 : reserve);
}

/* Near the limit only a checkpoint tells how much is free. */
static err_t admit(struct store *s, uint64_t body_blocks, uint64_t must_stay_free)
{
    struct format2 *v2 = s->v2;
    for (bool exact = !v2->budgeted_blocks && !v2->released_blocks;; exact = true) {
        if (changes_have_room(v2, body_blocks) &&
            blocks_available(v2) >= v2->budgeted_blocks + body_blocks + must_stay_free)
            return E_OK;
        if (exact)
            return E_FULL;
        checkpoint(s);
    }
}

/* A checkpoint in the middle of a sync saves that sync's stamp. A later change needs a higher stamp, or the mark
 * could not show that the change was lost. */
static void change(struct store *s, enum table table, struct buffer *cell)
{
    ASSERT(table == TABLE_CHUNKS || !cell_has_blocks(as_cell(cell)));
    if (s->state.stamp == s->v2->super.state.stamp)
        s->state.stamp++;
    log_add(s->v2, table, as_cell(cell));
    changes_apply(s, table, cell);
}

static err_t get(struct store *s, enum table table, uint64_t id, struct listed *found, struct buffer **record)
{
    struct buffer *cell = find_cell(s, table, id);
    err_t err = cell ? E_OK : E_NOT_FOUND;
    if (cell)
        *found = cell_describe(table, as_cell(cell));
    if (cell && record)
        err = cell_read(s, table, as_cell(cell), record);
    buffer_drop(cell);
    return s->failed ? E_IO : err;
}

/* A register's value is logged, however large: if it were torn, its ballot would be acknowledged without it. */
static err_t put(struct store *s, enum table table, uint64_t id, struct slice record, enum room room)
{
    struct listed old;
    bool grows = get(s, table, id, &old, NULL) != E_OK || record.bytes > head_bytes(table) + old.body_bytes;
    size_t cell_bytes = sizeof(struct cell) + record.bytes;
    bool is_large = cell_bytes > CELL_MAX;
    TRY(admit(s, is_large ? blocks_for(cell_bytes) : 0, grows ? kept_free(s->v2, room) : 0));
    struct cell inline_cell = {.id = id, .stamp = s->state.stamp, .kind = CELL_INLINE};
    struct buffer *cell;
    if (is_large && table == TABLE_CHUNKS)
        cell = cell_place(s, table, id, s->state.stamp, record);
    else
        cell = cell_new(inline_cell, record, NO_BYTES);
    change(s, table, cell);
    return E_OK;
}

static void remove_record(struct store *s, enum table table, uint64_t id)
{
    if (admit(s, 0, 0) == E_OK)
        change(s, table, cell_new((struct cell){.id = id, .kind = CELL_REMOVED}, NO_BYTES, NO_BYTES));
    else
        s->failed = true; /* bad blocks have taken the margin */
}

static bool wants_more(const struct listing *l)
{
    return l->listed->bytes / sizeof(struct listed) < l->selection->limit;
}

static void list_cell(struct listing *l, const struct cell *cell)
{
    const struct selection *selection = l->selection;
    if (cell->kind != CELL_REMOVED && (cell->stamp > selection->since || !selection->since) &&
        cell->stamp <= selection->until && wants_more(l)) {
        struct listed listed = cell_describe(selection->table, cell);
        array_add(l->listed, SLICE_OF(listed));
    }
}

/* Lists the changes up to the id. Returns whether one of them has it. */
static bool list_changes(struct listing *l, uint64_t id)
{
    bool has_id = false;
    for (struct change next; slice_get(l->changes, &next, sizeof next) && next.id <= id && wants_more(l);) {
        list_cell(l, as_cell(next.cell));
        has_id = next.id == id;
        l->changes = slice_from(l->changes, sizeof next);
    }
    return has_id;
}

static bool list_from_tree(void *listing, const struct cell *cell)
{
    if (!list_changes(listing, cell->id))
        list_cell(listing, cell);
    return wants_more(listing);
}

static void list(struct store *s, struct selection selection, struct array *listed)
{
    const struct array *changes = &s->v2->changes[selection.table];
    if (selection.after == UINT64_MAX)
        return;
    struct listing l = {&selection, slice_from(array_slice(changes), position_of(changes, selection.after + 1)),
                        listed};
    tree_walk(s, selection, list_from_tree, &l);
    list_changes(&l, UINT64_MAX);
    if (selection.scrubs && !selection.after) /* renews the superblocks and the bitmap, and empties the log */
        checkpoint(s);
    if (selection.scrubs && !selection.after && selection.table == TABLE_CHUNKS)
        discards_note_all(s->v2);
}

static uint64_t record_count(const struct format2 *v2, enum table table)
{
    return v2->super.trees[table].root.records + (uint64_t)v2->added[table];
}

static struct usage usage(struct store *s)
{
    const struct format2 *v2 = s->v2;
    uint64_t kept = kept_free(v2, ROOM_ORDINARY), unused = v2->free_blocks + v2->released_blocks;
    uint64_t total = v2->blocks - SUPERBLOCKS - (v2->super.third_superblock != 0) - COPIES * v2->super.log_blocks -
                     bitmap_blocks(v2) - kept;
    int64_t free_bytes = ((int64_t)unused - (int64_t)kept) * BLOCK_BYTES - v2->growth_bytes;
    return (struct usage){total * BLOCK_BYTES, free_bytes < 0 ? 0 : smaller((uint64_t)free_bytes, total * BLOCK_BYTES),
                          record_count(v2, TABLE_REGISTERS), record_count(v2, TABLE_CHUNKS)};
}

/* The index shrinks only in a checkpoint, so a sync that empties much of it takes one. So does one that releases
 * unreadable blocks: the saved bitmap keeps them in use, whereas a replay of the log would free them. */
static void sync_changes(struct store *s)
{
    const struct format2 *v2 = s->v2;
    bool shrinks = false;
    for (enum table table = TABLE_REGISTERS; table < TABLE_COUNT; table++)
        shrinks |= -v2->added[table] > (int64_t)(v2->super.trees[table].root.records / 2 + SCAN_BATCH);
    if (v2->flaws.bytes)
        mend_flaws(s);
    else if (shrinks || v2->releases_bad_run || !log_write(s))
        checkpoint(s);
}

static void read_run_ahead(struct format2 *v2, struct run run)
{
    io_pool_read(v2->store, run.first, run.count);
}

static void read_ahead(struct store *s, uint64_t chunk)
{
    struct buffer *cell = find_cell(s, TABLE_CHUNKS, chunk);
    if (cell)
        cell_each_run(s->v2, TABLE_CHUNKS, as_cell(cell), read_run_ahead);
    buffer_drop(cell);
}

const struct format format2 = {2, get, put, remove_record, list, usage, sync_changes, format2_close, read_ahead};
