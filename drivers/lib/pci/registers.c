/* Register access through a mapped BAR. */
#include <base/assert.h>
#include <driver/registers.h>

enum { PCI_BAR0 = 0x10, BAR_PAGE_OFFSET = 0xff0 };

err_t registers_map(struct driver *driver, uint32_t bar, struct registers *registers_out)
{
    struct os_memory memory;
    if (driver->info.bar_bytes[bar] == 0)
        driver_unused(LOG_SEVERITY_ERROR, "the firmware assigned no address to the device's registers");
    err_t err = driver_bar(driver, bar, &memory);
    if (err != E_OK)
        return err;
    /* A BAR that is smaller than a page need not start on one. */
    uint32_t offset = driver_config(driver, PCI_BAR0 + 4 * bar, 4) & BAR_PAGE_OFFSET;
    *registers_out = (struct registers){(uint8_t *)memory.at + offset, driver->info.bar_bytes[bar]};
    return E_OK;
}

uint32_t reg_read(const struct registers *r, uint32_t offset)
{
    ASSERT(offset < r->bytes);
    uint32_t value = *(volatile uint32_t *)(r->base + offset);
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return value;
}

void reg_write(const struct registers *r, uint32_t offset, uint32_t value)
{
    ASSERT(offset < r->bytes);
    __atomic_thread_fence(__ATOMIC_RELEASE);
    *(volatile uint32_t *)(r->base + offset) = value;
}
