#include <abi/hardware.h>
#include <driver/driver.h>
#include <driver/power.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

struct loop {
    const struct driver *driver;
    void (*notified)(void *context, uint64_t bits);
    void (*closed)(void *context, uint64_t badge);
    void *context;
};

static err_t open_device(struct driver *driver)
{
    const char *instance = (const char *)os_startup() + os_startup()->argv_offset;
    *driver = (struct driver){.name = instance, .device = os_startup_handle(STARTUP_EXTRA)};
    err_t err = os_control(driver->device, OP_DEVICE_INFO, (uint64_t)&driver->info, 0, 0, 0).err;
    struct budget_info budget = {0};
    if (err == E_OK)
        err = os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err;
    driver->memory_limit = budget.limit_bytes;
    if (err == E_OK)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &driver->notification);
    if (err == E_OK)
        err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &driver->endpoint);
    return err;
}

err_t driver_irq(struct driver *driver, uint32_t n)
{
    if (n >= DRIVER_IRQS_MAX)
        return E_RANGE;
    struct sys_result irq = os_control(driver->device, OP_DEVICE_IRQ, n, os_budget(), 0, 0);
    if (irq.err != E_OK)
        return irq.err;
    driver->irqs[n] = (handle_t)irq.value;
    if (n >= driver->irq_count)
        driver->irq_count = n + 1;
    err_t err = os_control(driver->irqs[n], OP_IRQ_BIND, driver->notification, DRIVER_IRQ_BIT(n), 0, 0).err;
    return err == E_OK ? os_control(driver->irqs[n], OP_IRQ_ACK, 0, 0, 0, 0).err : err;
}

void driver_irq_again(struct driver *driver, uint64_t bits)
{
    for (uint32_t n = 0; n < driver->irq_count; n++)
        if ((bits & DRIVER_IRQ_BIT(n)) && driver->irqs[n])
            os_control(driver->irqs[n], OP_IRQ_ACK, 0, 0, 0, 0);
}

uint32_t driver_config(const struct driver *driver, uint32_t offset, uint32_t width)
{
    return (uint32_t)os_control(driver->device, OP_DEVICE_CONFIG, offset, width, 0, 0).value;
}

bool driver_uses_msix(const struct driver *driver)
{
    enum { CAPABILITIES = 0x34, CAPABILITIES_MAX = 48, CAP_MSIX = 0x11, MSIX_ENABLE = 0x8000 };
    uint32_t at = driver_config(driver, CAPABILITIES, 1) & 0xfc;
    for (uint32_t n = 0; at != 0 && n < CAPABILITIES_MAX; n++) {
        if (driver_config(driver, at, 1) == CAP_MSIX)
            return driver_config(driver, at + 2, 2) & MSIX_ENABLE;
        at = driver_config(driver, at + 1, 1) & 0xfc;
    }
    return false;
}

err_t driver_enable(struct driver *driver)
{
    return os_control(driver->device, OP_DEVICE_ENABLE, 1, 0, 0, 0).err;
}

void driver_timer(struct driver *driver, uint32_t ms)
{
    os_control(driver->notification, OP_NOTIFICATION_TIMER, os_deadline_ms(ms), DRIVER_TIMER_BIT, 0, 0);
}

void driver_sleep_us(uint32_t us)
{
    uint32_t never_woken = 0;
    os_futex_wait(&never_woken, 0, os_clock(CLOCK_ID_MONOTONIC_NS) + us * 1000ull);
}

err_t driver_power_watch(struct driver *driver, uint32_t ms)
{
    return os_control(driver->device, OP_DEVICE_POWER_WATCH, driver->notification, DRIVER_POWER_BIT, DRIVER_RESTART_BIT,
                      ms)
        .err;
}

void driver_power_ready(struct driver *driver)
{
    os_control(driver->device, OP_DEVICE_POWER_READY, driver->notification, 0, 0, 0);
    for (;;) /* after an exit, the next driver would start the device again */
        driver_sleep_us(UINT32_MAX);
}

