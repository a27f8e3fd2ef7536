/* This file reads and rewrites the copy-on-write B-trees that hold a store's tables on the disk.
 *
 * A *page* is one block of *cells*, in the order of their ids. A cell of a *leaf* is a record. A cell of any other
 * page names a child page, with the child's checksum and the highest stamp below it. A page has a *flaw* if a copy
 * of it is bad. It is *lost* if both copies are bad and it is not in the cache.
 *
 * 1. A tree changes only in tree_merge, which takes changes in the order of their ids. It writes new pages and
 *    releases the old ones without overwriting them, so the last checkpoint stays whole.
 * 2. Each page is written to two different blocks, which are allocated from opposite ends of the disk and read back
 *    (new_pages.c).
 * 3. A copy is used only if it matches the checksum in its parent, or for a root, in the superblock.
 * 4. A read that finds a flaw records it, and the next sync replaces the page.
 * 5. A lost page reads as empty, but the ids that it covers are first put in doubt (doubt.c). The page is not read
 *    again, even if its sectors recover. */
#include "store/drives.h"
#include "store/format2/format2.h"

#define PAGE_ROOM     (BLOCK_BYTES - sizeof(uint16_t))
#define REMAINDER_MIN (PAGE_ROOM / 4)

/* A page, and the ids that it covers. */
struct node {
    enum table table;
    uint8_t height;     /* 1: a leaf */
    struct child child; /* no blocks: a page without cells */
    uint64_t first, last;
};

struct walk {
    struct store *store;
    struct selection selection;
    bool claims;
    bool (*visit)(void *, const struct cell *);
    void *context;
};

static struct node root_of(const struct store *s, enum table table)
{
    struct tree tree = s->v2->super.trees[table];
    return (struct node){table, tree.height ? tree.height : 1, tree.root, 0, UINT64_MAX};
}

static struct node child_of(const struct node *parent, struct slice cells, const struct cell *cell)
{
    const struct cell *next = (const struct cell *)(cell->payload + cell->bytes);
    bool is_last = (const char *)next == (const char *)cells.at + cells.bytes;
    ASSERT(cell->kind == CELL_CHILD && parent->height > 1);
    return (struct node){parent->table, parent->height - 1, *(const struct child *)cell->payload,
                         cell == cells.at ? parent->first : cell->id, is_last ? parent->last : next->id - 1};
}

static struct buffer *read_copy(struct store *s, const struct child *child, uint32_t copy)
{
    struct buffer *page = buffer_new(BLOCK_BYTES);
    if (blocks_read_extent(s, (struct extent){child->blocks[copy], 1}, page->data) == E_OK &&
        checksum(buffer_slice(page), 0) == child->checksum)
        return page;
    buffer_drop(page);
    return NULL;
}

static void note_flaw(struct store *s, const struct node *node)
{
    struct flaw flaw = {node->table, node->first};
    EACH (const struct flaw, known, s->v2->flaws) {
        if (known->table == flaw.table && known->id == flaw.id)
            return;
    }
    array_add(&s->v2->flaws, SLICE_OF(flaw));
    s->drive->sweep.progress.corrupt++;
    store_change_state(s); /* the sync mends it */
}

/* A lost page stays lost, because the blocks that it names may be reused. */
static bool is_lost(const struct store *s, const struct child *child)
{
    EACH (const struct child, lost, s->v2->lost) {
        if (memcmp(lost, child, sizeof *child) == 0)
            return true;
    }
    return false;
}

static void note_loss(struct store *s, const struct node *node)
{
    host_log_error(s->fs, "both copies of an index page are bad; its objects must come from other stores");
    array_add(&s->v2->lost, SLICE_OF(node->child));
    doubt_add(s, (struct doubt){(uint8_t)node->table, node->first, node->last});
}

/* NULL if the page is empty or lost. */
static struct buffer *load(struct store *s, const struct node *node, bool scrubs)
{
    struct buffer *page = page_cache_get(s->v2, &node->child);
    bool flawed = false;
    if (!node->child.blocks[0] || (page && !scrubs))
        return page;
    if (!page && is_lost(s, &node->child))
        return NULL;
    for (uint32_t copy = 0; copy < COPIES && (!page || scrubs); copy++) {
        struct buffer *read = read_copy(s, &node->child, copy);
        flawed |= !read;
        if (page)
            buffer_drop(read);
        else
            page = read;
    }
    if (flawed && !s->failed)
        note_flaw(s, node);
    if (page)
        page_cache_put(s->v2, &node->child, page);
    else if (!s->failed)
        note_loss(s, node);
    return page;
}

