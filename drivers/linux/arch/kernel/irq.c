/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Interrupts. The process has one thread and no signals, so Linux polls for them.
 *
 * - An interrupt is *collected* when the process wakes, when Linux idles or sleeps in a delay, and at every POLLS-th
 *   poll. Each kind of waiting loop polls: register reads, cpu_relax(), cond_resched() and enabling interrupts do.
 * - A collected interrupt is *taken* at once if interrupts are enabled, and otherwise when they next are.
 * - A vector that Linux has masked stays pending.
 * - A message is acknowledged before its handler runs, so that the next one needs no masking. A pin is acknowledged
 *   afterwards, when the handler has lowered it. */
#include <linux/cpu.h>
#include <linux/irq.h>
#include <linux/msi.h>
#include <shoal/internal.h>

enum { POLLS = 1000 };

unsigned long shoal_irqs_off = 1;
int shoal_irqs_due, shoal_polls_left = POLLS;

static enum host_irq_kind kind;
static unsigned long routed, unmasked, pending; /* sets of vectors */
static bool timer_is_due;

static void handle_vector(unsigned int vector)
{
    __clear_bit(vector, &pending);
    if (kind == HOST_IRQ_PIN) {
        generic_handle_irq(SHOAL_PIN_IRQ);
        host_irq_acknowledge(vector);
    } else {
        host_irq_acknowledge(vector);
        generic_handle_irq(vector + 1);
    }
}

void shoal_take_interrupts(void)
{
    static struct pt_regs registers;
    while (shoal_irqs_due && !shoal_irqs_off) {
        shoal_irqs_due = false;
        shoal_irqs_off = 1;
        struct pt_regs *outer = set_irq_regs(&registers);
        irq_enter();
        if (xchg(&timer_is_due, false))
            shoal_timer_interrupt();
        while (pending & unmasked)
            handle_vector(__ffs(pending & unmasked));
        irq_exit();
        set_irq_regs(outer);
        shoal_irqs_off = 0;
    }
}

void linux_enter(u32 vectors, bool check_time)
{
    shoal_polls_left = POLLS;
    pending |= vectors & routed;
    if (check_time)
        timer_is_due = host_now_ns() >= shoal_timer_ns;
    shoal_irqs_due = timer_is_due || (pending & unmasked);
    shoal_take_interrupts();
}

void shoal_wait(u64 deadline_ns)
{
    linux_enter(host_wait(deadline_ns), true);
}

void shoal_collect_interrupts(void)
{
    shoal_wait(0);
}

void arch_local_irq_enable(void)
{
    arch_local_irq_restore(0);
    shoal_poll();
}

void arch_cpu_idle(void)
{
    if (!shoal_irqs_due && !need_resched())
        shoal_wait(shoal_timer_ns);
}

static bool route(unsigned int vector, enum host_irq_kind wanted)
{
    if (vector >= HOST_VECTORS || (routed && wanted != kind) || !host_irq_open(vector, wanted))
        return false;
    kind = wanted;
    __set_bit(vector, &routed);
    return true;
}

static void unroute(unsigned int vector)
{
    host_irq_close(vector);
    __clear_bit(vector, &routed);
    __clear_bit(vector, &pending);
}

/* A reset of the chip clears its MSI registers and its MSI-X table. */
void shoal_reroute_messages(void)
{
    for (unsigned int vector = 0; vector < HOST_VECTORS && kind != HOST_IRQ_PIN; vector++)
        if (test_bit(vector, &routed) && !route(vector, kind))
            host_panic("an interrupt could not be routed again");
}

static unsigned int vector_of(unsigned int irq)
{
    return irq == SHOAL_PIN_IRQ ? 0 : irq - 1;
}

int arch_setup_msi_irq(struct pci_dev *function, struct msi_desc *descriptor)
{
    if (!route(descriptor->msi_index, descriptor->pci.msi_attrib.is_msix ? HOST_IRQ_MSIX : HOST_IRQ_MSI))
        return -ENOSPC;
    return irq_set_msi_desc(descriptor->msi_index + 1, descriptor);
}

void arch_teardown_msi_irq(unsigned int irq)
{
    unroute(vector_of(irq));
    irq_get_msi_desc(irq)->irq = 0;
    irq_set_msi_desc(irq, NULL);
}

static int request_pin(struct irq_data *data)
{
    return data->irq != SHOAL_PIN_IRQ || route(0, HOST_IRQ_PIN) ? 0 : -EBUSY;
}

static void release_pin(struct irq_data *data)
{
    if (data->irq == SHOAL_PIN_IRQ)
        unroute(0);
}

static void mask(struct irq_data *data)
{
    __clear_bit(vector_of(data->irq), &unmasked);
}

static void unmask(struct irq_data *data)
{
    __set_bit(vector_of(data->irq), &unmasked);
    shoal_irqs_due |= (pending & unmasked) != 0;
}

/* Linux must not track these interrupts. Shoal polls a pin that has no route, and Linux would disable it as spurious.
 */
void __init init_IRQ(void)
{
    static struct irq_chip chip = {.name = "shoal",
                                   .irq_disable = mask,
                                   .irq_enable = unmask,
                                   .irq_request_resources = request_pin,
                                   .irq_release_resources = release_pin,
                                   .flags = IRQCHIP_ONESHOT_SAFE};
    for (unsigned int irq = 1; irq <= SHOAL_PIN_IRQ; irq++)
        irq_set_chip_and_handler(irq, &chip, handle_untracked_irq);
}
