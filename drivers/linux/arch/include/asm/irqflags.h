/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Interrupts are polled; kernel/irq.c has the rules. */
#pragma once

extern unsigned long shoal_irqs_off;
extern int shoal_irqs_due, shoal_polls_left;

void shoal_collect_interrupts(void);
void shoal_take_interrupts(void);

static inline void shoal_poll(void)
{
    asm volatile("" ::: "memory");
    if (__builtin_expect(--shoal_polls_left < 0, 0))
        shoal_collect_interrupts();
}

static inline unsigned long arch_local_save_flags(void)
{
    return shoal_irqs_off;
}

static inline void arch_local_irq_disable(void)
{
    shoal_irqs_off = 1;
}

static inline unsigned long arch_local_irq_save(void)
{
    const unsigned long flags = shoal_irqs_off;
    arch_local_irq_disable();
    return flags;
}

static inline void arch_local_irq_restore(unsigned long flags)
{
    shoal_irqs_off = flags;
    if (__builtin_expect(shoal_irqs_due, 0))
        shoal_take_interrupts();
}

void arch_local_irq_enable(void);

static inline int arch_irqs_disabled_flags(unsigned long flags)
{
    return flags != 0;
}

static inline int arch_irqs_disabled(void)
{
    return shoal_irqs_off != 0;
}
