/* DMA buffers for whole frames. They are small until a jumbo MTU is configured. */
#pragma once

#include <driver/netdev.h>

enum { FRAME_BUFFER_SMALL = 2048, FRAME_BUFFER_JUMBO = 9216 };

struct frame_buffers {
    uint8_t *at;
    uint64_t bus;
    uint32_t each_bytes;
};

/* Makes `count` buffers that hold frames of that MTU, unless the present ones do. Those that are replaced stay mapped,
 * because the device may still be using some. */
static inline err_t frame_buffers_fit(struct frame_buffers *b, struct driver *driver, uint32_t count, uint32_t mtu)
{
    const uint32_t each = NETDEV_FRAME_BYTES(mtu) + 16 <= FRAME_BUFFER_SMALL ? FRAME_BUFFER_SMALL : FRAME_BUFFER_JUMBO;
    struct os_memory memory;
    uint64_t bus;
    if (each <= b->each_bytes)
        return E_OK;
    err_t err = driver_dma(driver, (uint64_t)count * each, &memory, &bus);
    if (err == E_OK)
        *b = (struct frame_buffers){memory.at, bus, each};
    return err;
}

static inline uint8_t *frame_buffer(const struct frame_buffers *b, uint32_t n)
{
    return b->at + (size_t)n * b->each_bytes;
}

static inline uint64_t frame_buffer_bus(const struct frame_buffers *b, uint32_t n)
{
    return b->bus + (uint64_t)n * b->each_bytes;
}
