/* Memory objects and the regions of address spaces that show them. Kernel lock held. */
#pragma once

#include <abi/timed_grants.h>
#include <kernel/arch.h>
#include <kernel/object.h>

struct process;
struct device;
struct thread;

#define MEMORY_LEAF_PAGES 512u /* slots in a node of the tree of frames */

struct memory {
    struct object object;
    uint64_t pages;
    uint64_t resident; /* frames that exist */
    uint32_t flags;    /* enum memory_flags */
    bool sealed;
    bool by_use;                     /* charged page by page */
    bool borrowed;                   /* frames belong to someone else (bundle, device): [base, base + pages) */
    uint8_t page_flags;              /* PAGE_DEVICE or PAGE_COMBINE for device memory */
    uint64_t base;                   /* borrowed or contiguous: first physical address */
    uint64_t hole_first, hole_pages; /* pages of it that nobody may see (MSI-X tables) */
    uint64_t *root;                  /* of the tree of frames; see memory.c */
    uint16_t root_slots, height;
    uint64_t dirty;       /* pages with SLOT_DIRTY */
    struct list regions;  /* struct region.memory_node */
    struct list grantees; /* struct grant.node */
    uint64_t ticket;      /* of its timed grants; 0: it has none */
    struct grant_deadline grant_deadline;
    uint32_t writable_regions;
    uint32_t copies, awaits;   /* see memory_copy.c */
    struct device *dma_device; /* was told a bus address of it */
    uint32_t dma_epoch;
    uint64_t pager;  /* of a cache: the serial of its first Budget; otherwise 0 */
    uint64_t cached; /* pages with SLOT_CACHED */
    struct list free_node, cache_node;
    struct memory *copy; /* only during a PROCESS_CLONE on its Budget, which holds a reference to both */
};

struct region {
    struct list node; /* process.regions */
    struct list memory_node;
    struct process *process;
    struct memory *memory; /* NULL: zeros, and the region is private */
    uint64_t start, end;   /* addresses */
    uint64_t offset;       /* of `start` in the Memory */
    uint64_t policy;       /* for its new pages (abi/page_policy.h) */
    uint32_t flags;        /* VM_READ | VM_WRITE | VM_EXEC */
    uint8_t allowed;       /* what vm_protect may grant to a VM_CHANGEABLE region, else 0 */
    bool pinned;           /* an IPC buffer: stays as long as its thread */
    bool private;          /* VM_PRIVATE */
    bool small;            /* PAGES_SMALL */
    bool borrowed;         /* while its process has a lender, a page that it lacks may be there */
    uint8_t height;        /* the rest is its node of process.region_tree */
    struct region *child[2];
    uint64_t room, widest;
};

err_t memory_create(struct budget *b, uint64_t bytes, uint32_t flags, struct memory **out);
/* A view of physical memory that is not ours to free. Device memory (page_flags != 0) is not readable with memory_rw.
 */
err_t memory_borrow(struct budget *b, uint64_t base, uint64_t bytes, uint32_t page_flags, struct memory **out);
/* Physical address of page `index`, brought in if need be. E_NO_MEMORY when the machine is out of pages. */
err_t memory_frame(struct memory *m, uint64_t index, uint64_t *phys_out);
uint64_t memory_resident_frame(const struct memory *m, uint64_t index); /* PAGE_NONE if it is not there */
/* The first resident page from `index` on, or its number of pages. Breathes. */
uint64_t memory_next_resident(const struct memory *m, uint64_t index);
/* Of a MEMORY_FILE. The page is resident. */
void memory_mark_dirty(struct memory *m, uint64_t index);
uint64_t memory_take_dirty(struct memory *m, uint64_t first, uint64_t most_pages); /* as MEMORY_TAKE_DIRTY; breathes */
err_t memory_resize(struct memory *m, uint64_t bytes);                             /* breathes */
/* Copies to or from kernel memory. The range must lie inside. */
err_t memory_read(struct memory *m, uint64_t offset, void *to, uint64_t bytes);
err_t memory_write(struct memory *m, uint64_t offset, const void *from, uint64_t bytes);
/* A copy between a Memory and user memory of the current process. */
struct memory_copy {
    uint64_t offset, user, bytes, done;
    bool to_user;
    bool has_faulted; /* in the last step */
};
/* Does a bounded part of it. Others may have had the lock afterwards, but a read does not use `m` after them.
 * A sharer of the lock stops at the first page that is missing on either side. */
