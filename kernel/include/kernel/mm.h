/* Physical pages, kernel objects' memory, and who pays: everything is charged to a Budget before it is taken.
 * Kernel lock held for all of these. */
#pragma once

#include <abi/types.h>

struct budget;

/* ---- pages ---- */
#define PAGE_NONE UINT64_MAX
uint64_t page_alloc(void);                                      /* zeroed; PAGE_NONE when out */
uint64_t page_alloc_dirty(void);                                /* the same, with whatever was in it */
uint64_t page_alloc_contiguous(uint64_t pages, uint64_t below); /* zeroed, naturally ascending; below 0: anywhere */
uint64_t page_alloc_huge(void);                                 /* HUGE_PAGES dirty pages, aligned */
void *boot_alloc(uint64_t bytes); /* zeroed pages for a table that stays; panics when out */
void page_free(uint64_t phys);
void page_free_contiguous(uint64_t phys, uint64_t pages);
/* A page can have several owners, none of whom may write it before page_unshare. False: copy it instead. */
bool page_share(uint64_t phys);
bool page_is_shared(uint64_t phys);
extern uint64_t page_of_zeros;        /* never written */
uint64_t page_unshare(uint64_t phys); /* the page or a copy, for this owner alone; PAGE_NONE when out */
uint64_t page_copy(uint64_t phys);
void page_release(uint64_t phys); /* frees it unless it has other owners */
/* The same for each page of a huge one. The last returns how many it has freed. */
bool huge_share(uint64_t phys);
bool huge_is_shared(uint64_t phys); /* any of them */
uint32_t huge_release(uint64_t phys);
uint64_t pages_free(void);
void pages_free_by_node(uint64_t *counts_out); /* NUMA_NODES_MAX of them */
uint64_t pages_total(void);
uint32_t page_numa_node(uint64_t phys);
/* The set of NUMA nodes whose pages go first. Only the holder of the kernel lock sets it, and it is empty between
 * holds. */
extern uint32_t pages_preferred_nodes;

/* Up to 64 dirty pages, for the lists of mm/percpu_pages.c. */
struct free_batch {
    uint64_t word, bits; /* page 64 * word + n, for each bit n */
};
uint32_t page_alloc_batch(struct free_batch *out); /* returns how many */
void page_free_batch(const struct free_batch *batch);
extern uint64_t percpu_pages, cached_pages; /* both count as free */
bool caches_shrink(void);                   /* false: they had no page to evict */
bool percpu_pages_give_back(void);          /* false: they had no pages */

/* ---- kernel heap: size classes over pages; zeroed memory; 16-byte aligned. ---- */
void *kalloc(size_t bytes);       /* NULL when out */
void *kalloc_dirty(size_t bytes); /* may hold what others left there */
void kfree(void *object, size_t bytes);

/* Maps device memory into the kernel's own window (uncached), for ACPI tables and interrupt controllers. */
void *kmap_device(uint64_t phys, size_t bytes);
/* The same, with writes combined. */
void *kmap_framebuffer(uint64_t phys, size_t bytes);

/* Pages kept aside so that whatever a Budget promised can be delivered in spite of heap fragmentation: 1/32 of memory.
 */
uint64_t mm_root_budget_bytes(void);