struct buffer *tree_get(struct store *s, enum table table, uint64_t id)
{
    struct buffer *found = NULL;
    for (struct node node = root_of(s, table); node.height;) {
        struct buffer *page = load(s, &node, false);
        struct slice cells = page_cells(page);
        const struct cell *best = NULL;
        EACH_CELL(cell, cells)
        {
            if (best && cell->id > id)
                break;
            best = cell;
        }
        if (best && node.height == 1 && best->id == id)
            found = buffer_join(cell_slice(best), NO_BYTES);
        node = best && node.height > 1 ? child_of(&node, cells, best) : (struct node){0};
        buffer_drop(page);
    }
    return found;
}

static bool walk_node(const struct walk *w, const struct node *node)
{
    struct buffer *page = load(w->store, node, w->selection.scrubs);
    struct slice cells = page_cells(page);
    bool goes_on = !w->store->failed;
    for (uint32_t copy = 0; copy < COPIES && w->claims && node->child.blocks[0]; copy++)
        blocks_claim(w->store->v2, (struct run){node->child.blocks[copy], 1});
    if (w->claims)
        tails_each_run(w->store->v2, node->table, cells, blocks_claim);
    EACH_CELL(cell, cells)
    {
        if (!goes_on || (w->selection.since && cell->stamp <= w->selection.since))
            continue;
        if (node->height > 1) {
            struct node child = child_of(node, cells, cell);
            goes_on = child.last <= w->selection.after || walk_node(w, &child);
        } else if (w->claims) {
            cell_each_run(w->store->v2, node->table, cell, blocks_claim);
        } else if (cell->id > w->selection.after) {
            goes_on = w->visit(w->context, cell);
        }
    }
    buffer_drop(page);
    return goes_on;
}

void tree_walk(struct store *s, struct selection selection, bool (*visit)(void *, const struct cell *), void *context)
{
    struct node root = root_of(s, selection.table);
    walk_node(&(struct walk){s, selection, false, visit, context}, &root);
}

void trees_rebuild_bitmap(struct store *s)
{
    ASSERT(!s->v2->released.bytes && !s->v2->budgeted_blocks);
    bitmap_reset(s->v2);
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        struct node root = root_of(s, table);
        walk_node(&(struct walk){.store = s, .claims = true}, &root);
    }
}

static void write_page(struct store *s, struct slice cells, struct array *parent)
{
    struct cell reference = {((const struct cell *)cells.at)->id, 0, sizeof(struct child), CELL_CHILD};
    uint64_t records = 0;
    uint16_t bytes = (uint16_t)cells.bytes;
    struct buffer *page = buffer_new(BLOCK_BYTES);
    memset(page->data, 0, BLOCK_BYTES);
    memcpy(page->data, &bytes, sizeof bytes);
    memcpy(page->data + sizeof bytes, cells.at, cells.bytes);
    EACH_CELL(cell, cells)
    {
        ASSERT(cell == cells.at || cell->id > reference.id);
        reference.stamp = larger(reference.stamp, cell->stamp);
        records += cell->kind == CELL_CHILD ? ((const struct child *)cell->payload)->records : 1;
    }
    const struct child child = new_pages_add(s, page, records);
    array_add(parent, SLICE_OF(reference));
    array_add(parent, SLICE_OF(child));
}

/* The first of the cells, for a page that is not the last. It may end early, if its tails then waste less of their last
 * block. But it is never lighter than a large cell could leave it, since path_blocks relies on that. */
static struct slice best_page(enum table table, struct slice cells, size_t room)
{
    struct slice best = {cells.at, 0};
    size_t taken = 0, weight = 0, tail_bytes = 0, page_bytes = 0, best_used = 0, best_blocks = 1;
    bool best_is_light = true;
    EACH_CELL(cell, cells)
    {
        ASSERT(cells_weight(table, cell_slice(cell)) <= CELL_MAX);
        weight += cells_weight(table, cell_slice(cell));
        if (weight > room)
            break;
        taken += cell_slice(cell).bytes;
        page_bytes += cell_bytes_before_tail(table, cell);
        tail_bytes += cell_tail_bytes(table, cell);
        const size_t used = COPIES * page_bytes + tail_bytes, blocks = COPIES + blocks_for(tail_bytes);
        if (best_is_light || used * best_blocks >= best_used * blocks) {
            best.bytes = taken;
            best_used = used;
            best_blocks = blocks;
            best_is_light = weight < PAGE_ROOM - CELL_MAX;
        }
    }
    return best;
}

