/* The control thread: DPDK's alarms and interrupt handlers.
 *
 * Calls run one at a time, without the lock. Removing a call that runs waits for its end, except in the control thread
 * itself. Interrupts behave as under Linux's VFIO: MSI-X needs no acknowledgement, and any other interrupt stays masked
 * until rte_intr_ack. */
#include "adapter.h"

#include <bus_pci_driver.h>
#include <errno.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <rte_alarm.h>
#include <rte_interrupts.h>
#include <stdlib.h>

#define ANY_ARGUMENT  ((void *)-1)
#define BIT_INTERRUPT 1ull
#define BIT_CHANGE    2ull

enum { STACK_BYTES = 256 * 1024, PRIORITY = 22 /* as in common.svc.in */ };

struct call {
    struct call *next;
    void (*function)(void *);
    void *argument;
    uint64_t due; /* a handler is due from an interrupt until it runs */
    bool is_alarm;
};

static struct {
    struct os_mutex lock;
    struct os_cond call_ended;
    struct call *calls, running;
    struct os_thread *thread;
    handle_t notification, irq;
    bool msix, enabled, pending;
} control;

static int add(struct call wanted)
{
    struct call *call = malloc(sizeof *call);
    if (!call)
        return -ENOMEM;
    os_mutex_lock(&control.lock);
    *call = wanted;
    call->next = control.calls;
    control.calls = call;
    os_mutex_unlock(&control.lock);
    os_signal(control.notification, BIT_CHANGE);
    return 0;
}

static bool matches(const struct call *call, const struct call *pattern)
{
    return call->function == pattern->function && call->is_alarm == pattern->is_alarm &&
           (pattern->argument == ANY_ARGUMENT || call->argument == pattern->argument);
}

/* Blocks. Returns how many calls it removed. */
static int remove_all(struct call pattern)
{
    int count = 0;
    os_mutex_lock(&control.lock);
    while (os_self() != control.thread && matches(&control.running, &pattern))
        os_cond_wait(&control.call_ended, &control.lock, DEADLINE_NEVER);
    for (struct call **link = &control.calls, *call; (call = *link) != NULL;) {
        if (matches(call, &pattern)) {
            *link = call->next;
            free(call);
            count++;
        } else {
            link = &call->next;
        }
    }
    os_mutex_unlock(&control.lock);
    return count;
}

static struct call **earliest(void)
{
    struct call **best = &control.calls;
    for (struct call **link = best; *link; link = &(*link)->next)
        if ((*link)->due <= (*best)->due)
            best = link;
    return best;
}

static void run(struct call **link)
{
    struct call *call = *link;
    control.running = *call;
    call->due = DEADLINE_NEVER;
    if (call->is_alarm) {
        *link = call->next;
        free(call);
    }
    os_mutex_unlock(&control.lock);
    control.running.function(control.running.argument);
    os_mutex_lock(&control.lock);
    control.running = (struct call){0};
    os_cond_broadcast(&control.call_ended);
}

/* An interrupt that comes while the driver has them disabled is kept for later. */
static void schedule_handlers(uint64_t now)
{
    if (!control.pending || !__atomic_load_n(&control.enabled, __ATOMIC_ACQUIRE))
        return;
    control.pending = false;
    if (control.msix)
        os_control(control.irq, OP_IRQ_ACK, 0, 0, 0, 0);
    for (struct call *call = control.calls; call; call = call->next)
        if (!call->is_alarm)
            call->due = RTE_MIN(call->due, now);
}

/* Runs at most one call. Returns when to look again. */
static uint64_t step(void)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    os_mutex_lock(&control.lock);
    schedule_handlers(now);
    struct call **link = earliest();
    uint64_t due = *link ? (*link)->due : DEADLINE_NEVER;
    if (*link && due <= now)
        run(link);
    os_mutex_unlock(&control.lock);
    return due;
}

static void control_thread(void *unused)
{
    for (;;) {
        uint64_t bits = 0;
        if (os_wait(control.notification, BIT_INTERRUPT | BIT_CHANGE, step(), &bits) == E_OK && (bits & BIT_INTERRUPT))
            control.pending = true;
    }
}

static err_t bind_interrupt(void)
{
    struct sys_result irq = os_control(dpdk_driver->device, OP_DEVICE_IRQ, CONTROL_VECTOR, os_budget(), 0, 0);
    if (irq.err != E_OK)
        return irq.err;
    control.irq = (handle_t)irq.value;
    control.msix = driver_uses_msix(dpdk_driver);
    return os_control(control.irq, OP_IRQ_BIND, control.notification, BIT_INTERRUPT, 0, 0).err;
}

