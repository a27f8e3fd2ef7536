/* What every driver has: its Device, one Notification for all that happens, and a service it publishes.
 *
 * A driver is a struct of callbacks; the loop is here (driver_run) and in the kind's own file: driver/serial.h,
 * driver/block.h, driver/netdev.h. drivers/example is one to copy. All callbacks run in the one thread of the driver.
 */
#pragma once

#include <abi/info.h>
#include <abi/log_severity.h>
#include <os/memory.h>
#include <os/serve.h>

#define DRIVER_IRQS_MAX 8u

/* Bits of the driver's Notification: the low 32 belong to clients of rings, interrupt n signals this one. */
#define DRIVER_IRQ_BIT(n) (1ull << (32 + (n)))
#define DRIVER_IRQ_BITS   (0xffull << 32)
#define DRIVER_TIMER_BIT  (1ull << 48)

struct driver {
    const char *name; /* of its instance: under this it is published */
    handle_t device;
    struct device_info info;
    handle_t notification;
    handle_t endpoint;
    handle_t irqs[DRIVER_IRQS_MAX];
    uint32_t irq_count;
    uint64_t memory_limit;                /* of its Budget, in bytes */
    const struct service *second_service; /* optional; served on the same endpoint */
    bool dma_below_4g;                    /* set by the driver of a device with 32-bit addresses */
    /* Optional. Called first on an interrupt, so that a level-triggered pin is low before it is unmasked. Returns
     * further bits for the driver's callback. */
    uint64_t (*acknowledge)(void);
    /* Optional. Called after each message or notification. It must make no call, since an answer may be pending. */
    void (*before_wait)(void);
    /* Optional. Serves driver_dma from memory that the driver manages. */
    err_t (*allocate_dma)(uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out);
};

/* Written by the driver: its name, and how it starts its device and serves it. The library calls it once it has the
 * Device the supervisor gave, a Notification and an Endpoint. Returns only an error, which is logged; the process then
 * ends. */
extern const char driver_name[];
err_t driver_main(struct driver *driver);

/* Interrupt n of the Device (an MSI-X vector, or 0 for its line) arrives as DRIVER_IRQ_BIT(n). */
err_t driver_irq(struct driver *driver, uint32_t n);

/* Lets those of `bits` that are interrupts come again. Before their causes are looked at: an edge that comes meanwhile
 * is then not lost. */
void driver_irq_again(struct driver *driver, uint64_t bits);

/* After driver_irq: true for MSI-X, false for MSI or a pin. */
bool driver_uses_msix(const struct driver *driver);

/* Reads PCI configuration space. */
uint32_t driver_config(const struct driver *driver, uint32_t offset, uint32_t width);

/* Allows DMA. Reset the device first: it may still hold the addresses that an earlier driver gave it. */
err_t driver_enable(struct driver *driver);

/* Signals DRIVER_TIMER_BIT once after that time; replaces an earlier timer. */
void driver_timer(struct driver *driver, uint32_t ms);

/* Blocks the whole driver. For initialisation and error recovery only. */
void driver_sleep_us(uint32_t us);

/* Both end the process. After driver_restart the supervisor starts a new one, which resets the device. */
_Noreturn void driver_restart(const struct driver *driver, const char *reason);
_Noreturn void driver_unused(enum log_severity severity, const char *reason);

/* Maps a memory BAR and turns memory decoding on. */
err_t driver_bar(struct driver *driver, uint32_t bar, struct os_memory *memory_out);
/* The same with write-combining, for a prefetchable BAR. */
err_t driver_bar_combining(struct driver *driver, uint32_t bar, struct os_memory *memory_out);

/* Contiguous, zeroed memory that the device may reach, and its bus address. Whole pages. */
err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out);

/* A handle that calls this driver with a badge. */
err_t driver_mint(struct driver *driver, uint64_t badge, handle_t *handle_out);

/* Publishes the service and serves it for ever; `notified` gets the Notification's bits. Returns only an error. */
err_t driver_run(struct driver *driver, const struct service *service, void (*notified)(void *context, uint64_t bits),
                 void (*closed)(void *context, uint64_t badge), void *context);

/* For a driver that has no clients: calls `notified` once, then after each interrupt or timer. Returns only an error.
 */
err_t driver_run_without_service(struct driver *driver, void (*notified)(uint64_t bits));