/* Fills pages one after another, because ids mostly rise, but leaves no tiny last one. Empties the array. */
static void write_pages(struct store *s, enum table table, struct array *cells, struct array *parent)
{
    struct slice rest = array_slice(cells);
    for (size_t left = cells_weight(table, rest); rest.bytes;) {
        struct slice page = rest;
        struct array stored = {0};
        if (left > PAGE_ROOM)
            page = best_page(table, rest, smaller(PAGE_ROOM, left - REMAINDER_MIN));
        tails_share(s, table, page, &stored);
        write_page(s, array_slice(&stored), parent);
        array_free(&stored);
        left -= cells_weight(table, page);
        rest = slice_from(rest, page.bytes);
    }
    array_free(cells);
}

/* Removes the changes up to the id `last` from the front of the list, and returns them. */
static struct slice take_changes(struct slice *changes, uint64_t last)
{
    struct slice taken = {changes->at, 0};
    for (; changes->bytes && ((const struct change *)changes->at)->id <= last; taken.bytes += sizeof(struct change))
        *changes = slice_from(*changes, sizeof(struct change));
    return taken;
}

/* Returns whether one of the changes has that id. */
static bool add_changes(struct slice changes, uint64_t id, struct array *merged)
{
    bool has_id = false;
    EACH (const struct change, change, changes) {
        const struct cell *cell = (const struct cell *)change->cell->data;
        ASSERT(change == changes.at || change[-1].id < change->id);
        has_id = cell->id == id;
        ASSERT(!cell_is_unplaced(cell));
        if (cell->kind != CELL_REMOVED)
            array_add(merged, cell_slice(cell));
    }
    return has_id;
}

/* Releases the page, and adds the cells that replace its own to `merged`. Children that are rewritten and adjacent
 * share their new pages, and a remainder that is too small takes in the next child. So the tree also shrinks. */
static void merge_node(struct store *s, const struct node *node, struct slice changes, struct array *merged)
{
    struct buffer *page = load(s, node, false);
    struct slice cells = page_cells(page);
    struct array below = {0};
    page_cache_forget(s->v2, &node->child);
    if (page && node->height == 1)
        s->v2->new_pages.replaced_leaves++;
    for (uint32_t copy = 0; copy < COPIES && node->child.blocks[0]; copy++)
        blocks_release(s->v2, (struct run){node->child.blocks[copy], 1});
    tails_each_run(s->v2, node->table, cells, blocks_release);
    EACH_CELL(cell, cells)
    {
        if (node->height == 1) {
            const struct slice up_to_cell = take_changes(&changes, cell->id);
            const bool is_replaced = add_changes(up_to_cell, cell->id, merged);
            if (!is_replaced)
                array_add(merged, cell_slice(cell));
            continue;
        }
        struct node child = child_of(node, cells, cell);
        struct slice its_changes = take_changes(&changes, child.last);
        if (its_changes.bytes || (below.bytes && cells_weight(node->table, array_slice(&below)) < CELL_MAX)) {
            merge_node(s, &child, its_changes, &below);
        } else {
            write_pages(s, node->table, &below, merged);
            array_add(merged, cell_slice(cell));
        }
    }
    if (node->height == 1)
        add_changes(changes, 0, merged);
    else if (changes.bytes) /* the page was lost */
        merge_node(s, &(struct node){.table = node->table, .height = node->height - 1}, changes, &below);
    write_pages(s, node->table, &below, merged);
    buffer_drop(page);
}

void tree_merge(struct store *s, enum table table, struct slice changes)
{
    struct node root = root_of(s, table);
    struct array cells = {0};
    uint8_t height = root.height;
    merge_node(s, &root, changes, &cells);
    for (; cells.bytes && (height == 1 || cells.bytes > sizeof(struct cell) + sizeof(struct child)); height++) {
        struct array above = {0};
        write_pages(s, table, &cells, &above);
        cells = above;
    }
    struct tree tree = {0};
    if (cells.bytes)
        tree = (struct tree){height - 1, *(const struct child *)((const struct cell *)cells.at)->payload};
    new_pages_finish(s, &tree.root);
    s->v2->super.trees[table] = tree;
    array_free(&cells);
}