err_t memory_copy_step(struct memory *m, struct memory_copy *copy);
static inline void memory_await_copies(struct memory *m)
{
    m->awaits++;
    while (__atomic_load_n(&m->copies, __ATOMIC_ACQUIRE))
        arch_relax();
}
void grant_begin(struct thread *t, struct memory *m, bool stands);
uint64_t grant_begin_timed(struct thread *t, struct memory *m, struct grant_deadline deadline); /* the ticket */
void grants_end(struct thread *t);
void grants_recall(struct memory *m);
err_t grant_copy(struct memory_copy *copy); /* uses up the current thread's; breathes */
/* Lists frames from page `index` on that are resident and have no other owner, and returns how many. */
uint64_t memory_own_frames(const struct memory *m, uint64_t index, uint64_t *frames, uint64_t most);
err_t memory_clone(struct budget *b, struct memory *from, struct memory **out); /* breathes */
/* Frees pages; they read as zero afterwards. */
void memory_discard(struct memory *m, uint64_t first, uint64_t pages);
/* Removes pages from all page tables; the next access faults them in again. */
void memory_hide(struct memory *m, uint64_t first, uint64_t pages);
static inline bool memory_is_paged(const struct memory *m)
{
    return !m->borrowed && !m->object.dead && !(m->flags & MEMORY_DMA);
}
err_t memory_seal(struct memory *m);
/* Kernel address of all of a contiguous or one-page piece; for rings shared with the kernel (the frames stay put). */
void *memory_page_address(struct memory *m, uint64_t index); /* NULL when out of pages */
/* Bounded pieces of freeing large Memory; called on the way out of system calls. */
extern struct list memory_deferred;
void memory_deferred_work(void);
static inline void memory_deferred_free(void)
{
    if (__builtin_expect(!list_empty(&memory_deferred), 0))
        memory_deferred_work();
}

/* ---- caches and pagers, as in abi/pager_ops.def ---- */
extern struct list caches; /* struct memory.cache_node */
/* Others may have had the lock afterwards. */
err_t cache_supply(struct memory *m, uint64_t index, uint64_t from, uint64_t bytes, bool pins);
err_t cache_unpin(struct memory *m, uint64_t index);
uint64_t cache_evict_leaf(struct memory *m, uint64_t index, uint64_t end, uint32_t least_age); /* how far it got */
bool cache_misses(const struct memory *m, uint64_t index, bool stores); /* the access needs the pager */
/* After a failed access to user memory: waits for the page, if a pager can supply it. True: try again. */
bool pager_await(void);
void pager_answer(uint64_t budget_serial, uint64_t id, bool has_failed); /* or ALL_FAULTS */
err_t pager_next_fault(uint64_t budget_serial, uint64_t to);

/* ---- address spaces. What can take long breathes, so the caller holds a reference to the process. ---- */
err_t vm_map_allowing(struct process *p, struct memory *m, uint64_t offset, uint64_t bytes, uint64_t address,
                      uint32_t flags, uint8_t allowed, uint64_t *address_out);
static inline err_t vm_map(struct process *p, struct memory *m, uint64_t offset, uint64_t bytes, uint64_t address,
                           uint32_t flags, uint64_t *address_out)
{
    return vm_map_allowing(p, m, offset, bytes, address, flags, 0, address_out);
}
err_t vm_remap(struct process *p, uint64_t address, uint64_t bytes, uint64_t new_bytes, uint64_t *to);
err_t vm_map_pinned(struct process *p, struct memory *m, uint64_t address, uint64_t *address_out);
err_t vm_unmap(struct process *p, uint64_t address, uint64_t bytes);
err_t vm_protect(struct process *p, uint64_t address, uint64_t bytes, uint32_t flags);
uint64_t vm_readable_frame(struct process *p, uint64_t page);           /* brings it in; PAGE_NONE: it cannot be read */
struct region *vm_region(struct process *p, uint64_t address);          /* NULL: not mapped */
struct region *region_above(const struct process *p, uint64_t address); /* the first that ends above it, or NULL */
err_t vm_pages(struct process *p, uint64_t address, uint64_t bytes, uint64_t action, uint64_t policy);
/* For PROCESS_CLONE. The first gives `p` a region without pages. The second gives `child` the pages of `from` in all
 * its private regions but the borrowed ones, and the third lends it those. */
err_t vm_add_region(struct process *p, const struct region *like);
err_t vm_inherit(struct process *child, struct process *from);
void vm_lend(struct process *from, struct process *child);
/* If it has a lender, it takes the pages that it has not touched yet. It is killed if there is no memory for that. */
err_t vm_settle(struct process *p);
/* For PROCESS_REPLACE. `image` is on the same Budget and never ran. vm_clear() leaves only the pinned regions. */
bool vm_fits(struct process *p, struct process *image);
err_t vm_clear(struct process *p);
void vm_take_regions(struct process *p, struct process *image);
void region_drop(struct region *r);
uint64_t vm_resident_bytes(const struct process *p); /* resident pages it maps, and its page tables */
void vm_unmap_pinned(struct process *p, uint64_t address);
/* The last thread of a process that has ended frees its private pages, if they would hold up the reaper. Breathes. */
void vm_shed(struct process *p);
/* Frees a piece of the address space of a process that has ended, without breathing; false when nothing is left. */
bool vm_drain(struct process *p);
