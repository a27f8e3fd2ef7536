/* This file writes the pages that a merge makes, up to TRANSFER_BLOCKS to a transfer.
 *
 * Each change in a large tree rewrites a leaf of its own, so a merge would otherwise cost four transfers for a change.
 * A leaf is *growth* if the merge has made more leaves than it has replaced.
 *
 * 1. Until a new page is written, its parent names it by its index. A page is written after its children.
 * 2. Pages that replace others are likely to be replaced soon. They share free runs, which thus become free again.
 * 3. Growth fills the holes that the remaining pages leave in such runs. So the holes do not grow with the tree. */
#include "store/format2/format2.h"

#define UNWRITTEN     UINT64_MAX            /* as a child's first block. Its second is then the index */
#define UNWRITTEN_MAX (3 * TRANSFER_BLOCKS) /* some of them wait for their children */

struct new_page {
    struct buffer *page; /* NULL: it is written, and `child` has its blocks and checksum */
    struct child child;
    bool is_growth;
};

/* Fills in a child that is new. False: it is not written yet. */
static bool resolve_child(const struct new_pages *all, struct child *child)
{
    if (child->blocks[0] != UNWRITTEN)
        return true;
    ASSERT(child->blocks[1] < all->pages.bytes / sizeof(struct new_page));
    const struct new_page *added = (const struct new_page *)all->pages.at + child->blocks[1];
    if (added->page)
        return false;
    *child = added->child;
    return true;
}

static bool resolve_children(const struct new_pages *all, struct buffer *page)
{
    const struct slice cells = page_cells(page);
    EACH_CELL(cell, cells)
    {
        if (cell->kind == CELL_CHILD && !resolve_child(all, (struct child *)cell->payload))
            return false;
    }
    return true;
}

/* Writes the oldest pages of one kind whose children are written, as many as fit a transfer. */
static void write_batch(struct store *s, bool is_growth)
{
    struct new_pages *all = &s->v2->new_pages;
    struct new_page *batch[TRANSFER_BLOCKS];
    uint64_t blocks[COPIES][TRANSFER_BLOCKS] = {0};
    struct array bytes = {0};
    size_t count = 0;
    EACH (struct new_page, added, all->pages) {
        if (added->page && added->is_growth == is_growth && count < TRANSFER_BLOCKS &&
            resolve_children(all, added->page)) {
            batch[count++] = added;
            array_add(&bytes, buffer_slice(added->page));
        }
    }
    blocks_write_verified(s, array_slice(&bytes), is_growth ? PLACE_LOW : PLACE_LOW_RUN, blocks[0]);
    blocks_write_verified(s, array_slice(&bytes), is_growth ? PLACE_HIGH : PLACE_HIGH_RUN, blocks[1]);
    array_free(&bytes);
    for (size_t i = 0; i < count; i++) {
        struct child *child = &batch[i]->child;
        for (uint32_t copy = 0; copy < COPIES; copy++)
            child->blocks[copy] = blocks[copy][i];
        ASSERT(s->failed || child->blocks[0] != child->blocks[1]);
        child->checksum = checksum(buffer_slice(batch[i]->page), 0);
        page_cache_put(s->v2, child, batch[i]->page);
        buffer_drop(batch[i]->page);
        batch[i]->page = NULL;
    }
    all->unwritten -= count;
}

static void write_some(struct store *s)
{
    const size_t before = s->v2->new_pages.unwritten;
    write_batch(s, true);
    write_batch(s, false);
    ASSERT(s->v2->new_pages.unwritten < before); /* a child is older than its parent */
}

struct child new_pages_add(struct store *s, struct buffer *page, uint64_t records)
{
    struct new_pages *all = &s->v2->new_pages;
    const bool is_leaf = ((const struct cell *)page_cells(page).at)->kind != CELL_CHILD;
    const struct child child = {{UNWRITTEN, all->pages.bytes / sizeof(struct new_page)}, .records = records};
    const struct new_page added = {page, child, .is_growth = is_leaf && !all->replaced_leaves};
    if (is_leaf && all->replaced_leaves)
        all->replaced_leaves--;
    array_add(&all->pages, SLICE_OF(added));
    all->unwritten++;
    if (all->unwritten == UNWRITTEN_MAX)
        write_some(s);
    return child;
}

void new_pages_finish(struct store *s, struct child *root)
{
    struct new_pages *all = &s->v2->new_pages;
    while (all->unwritten)
        write_some(s);
    (void)resolve_child(all, root);
    array_free(&all->pages);
    all->replaced_leaves = 0;
}
