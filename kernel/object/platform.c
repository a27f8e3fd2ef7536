/* Register accesses for the holder of the platform Device, now or as the kernel's last act. See abi/setup.h. */
#include <kernel/bundle.h>
#include <kernel/device.h>
#include <kernel/mm.h>

#include "control_local.h"

enum { PAGES_MAX = 512 }; /* enough to read the header of every ACPI table */

static const struct device *platform;
static struct register_step final_steps[FINAL_STEPS_MAX];
static uint64_t final_count;
static bool is_confined;

static bool admit_ports(uint64_t first, uint32_t width)
{
    static uint8_t known[(UINT16_MAX + 1) / 8];
    for (uint64_t port = first; port - first < width; port++) {
        if (port > UINT16_MAX || (is_confined && !(known[port / 8] & 1u << port % 8)))
            return false;
        known[port / 8] |= 1u << port % 8;
    }
    return true;
}

/* The kernel's address of a register in memory, or 0 if it is refused. Pages stay mapped, for use in a panic. */
static uint64_t map_register(uint64_t phys, uint32_t width)
{
    static uint64_t pages[PAGES_MAX], mapped[PAGES_MAX];
    const struct boot_info *info = boot_info_get();
    for (const struct boot_memory *m = info->memory; m < info->memory + info->memory_count; m++)
        if (phys - m->base < m->bytes && (m->kind == BOOT_MEMORY_USABLE || m->kind == BOOT_MEMORY_LOADER))
            return 0;
    for (uint32_t n = 0; n < PAGES_MAX && phys <= UINT32_MAX && phys % width == 0; n++) {
        if (!mapped[n] && is_confined)
            return 0;
        if (!mapped[n]) {
            pages[n] = phys / PAGE_BYTES;
            mapped[n] = (uint64_t)kmap_device(pages[n] * PAGE_BYTES, PAGE_BYTES);
        }
        if (pages[n] == phys / PAGE_BYTES)
            return mapped[n] + phys % PAGE_BYTES;
    }
    return 0;
}

/* Reads or writes once, and returns the register's value. */
static uint32_t transfer(const struct register_step *s, bool writes, uint32_t value)
{
    if (s->space == REGISTER_PORT && writes)
        device_port_write(platform, (uint32_t)s->address, s->width, value);
    if (s->space == REGISTER_PORT)
        return writes ? value : device_port_read(platform, (uint32_t)s->address, s->width);
    if (s->width == 1)
        return writes ? (*(volatile uint8_t *)s->address = (uint8_t)value) : *(volatile uint8_t *)s->address;
    if (s->width == 2)
        return writes ? (*(volatile uint16_t *)s->address = (uint16_t)value) : *(volatile uint16_t *)s->address;
    return writes ? (*(volatile uint32_t *)s->address = value) : *(volatile uint32_t *)s->address;
}

static uint32_t perform(const struct register_step *s)
{
    return transfer(s, s->writes, s->value | (s->writes && s->mask ? transfer(s, false, 0) & s->mask : 0));
}

err_t control_DEVICE_REGISTER(struct control *c)
{
    struct register_step s;
    if (copy_from_user(&s, c->a, sizeof s) != E_OK)
        return E_BAD_POINTER;
    if (s.space > REGISTER_PORT || (s.width != 1 && s.width != 2 && s.width != 4) || c->b > final_count + 1 ||
        c->b > FINAL_STEPS_MAX)
        return E_RANGE;
    if (device_of(c)->info.kind != DEVICE_PLATFORM)
        return E_ACCESS;
    platform = device_of(c);
    if (s.space == REGISTER_MEMORY) {
        s.address = map_register(s.address, s.width);
        if (!s.address)
            return E_ACCESS;
    }
    if (s.space == REGISTER_PORT && !admit_ports(s.address, s.width))
        return E_ACCESS;
    if (c->b == 0) {
        c->value = perform(&s);
        return E_OK;
    }
    final_steps[c->b - 1] = s;
    final_count = c->b;
    return E_OK;
}

err_t control_DEVICE_CONFINE(struct control *c)
{
    if (device_of(c)->info.kind != DEVICE_PLATFORM)
        return E_ACCESS;
    is_confined = true;
    return E_OK;
}

void platform_run_final_steps(void)
{
    const uint64_t end_ns = final_count ? time_now_ns() + FINAL_STEPS_WAIT_MS * 1000000ull : 0;
    for (const struct register_step *s = final_steps; s < final_steps + final_count && time_now_ns() < end_ns;)
        if ((perform(s) & s->mask) == s->value || s->writes)
            s++;
}