err_t dpdk_control_start(struct rte_pci_device *device)
{
    err_t err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &control.notification);
    if (err == E_OK)
        err = bind_interrupt();
    if (err != E_OK)
        return err;
    device->intr_handle = rte_intr_instance_alloc(RTE_INTR_INSTANCE_F_PRIVATE);
    if (!device->intr_handle)
        return E_NO_MEMORY;
    rte_intr_type_set(device->intr_handle, control.msix ? RTE_INTR_HANDLE_VFIO_MSIX : RTE_INTR_HANDLE_VFIO_LEGACY);
    return os_thread_create(control_thread, NULL, STACK_BYTES, PRIORITY, &control.thread);
}

int rte_eal_alarm_set(uint64_t us, rte_eal_alarm_callback function, void *argument)
{
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS);
    if (us == 0 || us >= (DEADLINE_NEVER - now) / NS_PER_US || !function)
        return -EINVAL;
    return add(
        (struct call){.function = function, .argument = argument, .due = now + us * NS_PER_US, .is_alarm = true});
}

int rte_eal_alarm_cancel(rte_eal_alarm_callback function, void *argument)
{
    return remove_all((struct call){.function = function, .argument = argument, .is_alarm = true});
}

int rte_intr_callback_register(const struct rte_intr_handle *handle, rte_intr_callback_fn function, void *argument)
{
    return add((struct call){.function = function, .argument = argument, .due = DEADLINE_NEVER});
}

int rte_intr_callback_unregister(const struct rte_intr_handle *handle, rte_intr_callback_fn function, void *argument)
{
    int count = remove_all((struct call){.function = function, .argument = argument});
    return count > 0 ? count : -ENOENT;
}

int rte_intr_callback_unregister_sync(const struct rte_intr_handle *handle, rte_intr_callback_fn function,
                                      void *argument)
{
    return rte_intr_callback_unregister(handle, function, argument);
}

/* A driver enables interrupts after it has reset its device, which may have cleared the MSI-X table. The kernel writes
 * an entry when it creates the IRQ object. */
static void program_msix_again(void)
{
    os_mutex_lock(&control.lock);
    os_handle_close(control.irq);
    if (bind_interrupt() != E_OK)
        driver_restart(dpdk_driver, "cannot set up interrupts again");
    os_mutex_unlock(&control.lock);
}

int rte_intr_enable(const struct rte_intr_handle *handle)
{
    if (control.msix && !__atomic_load_n(&control.enabled, __ATOMIC_ACQUIRE))
        program_msix_again();
    __atomic_store_n(&control.enabled, true, __ATOMIC_RELEASE);
    os_signal(control.notification, BIT_CHANGE);
    return os_control(control.irq, OP_IRQ_ACK, 0, 0, 0, 0).err == E_OK ? 0 : -1;
}

int rte_intr_disable(const struct rte_intr_handle *handle)
{
    __atomic_store_n(&control.enabled, false, __ATOMIC_RELEASE);
    return 0;
}

int rte_intr_ack(const struct rte_intr_handle *handle)
{
    return control.msix || os_control(control.irq, OP_IRQ_ACK, 0, 0, 0, 0).err == E_OK ? 0 : -1;
}

static void announce_frames(void *unused)
{
    os_signal(dpdk_driver->notification, DRIVER_IRQ_BIT(RECEIVE_VECTOR));
}

/* With MSI-X, the receive queue's vector goes straight to the main thread. Otherwise there is one interrupt, and the
 * main thread hears of it after the driver's handler, which is older, has cleared the cause. */
int rte_intr_efd_enable(struct rte_intr_handle *handle, uint32_t queues)
{
    if (queues != 1)
        dpdk_unsupported("interrupts for more than one receive queue");
    rte_intr_efd_disable(handle);
    if (dpdk_driver->irqs[RECEIVE_VECTOR])
        os_handle_close(dpdk_driver->irqs[RECEIVE_VECTOR]);
    dpdk_driver->irqs[RECEIVE_VECTOR] = HANDLE_NONE;
    if (control.msix ? driver_irq(dpdk_driver, RECEIVE_VECTOR) != E_OK
                     : rte_intr_callback_register(handle, announce_frames, NULL) != 0)
        return -EIO;
    rte_intr_nb_efd_set(handle, 1);
    return rte_intr_max_intr_set(handle, (control.msix ? RECEIVE_VECTOR : CONTROL_VECTOR) + 1);
}

void rte_intr_efd_disable(struct rte_intr_handle *handle)
{
    (void)rte_intr_callback_unregister(handle, announce_frames, NULL);
    rte_intr_nb_efd_set(handle, 0);
    rte_intr_max_intr_set(handle, 0);
}

int rte_intr_dp_is_en(struct rte_intr_handle *handle)
{
    return rte_intr_nb_efd_get(handle) > 0;
}

/* The driver's handler stays, even if the receive queue shares its interrupt. */
int rte_intr_allow_others(struct rte_intr_handle *handle)
{
    return 1;
}

int rte_intr_cap_multiple(struct rte_intr_handle *handle)
{
    return control.msix;
}
