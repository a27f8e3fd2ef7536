/* The switch at the end of an unlocked section. This file must have no INIT_HOOK: the linker does not inline functions
 * that contain assembly from a file that has one. */
#include <kernel/process.h>

#include "sched_local.h"

inlined_at_link bool sched_can_hand_over(const struct cpu *c, const struct thread *next)
{
    return likely(next->rest == REST_UNTIMED) && is_next(c, next) && likely(!next->pending) &&
           likely(arch_is_in_syscall(&next->arch));
}

inlined_at_link void sched_hand_over(struct cpu *c, struct thread *t, enum thread_wait wait, struct thread *next)
{
    account_to(c, t);
    t->state = THREAD_WAITING;
    t->wait = (uint8_t)wait;
    t->rest = REST_UNTIMED;
    t->started = true; /* unchanged, but makes the four bytes one store */
    next->state = THREAD_RUNNING;
    next->wait = WAIT_NOTHING;
    next->rest = REST_NO;
    next->started = true;
    next->cpu = c->index;
    publish(c->current, next);
    c->slice_end_ticks = 0;
    arch_unlocked_deliver(c, &t->arch, &next->arch, &next->process->aspace);
}
