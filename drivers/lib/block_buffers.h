/* The DMA memory of a disk controller. Each slot has a small buffer, and the slots share a few large ones. All are made
 * at the start, before memory is fragmented. */
#pragma once

#include <driver/block.h>

struct block_buffer {
    struct os_memory memory;
    uint64_t bus;
    bool is_taken;
};

/* Takes the number of slots that the controller allows, and lowers it to what the node's memory allows. */
err_t block_buffers_make(struct driver *driver, uint32_t units, uint32_t *slots);

/* Never fails, but the buffer may be smaller than `bytes`. The caller clears `is_taken`. */
struct block_buffer *block_buffer_take(uint32_t slot, uint32_t bytes);
