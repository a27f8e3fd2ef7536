/* The blocks of spilled files, and what the files of this module share.
 *
 * Each block has a place on a disk, and one in a cache of the kernel. That is its file's page cache if the file has
 * one, and otherwise the *block cache*, which all files share.
 *
 * 1. A dirty block is pinned, whole. It stays so until a disk has taken it, so a failed write loses nothing.
 * 2. Any page of a clean block may be missing. Those that are cached are current.
 * 3. A block is zero from `bytes` on, whatever the disk has there. A dirty one in a page cache has all its bytes.
 * 4. A block is in one queue or in flight while it is dirty or loading. If it is dropped then, it is freed afterwards.
 * 5. Clean blocks of a file and its clones share their place. They form a ring, and all but one are *borrowed*: they do
 *    not count in their area. A block leaves its ring and its place before it changes or is dropped.
 */
#pragma once

#include "spill.h"

#include <abi/scratch.h>
#include <base/compare.h>
#include <os/log.h>
#include <os/pager.h>
#include <string.h>

#define BLOCK_BYTES ((uint64_t)SCRATCH_SLOT_BYTES)
#define BLOCK_PAGES (BLOCK_BYTES / PAGE_BYTES)
#define REVIEW_MS   1000u /* between two searches for mappings that have ended */

/* Blocks refer to each other by number; 0 is none. */
struct block {
    struct hash_link link; /* its hash is the node << 32 | its index in the file */
    struct scratch_place place;
    uint32_t previous, next; /* of its file */
    uint32_t next_queued, next_sharer;
    uint32_t bytes : 24;
    bool is_dirty : 1, is_loading : 1, is_in_flight : 1, is_dropped : 1;
    bool has_changed : 1; /* since it was sent to a disk */
    bool has_failed : 1, is_borrowed : 1;
};

struct blocks {
    struct block *at;
    uint32_t limit, end, first_free;
    uint32_t used, borrowed, unplaced, dirty, dirty_max;
    struct hash_table by_offset;
    handle_t cache;
};

extern struct blocks blocks;

static inline uint64_t excess(uint64_t a, uint64_t b)
{
    return a - smaller(a, b);
}

static inline uint64_t pages_for(uint64_t bytes)
{
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

static inline uint64_t block_start(uint64_t offset)
{
    return offset - offset % BLOCK_BYTES;
}

static inline uint64_t block_offset(const struct block *b)
{
    return (uint32_t)b->link.hash * BLOCK_BYTES;
}

static inline uint32_t block_number(const struct block *b)
{
    return (uint32_t)(b - blocks.at);
}

/* ---- blocks.c. Offsets are those of the file. ---- */

void blocks_init(uint64_t ram_bytes);
struct block *block_find(const struct memfs_node *node, uint64_t offset); /* or NULL */
/* A dirty one, with what the file has in memory there. E_FULL. */
err_t block_create(struct memfs_node *node, uint64_t offset);
err_t block_read(struct block *b, uint64_t offset, void *to, uint64_t count);
void block_prefetch(struct block *b); /* accepts NULL */
err_t block_make_dirty(struct block *b);
void block_write(struct block *b, uint64_t offset, const void *from, uint64_t count); /* a dirty one; NULL: zeros */
void block_extend(struct block *b, uint64_t end);                                     /* a dirty one */
void block_cut(struct block *b, uint64_t end);
void block_drop(struct block *b);                                            /* disk_queue_send must follow */
err_t blocks_change_cache(struct memfs_node *node, handle_t page_cache);     /* HANDLE_NONE: the block cache */
err_t blocks_clone(const struct memfs_node *node, struct memfs_node *clone); /* which has a page cache. E_FULL */
err_t block_show_hole(const struct memfs_node *node, uint64_t offset);
/* For disk_queue.c. `data` has BLOCK_BYTES. */
void block_copy_out(struct block *b, void *data);
err_t block_loaded(struct block *b, uint8_t *data);
bool block_written(struct block *b, handle_t lent); /* false: it has changed since */
void block_free(struct block *b);

/* ---- disk_queue.c ---- */

void disk_queue_add(struct block *b); /* it has become dirty, loading or dropped */
void disk_queue_send(void);
/* How many more blocks the disks can take. */
err_t disks_free_blocks(uint64_t *count_out);
err_t disks_find(void); /* E_NO_DEVICE; E_AGAIN: no server has called yet */
err_t disk_queue_admit_dirty(void);
err_t disk_queue_next(struct request *r, const struct scratch_next_in *in, struct scratch_next_out *out);
err_t disk_queue_done(struct request *r, const struct scratch_done_in *in, struct scratch_done_out *out);
err_t disk_queue_held(struct request *r, const struct scratch_held_in *in, struct scratch_held_out *out);

/* ---- areas.c ---- */

void area_note_writer(const struct request *r, const struct memfs_node *node);
uint64_t area_pages_left(const struct memfs_node *node);
err_t area_blocks_left(const struct memfs_node *node, uint64_t *count_out);
bool area_wants_disk(const struct memfs_node *node);
bool area_is_crowded(const struct memfs_node *node); /* it has twice the memory at which files spill */

/* ---- contents.c ---- */

void spill_read_ahead(const struct memfs_node *node, uint64_t offset); /* if that begins a block */
void spill_drop_from(struct memfs_node *node, uint64_t offset);

/* ---- page_caches.c ---- */

err_t spill_cover(struct memfs_node *node); /* afterwards blocks hide all that it has in memory */
void page_caches_review(void);
err_t page_cache_resize(handle_t page_cache, uint64_t file_bytes);
err_t page_cache_grow(handle_t page_cache, uint64_t file_bytes); /* never shrinks it */
err_t page_caches_fault(struct request *r, const struct scratch_fault_in *in, struct scratch_fault_out *out);

/* ---- mapped.c ---- */

err_t mapped_make_way(struct memfs_node *wanted);
void mapped_continue(void); /* when a disk operation has ended */
void mapped_review(void);

/* ---- parked.c ---- */

void parked_retry(void);
void parked_alarm(void);
err_t parked_waits(struct request *r, const struct scratch_waits_in *in, struct scratch_waits_out *out);
