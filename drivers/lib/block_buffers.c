#include "block_buffers.h"

#include <base/assert.h>
#include <base/compare.h>

enum { LARGE_PER_UNIT = 6, LARGE_MAX = 64 };
/* Of the driver's memory limit, which is a tenth of the node's memory. */
enum { SMALL_SHARE = 64, LARGE_SHARE = 32 };

static struct block_buffer small[BLOCK_SLOTS_MAX], large[LARGE_MAX];
static uint32_t large_count;

static uint32_t make(struct driver *driver, struct block_buffer *buffers, uint32_t wanted, uint32_t bytes)
{
    uint32_t count = 0;
    while (count < wanted && driver_dma(driver, bytes, &buffers[count].memory, &buffers[count].bus) == E_OK)
        count++;
    return count;
}

err_t block_buffers_make(struct driver *driver, uint32_t units, uint32_t *slots)
{
    const uint64_t limit = driver->dma_below_4g ? 0 : driver->memory_limit; /* low memory is scarce */
    uint64_t each = smaller(limit / SMALL_SHARE / BLOCK_SLOT_BYTES / units, BLOCK_SLOTS_DEEP);
    if (each < BLOCK_SLOTS)
        each = BLOCK_SLOTS;
    *slots = make(driver, small, smaller(smaller(each * units, BLOCK_SLOTS_MAX), *slots), BLOCK_SLOT_BYTES);
    const uint32_t useful = smaller((uint64_t)units * LARGE_PER_UNIT, LARGE_MAX);
    large_count =
        make(driver, large, smaller(limit / LARGE_SHARE / BLOCK_TRANSFER_BYTES, useful), BLOCK_TRANSFER_BYTES);
    return *slots ? E_OK : E_NO_MEMORY;
}

struct block_buffer *block_buffer_take(uint32_t slot, uint32_t bytes)
{
    struct block_buffer *buffer = &small[slot];
    for (uint32_t i = 0; i < large_count && bytes > buffer->memory.bytes; i++)
        if (!large[i].is_taken)
            buffer = &large[i];
    ASSERT(!buffer->is_taken);
    buffer->is_taken = true;
    return buffer;
}
