/* What the files of this module share. */
#pragma once

#include "memory.h"

/* The free space between the pool's used pages, which no Memory can get. */
uint32_t memory_gap_pages(void);

/* After a write: promotes a file whose page_count has just become large. */
void mapping_note_growth(struct memfs_node *node, uint32_t pages_before);
/* Moves the file back to the pool, unless it is in use or there is no space for the copy. */
void mapping_try_pool(struct memfs_node *node);
/* Gives pages to the holes of a Memory. `offset` is that of a page. */
err_t mapping_fill(struct memfs_node *node, uint64_t offset, uint32_t count);
