/* Replaces device.c and registers.c of drivers/linux/process by a function whose registers are plain memory, and by a
 * clock that skips each wait. The last argument is `dead.device=VVVVDDDDFF`: the ids, and the byte that the registers
 * first hold. With `dead.greedy` before it, the driver runs out of memory and fails. */
#include "../../drivers/linux/process/linux_process.h"

#include <base/assert.h>
#include <os/startup.h>
#include <string.h>

enum { COMMAND = 0x04, CACHE_LINE_SIZE = 0x0c, BAR_BYTES = 32 << 20, SPIN_NS = 10000000, READING_NS = 1000 };

/* It has six memory BARs, power management, MSI-X, PCI Express and a serial number. */
static uint32_t config[1024] = {
    [COMMAND / 4] = 0x00100002, [0x08 / 4] = 0x01040020, [0x34 / 4] = 0x40, [0x3c / 4] = 0x100,
    [0x40 / 4] = 0x00035001,    [0x50 / 4] = 0x0007b011, [0x54 / 4] = 5,    [0xb0 / 4] = 0x00020010,
    [0x100 / 4] = 0x00010003,   [0x104 / 4] = 8};
static uint8_t filling;
static uint64_t now_ns = 1;

static _Noreturn void exhaust_heap(void)
{
    while (linux_allocate(PAGE_BYTES))
        continue;
    loop_fail("the test has taken the whole heap");
}

void device_prepare(void)
{
    const char *word = (const char *)os_startup() + os_startup()->argv_offset;
    uint64_t value = 0;
    for (uint32_t i = 1; i < os_startup()->argc; i++) {
        if (strcmp(word, "dead.greedy") == 0)
            exhaust_heap();
        word += strlen(word) + 1;
    }
    for (word = strchr(word, '=') + 1; *word; word++)
        value = value << 4 | (uint64_t)(*word <= '9' ? *word - '0' : *word - 'a' + 10);
    filling = (uint8_t)value;
    config[0] = (uint32_t)(value >> 24 | (value >> 8 & 0xffff) << 16);
    for (uint32_t bar = 0; bar < DEVICE_BARS; bar++)
        config[4 + bar] = 0xe0000000 + bar * BAR_BYTES;
}

uint64_t device_wait(uint64_t deadline_ns)
{
    if (deadline_ns == 0)
        now_ns += SPIN_NS;
    else if (deadline_ns > now_ns)
        now_ns = deadline_ns;
    return 0;
}

uint64_t host_now_ns(void)
{
    return now_ns += READING_NS;
}

uint32_t host_config_read(uint32_t offset, uint32_t width)
{
    uint32_t value = 0;
    memcpy(&value, (uint8_t *)config + offset, width);
    return value;
}

uint64_t host_bar_bytes(uint32_t bar)
{
    return BAR_BYTES;
}

void *host_bar_map(uint32_t bar, bool combines_writes)
{
    void *registers;
    ASSERT(os_pages(BAR_BYTES, &registers) == E_OK);
    return registers;
}

/* Memory holds a register's difference from the filling, so only the pages that a driver writes take space. */
static uint64_t with_filling(uint64_t value, uint32_t width)
{
    return value ^ (filling * (UINT64_MAX / UINT8_MAX) >> (64 - 8 * width));
}

uint64_t host_register_read(const volatile void *address, uint32_t width)
{
    uint64_t value = 0;
    memcpy(&value, (const void *)address, width);
    return with_filling(value, width);
}

void host_register_write(volatile void *address, uint32_t width, uint64_t value)
{
    value = with_filling(value, width);
    memcpy((void *)address, &value, width);
}

bool host_irq_open(uint32_t vector, enum host_irq_kind kind)
{
    return true;
}

uint32_t host_port_read(uint32_t offset, uint32_t width)
{
    return UINT32_MAX;
}

void host_irq_close(uint32_t vector) {}
void host_irq_acknowledge(uint32_t vector) {}
void host_config_write(uint32_t offset, uint32_t width, uint32_t value)
{
    if (offset == CACHE_LINE_SIZE)
        config[offset / 4] = value;
}

void host_port_write(uint32_t offset, uint32_t width, uint32_t value) {}
