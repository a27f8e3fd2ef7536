/* A device's 32-bit memory-mapped registers. Host tests replace the first three functions with a register model. */
#pragma once

#include <driver/driver.h>

struct registers {
    volatile uint8_t *base;
    uint64_t bytes;
};

err_t registers_map(struct driver *driver, uint32_t bar, struct registers *registers_out);
uint32_t reg_read(const struct registers *r, uint32_t offset);
/* The device sees all earlier stores to DMA memory before it sees this write. */
void reg_write(const struct registers *r, uint32_t offset, uint32_t value);

/* Low half first. */
static inline void reg_write64(const struct registers *r, uint32_t offset, uint64_t value)
{
    reg_write(r, offset, (uint32_t)value);
    reg_write(r, offset + 4, (uint32_t)(value >> 32));
}

static inline void reg_set(const struct registers *r, uint32_t offset, uint32_t bits)
{
    reg_write(r, offset, reg_read(r, offset) | bits);
}

static inline void reg_clear(const struct registers *r, uint32_t offset, uint32_t bits)
{
    reg_write(r, offset, reg_read(r, offset) & ~bits);
}

/* Waits until the bits of `mask` equal `value`. False after `limit_ms`. */
static inline bool reg_wait(const struct registers *r, uint32_t offset, uint32_t mask, uint32_t value,
                            uint32_t limit_ms)
{
    for (uint32_t ms = 0; (reg_read(r, offset) & mask) != value; ms++) {
        if (ms == limit_ms)
            return false;
        driver_sleep_us(1000);
    }
    return true;
}
