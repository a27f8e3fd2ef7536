/* Between the files that implement address spaces. */
#pragma once

#include <kernel/process.h>

#define VM_ACCESS (VM_READ | VM_WRITE | VM_EXEC)

static inline uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---- region_tree.c. A region's addresses change only while it is removed. ---- */
void region_insert(struct region *r);
void region_remove(struct region *r);
/* The lowest free addresses for `bytes`, with an unmapped page on both sides; 0: none. */
uint64_t region_room(const struct process *p, uint64_t bytes);

static inline struct region *region_next(const struct region *r)
{
    return r->node.next == &r->process->regions ? NULL : container_of(r->node.next, struct region, node);
}

/* ---- page_entries.c. Each of these flushes what it changes. ---- */
/* Makes a page accessible. E_RANGE: its file has no such page, or no room for it. */
err_t entry_fill(struct region *r, uint64_t page, bool write);
/* Empties the range, but stops after freeing `limit` private pages. Returns how far it got. */
uint64_t entries_release(struct process *p, uint64_t start, uint64_t end, uint64_t limit);
void entries_protect(struct region *r); /* after r->flags has changed */
/* Moves the region's private pages to the empty range at `to`: all of them, or none. */
err_t entries_move(struct region *r, uint64_t to);
/* Gives `child` the region's private pages. The caller flushes the parent. */
err_t entries_inherit(struct region *r, struct process *child);
