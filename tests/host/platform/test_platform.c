/* Which registers the holder of the platform Device can reach. */
#include "control_local.h"

#include <kernel/bundle.h>
#include <kernel/device.h>
#include <kernel/mm.h>
#include <test/check.h>

enum { RAM = 0x100000, TIMER_PORT = 0x660, CHIPSET = 0x7ed1f000 };

static struct device device;
static uint32_t port_writes;

struct device *device_of(struct control *c)
{
    return &device;
}

const struct boot_info *boot_info_get(void)
{
    static const struct boot_info info = {.memory_count = 1, .memory = {{RAM, RAM, BOOT_MEMORY_USABLE, 0}}};
    return &info;
}

err_t copy_from_user(void *to, uint64_t from, size_t bytes)
{
    memcpy(to, (const void *)from, bytes);
    return E_OK;
}

uint64_t time_now_ns(void)
{
    return 0;
}

void *kmap_device(uint64_t phys, size_t bytes)
{
    static uint32_t page[PAGE_BYTES / 4];
    return page;
}

uint32_t device_port_read(const struct device *d, uint32_t offset, uint32_t width)
{
    return 0;
}

void device_port_write(const struct device *d, uint32_t offset, uint32_t width, uint32_t value)
{
    port_writes++;
}

static err_t store(uint16_t space, uint64_t address, uint16_t width, uint64_t final_step)
{
    const struct register_step step = {.address = address, .space = space, .width = width, .writes = true};
    return control_DEVICE_REGISTER(&(struct control){.a = (uint64_t)&step, .b = final_step});
}

static void test_a_confined_device_reaches_only_what_it_has_used(void)
{
    CHECK_EQUAL(control_DEVICE_CONFINE(&(struct control){0}), E_ACCESS);
    CHECK_EQUAL(store(REGISTER_PORT, TIMER_PORT, 2, 0), E_ACCESS);
    device.info.kind = DEVICE_PLATFORM;
    CHECK_EQUAL(store(REGISTER_MEMORY, RAM, 4, 0), E_ACCESS);
    CHECK_EQUAL(store(REGISTER_PORT, UINT16_MAX, 2, 0), E_ACCESS);
    CHECK_EQUAL(store(REGISTER_PORT, TIMER_PORT, 2, 0), E_OK);
    CHECK_EQUAL(store(REGISTER_MEMORY, CHIPSET, 4, 0), E_OK);

    CHECK_EQUAL(control_DEVICE_CONFINE(&(struct control){0}), E_OK);
    for (uint64_t final_step = 0; final_step <= 1; final_step++) {
        CHECK_EQUAL(store(REGISTER_MEMORY, CHIPSET + 8, 4, final_step), E_OK);
        CHECK_EQUAL(store(REGISTER_PORT, TIMER_PORT, 2, final_step), E_OK);
        CHECK_EQUAL(store(REGISTER_PORT, TIMER_PORT, 4, final_step), E_ACCESS);
        CHECK_EQUAL(store(REGISTER_PORT, TIMER_PORT - 1, 1, final_step), E_ACCESS);
        CHECK_EQUAL(store(REGISTER_MEMORY, CHIPSET + PAGE_BYTES, 4, final_step), E_ACCESS);
    }
    platform_run_final_steps();
    CHECK_EQUAL(port_writes, 3);
}

int main(void)
{
    RUN(test_a_confined_device_reaches_only_what_it_has_used);
    return 0;
}
