/* Replaces device.c and registers.c of drivers/linux/process by a model. The last argument is `model.is=WORDS`: the
 * model's name and its variants, with commas between them.
 *
 * Linux's accesses run the model in the process's first thread. A second thread runs it for frames, the link and
 * alarms. The model's BARs have addresses at which nothing is mapped. */
#include "../../../drivers/linux/process/linux_process.h"
#include "carrier.h"
#include "model.h"

#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <os/thread.h>

#define FIRST_BAR 0x300000000000ul

enum { PRIORITY = 22 };

static struct os_mutex lock;
static handle_t events;
static uint32_t routed; /* a bit for each vector */

static void serve_events(void *unused)
{
    for (uint64_t bits = 0;;) {
        os_mutex_lock(&lock);
        if (bits & DRIVER_TIMER_BIT)
            function_alarm();
        carrier_receive();
        function_set_link(carrier_has_link());
        os_mutex_unlock(&lock);
        ASSERT(os_wait(events, UINT64_MAX, DEADLINE_NEVER, &bits) == E_OK);
    }
}

void carrier_interrupt(uint32_t vector)
{
    if (vector < HOST_VECTORS && (routed & BIT(vector)))
        os_signal(the_driver->notification, DRIVER_IRQ_BIT(vector));
}

void carrier_set_alarm(uint32_t ms)
{
    os_control(events, OP_NOTIFICATION_TIMER, os_deadline_ms(ms), DRIVER_TIMER_BIT, 0, 0);
}

void carrier_log(const char *text)
{
    os_log("model: %s", text);
}

void carrier_crash(void)
{
    os_panic("model: the process crashes");
}

void device_prepare(void)
{
    struct os_thread *thread;
    const char *word = (const char *)os_startup() + os_startup()->argv_offset;
    for (uint32_t i = 1; i < os_startup()->argc; i++)
        word += strlen(word) + 1;
    ASSERT(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &events) == E_OK);
    carrier_start(the_driver, events, model_mac);
    function_start(strchr(word, '=') + 1, heap_notes()->has_served);
    ASSERT(os_thread_create(serve_events, NULL, 0, PRIORITY, &thread) == E_OK);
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

bool host_irq_open(uint32_t vector, enum host_irq_kind kind)
{
    if (kind == HOST_IRQ_MSIX)
        routed |= BIT(vector);
    return kind == HOST_IRQ_MSIX;
}

void host_irq_close(uint32_t vector)
{
    routed &= ~BIT(vector);
}

void host_irq_acknowledge(uint32_t vector) {}

uint32_t host_config_read(uint32_t offset, uint32_t width)
{
    return function_read_config(offset, width);
}

void host_config_write(uint32_t offset, uint32_t width, uint32_t value)
{
    function_write_config(offset, width, value);
}

uint64_t host_bar_bytes(uint32_t bar)
{
    return function_bar_bytes(bar);
}

void *host_bar_map(uint32_t bar, bool combines_writes)
{
    if (combines_writes)
        os_log("model: BAR %u combines writes", bar);
    return (void *)(FIRST_BAR + ((uint64_t)bar << 32));
}

uint32_t host_port_read(uint32_t offset, uint32_t width)
{
    return UINT32_MAX;
}

void host_port_write(uint32_t offset, uint32_t width, uint32_t value) {}

static uint64_t bar_of(const volatile void *address)
{
    return ((uint64_t)address - FIRST_BAR) >> 32;
}

uint64_t host_register_read(const volatile void *address, uint32_t width)
{
    const uint32_t bar = (uint32_t)bar_of(address), offset = (uint32_t)(uint64_t)address;
    if (bar_of(address) >= DEVICE_BARS)
        return *(const volatile uint32_t *)address;
    ASSERT(width >= 4);
    os_mutex_lock(&lock);
    uint64_t value = function_read(bar, offset);
    if (width == 8)
        value |= (uint64_t)function_read(bar, offset + 4) << 32;
    os_mutex_unlock(&lock);
    return value;
}

void host_register_write(volatile void *address, uint32_t width, uint64_t value)
{
    if (bar_of(address) >= DEVICE_BARS) {
        *(volatile uint32_t *)address = (uint32_t)value;
        return;
    }
    ASSERT(width >= 4);
    os_mutex_lock(&lock);
    function_write((uint32_t)bar_of(address), (uint32_t)(uint64_t)address, value);
    os_mutex_unlock(&lock);
}
