/* Between the files that implement address spaces. */
#pragma once

#include <base/compare.h>
#include <kernel/process.h>
#include <kernel/sched.h>

#define VM_ACCESS     (VM_READ | VM_WRITE | VM_EXEC)
#define REGION_EFFORT 1000u /* of adding or removing a region */

/* Breathes if the hold is spent. False: the process has ended, and its address space may be gone. */
static inline bool vm_pace(const struct process *p, uint32_t effort)
{
    sched_pace(effort);
    return !p->ending;
}

/* ---- memory.c: the tree of frames ---- */
#define FRAME_EFFORT 150u /* of sharing or freeing a frame */
/* Only a cached page has the mark of use, and an age above it. */
enum { SLOT_RESIDENT = 1, SLOT_DIRTY = 2, SLOT_CACHED = 4, SLOT_USED = 8, SLOT_AGE_UNIT = 16, SLOT_AGES = 16 };
extern uint64_t frame_in_copy; /* it is not evicted */
uint64_t *find_slot(const struct memory *m, uint64_t index, uint64_t *end_out);
uint64_t *frame_slot(struct memory *m, uint64_t index);
bool frame_install(struct memory *m, uint64_t *slot, uint64_t phys);
void frame_release(struct memory *m, uint64_t *slot);
void leaf_free_if_empty(struct memory *m, uint64_t index); /* an existing one, of a MEMORY_FILE */

static inline uint64_t frame_of(uint64_t slot)
{
    return slot & ~(PAGE_BYTES - 1);
}

/* ---- for cache.c ---- */
extern uint64_t pages_of_age[SLOT_AGES]; /* their sum is cached_pages */
void cache_unlist(struct memory *m);
/* As memory_hide(). With `accessed`, the entries stay, and only their marks of access move there. */
void memory_clear_views(struct memory *m, uint64_t first, uint64_t pages, bool *accessed);

static inline uint32_t age_of(uint64_t slot)
{
    return slot / SLOT_AGE_UNIT % SLOT_AGES;
}

/* ---- region_tree.c. Only region_resize() changes the addresses of a region in the tree. ---- */
void region_insert(struct region *r);
void region_remove(struct region *r);
void region_resize(struct region *r, uint64_t start, uint64_t end); /* within the room between its neighbours */
/* Free addresses for `bytes` by the rule of abi/address_space.h, with an unmapped page on both sides; 0: none. */
uint64_t region_room(const struct process *p, uint64_t hint, uint64_t bytes);

static inline struct region *region_next(const struct region *r)
{
    return r->node.next == &r->process->regions ? NULL : container_of(r->node.next, struct region, node);
}

/* ---- page_entries.c. Each of these flushes what it changes. Those for a range stop when the hold is spent, but not at
 * its start, and say how far they got. ---- */
/* Makes a page accessible. E_RANGE: its file has no such page, or no room for it. */
err_t entry_fill(struct region *r, uint64_t page, bool write);
err_t entry_touch(struct region *r, uint64_t page, bool write); /* the same, and it may make a huge page */
uint64_t entries_release(struct process *p, uint64_t start, uint64_t end);
void entries_release_all(struct process *p, uint64_t start, uint64_t end);
uint64_t entries_protect(struct region *r, uint64_t start, uint64_t end); /* after r->flags has changed */
/* Moves private pages up by `distance` into `to`. After a run with `prepare`, it needs no memory. */
err_t entries_move(struct region *to, uint64_t *at, uint64_t end, uint64_t distance, bool prepare);
/* Gives a region of a child the private pages of `from` that it lacks. The caller flushes both. */
err_t entries_inherit(struct region *r, struct process *from, uint64_t *at);
/* Adds faults of user code to the counts of `p`, and charges the pages that they took from a CPU's list. */
void faults_count(struct process *p, uint32_t faults, uint32_t unpaid_pages);

/* ---- percpu_pages.c, for this CPU. All but the first are for sharers of the kernel lock. ---- */
void percpu_pages_refill(void);
bool percpu_pages_serves(const struct process *p);
uint64_t percpu_pages_next(const struct process *p);             /* the page that `p` may take; PAGE_NONE: none */
void percpu_pages_note_fault(struct process *p, bool took_page); /* that page */

/* ---- loan.c ---- */
void loan_end(struct process *borrower);
bool loans_settle_piece(struct process *lender); /* false: it has no borrower */

/* memory_copy.c. New frames with the start of some bytes of the current process. Zeros fill the last. */
#define STEP_PAGES 64u
struct new_frames {
    uint64_t count, at[STEP_PAGES];
};
/* Gives at least one, unless it fails. Others may have had the lock afterwards. */
err_t frames_fill(struct new_frames *frames, uint64_t from, uint64_t bytes);
void frames_keep(struct new_frames *frames, uint64_t count); /* and frees the rest */
