/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* The PCI function and the clock, as Linux sees them. tests/linux_drivers replaces this file by a dead device. */
#include "linux_process.h"

#include <os/startup.h>
#include <os/syscall.h>

_Static_assert(HOST_VECTORS == DRIVER_IRQS_MAX, "each vector has a bit of the Notification");

enum { COMMAND = 4, REPORTS_ERRORS = 0x140 };

/* The driver library does not know these, since Linux decides when each is acknowledged. */
static handle_t irqs[HOST_VECTORS];

static struct sys_result control(uint32_t operation, uint64_t a, uint64_t b, uint64_t c)
{
    return os_control(the_driver->device, operation, a, b, c, 0);
}

void device_prepare(void)
{
    host_config_write(COMMAND, 2, host_config_read(COMMAND, 2) & REPORTS_ERRORS);
}

uint64_t device_wait(uint64_t deadline_ns)
{
    uint64_t bits;
    return os_wait(the_driver->notification, DRIVER_IRQ_BITS, deadline_ns, &bits) == E_OK ? bits : 0;
}

uint64_t host_now_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

void host_irq_close(uint32_t vector)
{
    if (irqs[vector])
        os_handle_close(irqs[vector]);
    irqs[vector] = HANDLE_NONE;
}

bool host_irq_open(uint32_t vector, enum host_irq_kind kind)
{
    static const enum irq_kind kinds[] = {
        [HOST_IRQ_MSIX] = IRQ_KIND_MSIX, [HOST_IRQ_MSI] = IRQ_KIND_MSI, [HOST_IRQ_PIN] = IRQ_KIND_PIN};
    host_irq_close(vector);
    const struct sys_result irq = control(OP_DEVICE_IRQ_KIND, vector, os_budget(), kinds[kind]);
    if (irq.err != E_OK)
        return false;
    irqs[vector] = (handle_t)irq.value;
    return os_control(irqs[vector], OP_IRQ_BIND, the_driver->notification, DRIVER_IRQ_BIT(vector), 0, 0).err == E_OK;
}

void host_irq_acknowledge(uint32_t vector)
{
    os_control(irqs[vector], OP_IRQ_ACK, 0, 0, 0, 0);
}

uint32_t host_config_read(uint32_t offset, uint32_t width)
{
    return driver_config(the_driver, offset, width);
}

void host_config_write(uint32_t offset, uint32_t width, uint32_t value)
{
    control(OP_DEVICE_CONFIG_WRITE, offset, width, value);
}

uint64_t host_bar_bytes(uint32_t bar)
{
    const struct device_info *info = &the_driver->info;
    return bar == 0 && info->port_count ? info->port_count : info->bar_bytes[bar];
}

void *host_bar_map(uint32_t bar, bool combines_writes)
{
    struct os_memory memory;
    const err_t err = (combines_writes ? driver_bar_combining : driver_bar)(the_driver, bar, &memory);
    return err == E_OK ? memory.at : NULL;
}

uint32_t host_port_read(uint32_t offset, uint32_t width)
{
    const struct sys_result result = control(OP_DEVICE_PORT_READ, offset, width, 0);
    return result.err == E_OK ? (uint32_t)result.value : UINT32_MAX;
}

void host_port_write(uint32_t offset, uint32_t width, uint32_t value)
{
    control(OP_DEVICE_PORT_WRITE, offset, width, value);
}
