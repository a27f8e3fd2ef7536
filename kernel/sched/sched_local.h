/* Steps that the scheduler shares with the hand-over of unlocked sections. */
#pragma once

#include <kernel/lock.h>
#include <kernel/sched.h>
#include <kernel/topology.h>

/* See mail.c. */
extern struct mailbox {
    alignas(64) struct leaf_lock lock;
    bool has_mail;
    struct list threads; /* struct thread.run_node; valid while it has mail */
} mailboxes[CPUS_MAX];
void mail_send(uint32_t cpu, struct thread *t);

/* Brings the current thread's processor time up to date. */
always_inline void account_to(struct cpu *c, struct thread *current)
{
    const uint64_t now = arch_ticks();
    current->cpu_ticks += opaque(now - c->switched_ticks);
    c->switched_ticks = now;
}

always_inline bool may_run_on(const struct thread *t, uint32_t cpu)
{
    return likely(!t->pinned) || cpu_mask_has(&t->affinity, cpu);
}

always_inline bool is_idle(const struct cpu *c)
{
    return peek(c->current) == c->idle;
}

always_inline uint32_t node_of(uint32_t cpu)
{
    return topology.numa_node_of[cpu];
}

always_inline bool is_away(const struct thread *t, uint32_t cpu)
{
    return unlikely(t->has_home) && t->home != node_of(cpu);
}

/* A server goes where its caller is, but a message does not draw a program away from its memory. */
always_inline bool may_follow_to(const struct thread *t, uint32_t cpu)
{
    if (likely(!t->is_choosy))
        return true;
    __atomic_signal_fence(__ATOMIC_SEQ_CST); /* reading the flags again spares the fast path an instruction */
    return may_run_on(t, cpu) && (t->cpu == cpu || t->priority != PRIORITY_NORMAL || !is_away(t, cpu));
}

/* Nobody has an older claim to this CPU than `next`. */
always_inline bool is_next(const struct cpu *c, const struct thread *next)
{
    return likely(may_follow_to(next, c->index)) && likely(c->ready >> next->priority == 0);
}