void driver_restart(const struct driver *driver, const char *reason)
{
    os_log_error("%s: %s; resetting the device", driver->name, reason);
    os_exit(1, 1);
}

void driver_unused(enum log_severity severity, const char *reason)
{
    os_progress_at(severity, reason);
    os_exit(1, DRIVER_EXIT_UNUSED);
}

static err_t map_bar(struct driver *driver, uint32_t bar, bool combining, struct os_memory *memory_out)
{
    struct sys_result memory = os_control(driver->device, OP_DEVICE_BAR, bar, os_budget(), combining, 0);
    if (memory.err != E_OK)
        return memory.err;
    return os_memory_attach((handle_t)memory.value, VM_READ | VM_WRITE, memory_out);
}

err_t driver_bar(struct driver *driver, uint32_t bar, struct os_memory *memory_out)
{
    return map_bar(driver, bar, false, memory_out);
}

err_t driver_bar_combining(struct driver *driver, uint32_t bar, struct os_memory *memory_out)
{
    return map_bar(driver, bar, true, memory_out);
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    if (driver->allocate_dma)
        return driver->allocate_dma(bytes, memory_out, bus_out);
    err_t err = os_memory_create(bytes, MEMORY_DMA | (driver->dma_below_4g ? MEMORY_BELOW_4G : 0), memory_out);
    if (err != E_OK)
        return err;
    struct sys_result bus = os_control(driver->device, OP_DEVICE_DMA, memory_out->handle, 0, 0, 0);
    *bus_out = bus.value;
    return bus.err;
}

err_t driver_run_without_service(struct driver *driver, void (*notified)(uint64_t bits))
{
    uint64_t bits = 0;
    err_t err;
    do {
        driver_irq_again(driver, bits);
        notified(bits);
        err = os_wait(driver->notification, DRIVER_IRQ_BITS | DRIVER_TIMER_BIT, DEADLINE_NEVER, &bits);
    } while (err == E_OK);
    return err;
}

err_t driver_mint(struct driver *driver, uint64_t badge, handle_t *handle_out)
{
    return os_handle_mint(driver->endpoint, badge, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out);
}

static void loop_notified(struct server *server, uint64_t bits)
{
    struct loop *loop = server->context;
    if ((bits & DRIVER_IRQ_BITS) && loop->driver->acknowledge)
        bits |= loop->driver->acknowledge();
    loop->notified(loop->context, bits);
}

static void loop_closed(struct server *server, uint64_t badge)
{
    struct loop *loop = server->context;
    if (loop->closed)
        loop->closed(loop->context, badge);
}

static void loop_after(struct server *server)
{
    const struct loop *loop = server->context;
    loop->driver->before_wait();
}

err_t driver_run(struct driver *driver, const struct service *service, void (*notified)(void *context, uint64_t bits),
                 void (*closed)(void *context, uint64_t badge), void *context)
{
    struct loop loop = {driver, notified, closed, context};
    struct service services[] = {*service, driver->second_service ? *driver->second_service : *service};
    struct server server = {.endpoint = driver->endpoint,
                            .services = services,
                            .service_count = driver->second_service ? 2 : 1,
                            .notified = loop_notified,
                            .closed = loop_closed,
                            .after = driver->before_wait ? loop_after : NULL,
                            .context = &loop};
    err_t err = os_server_bind(&server, driver->notification);
    if (err == E_OK)
        err = os_publish(driver->name, driver->endpoint);
    return err == E_OK ? os_serve(&server) : err;
}

_Noreturn void os_main(const struct startup *startup)
{
    static struct driver driver;
    err_t err = open_device(&driver);
    if (err == E_OK)
        err = driver_main(&driver);
    if (err == E_NOT_SUPPORTED)
        driver_unused(LOG_SEVERITY_WARNING, "the device lacks a feature that the driver needs");
    os_log_error("%s: %s", driver_name, os_error_text(err));
    os_exit(1, 1);
}
