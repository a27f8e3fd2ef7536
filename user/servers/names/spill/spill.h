/* Spilling: the files of an area (memory/area.h) that outgrow their share of memory continue on the node's disks.
 *
 * This module owns the areas, the *blocks* in which such files are stored, the caches of those blocks, and the requests
 * that wait for a disk. It serves scratch.msg, through which the server of /data carries out its disk operations.
 *
 * 1. A block hides what the file has in memory at its offsets. What is in memory stays there, unless it was mapped.
 * 2. If the disks have no space, a file grows in memory like any other.
 * 3. A file whose Memory is in use has no blocks. When a program maps a file that has blocks, they return to memory if
 *    they fit. Otherwise the program maps a *page cache* of the file, which loads its pages from the blocks.
 * 4. A file that has a page cache has no other contents in memory.
 * 5. This server never waits for a disk. A function that would have to returns E_AGAIN before it changes any contents.
 *    Its caller then *parks* the request, and this module later serves that request again from its start. */
#pragma once

#include "memory/memfs.h"
#include "names.h"

#include <idl/scratch.h>

void spill_init(void);
err_t spill_dispatch(const void *handlers, struct request *r);
err_t spill_make_area(struct request *r, const struct scratch_area_in *in, struct scratch_area_out *out);
void spill_alarm(void);

static inline bool is_spilled(const struct memfs_node *node)
{
    return node->blocks || node->page_cache;
}

/* ---- Each function of this part takes a node that has an area. ---- */

/* Corrects the free and total bytes for what the node may have on the disks. */
err_t spill_space(const struct memfs_node *node, struct names_space_out *space);
err_t spill_read(struct memfs_node *node, uint64_t offset, void *to, uint32_t count, uint32_t *done_out);
err_t spill_write(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from, uint32_t count,
                  uint32_t *written_out);
/* Allocates from `offset` to *end, which it may lower. E_NOT_FOUND means that this part belongs in memory. */
err_t spill_fill(const struct request *r, struct memfs_node *node, uint64_t offset, uint64_t *end);
/* These two change only the blocks. The caller changes what the file has in memory. */
err_t spill_punch(struct memfs_node *node, uint64_t offset, uint64_t end);
err_t spill_truncate(struct memfs_node *node, uint64_t bytes);
/* Gives the page cache to map, or none if the file is now wholly in memory. After E_BUSY the program must copy its
 * range. */
err_t spill_before_mapping(const struct request *r, struct memfs_node *node, const struct file_memory_in *in,
                           handle_t *page_cache_out);
/* Notes that a program maps the file's Memory, so that the file can spill when that mapping has ended. */
void mapped_note(struct memfs_node *node);

/* ---- parked requests ---- */

/* Returns what the request's handler must return. */
err_t park(struct request *r);
/* Fails the parked requests of an open file that has been closed. */
void parked_forget(uint64_t badge);

static inline err_t park_if_waiting(struct request *r, err_t err)
{
    if (err != E_AGAIN)
        return err;
    return park(r);
}
