/* Files of an area (area.h) that outgrow their share of memory continue in *blocks* on the node's disks.
 *
 * 1. A block hides what the file has in memory at its offsets. What is in memory stays there, unless it was mapped.
 * 2. If the disks have no space, a file grows in memory like any other.
 * 3. A file whose Memory is in use has no blocks. A mapping brings them back, or else gets a window (windows.c).
 * 4. This server never waits for a disk. A function that would have to returns E_AGAIN before it changes any contents.
 *    The request is then parked, and later served again from its start. */
#pragma once

#include "../names.h"

#include <idl/scratch.h>

/* ---- areas.c ---- */

err_t spill_dispatch(const void *handlers, struct request *r);
void spill_init(uint64_t ram_bytes);
/* Corrects the bytes for a node that has an area. */
err_t spill_space(const struct memfs_node *node, struct names_space_out *space);

/* ---- contents.c, for nodes that have an area ---- */

static inline bool is_spilled(const struct memfs_node *node)
{
    return node->blocks || node->window;
}

err_t spill_read(struct memfs_node *node, uint64_t offset, void *to, uint32_t count, uint32_t *done_out);
err_t spill_write(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from, uint32_t count,
                  uint32_t *written_out);
/* Allocates from `offset` to *end, which it may lower. E_NOT_FOUND: that part belongs in memory. */
err_t spill_fill(const struct request *r, struct memfs_node *node, uint64_t offset, uint64_t *end);
err_t spill_punch(struct memfs_node *node, uint64_t offset, uint64_t end); /* the caller punches what is in memory */
err_t spill_truncate(struct memfs_node *node, uint64_t bytes);             /* the same */

/* ---- windows.c ---- */

/* Gives the window for a mapping, or none if the file is now wholly in memory. E_BUSY: the caller must copy its range.
 */
err_t spill_before_mapping(const struct request *r, struct memfs_node *node, const struct file_memory_in *in,
                           handle_t *window_out);
void windows_review(void); /* at BIT_TIMERS */

/* ---- mapped.c ---- */

void mapped_note(struct memfs_node *node);
void mapped_review(void); /* at BIT_TIMERS */

/* ---- parked.c ---- */

err_t park(struct request *r);
void parked_alarm(void);            /* at BIT_TIMERS */
void parked_forget(uint64_t badge); /* that open file is closed */

static inline err_t park_if_waiting(struct request *r, err_t err)
{
    return err == E_AGAIN ? park(r) : err;
}
