/* A movable task's clock, and taking its threads out of their waits without their noticing. */
#include <abi/syscall.h>
#include <kernel/capture.h>

#define SYSCALL_BYTES 2u

/* DEADLINE_POLL and DEADLINE_NEVER stay what they are, and no other deadline becomes one of them. */
static uint64_t shift(uint64_t ns, int64_t by)
{
    uint64_t sum;
    if (ns == DEADLINE_POLL || ns == DEADLINE_NEVER)
        return ns;
    if (__builtin_add_overflow(ns, by, &sum) || sum == DEADLINE_POLL || sum == DEADLINE_NEVER)
        return by < 0 ? 1 : DEADLINE_NEVER - 1;
    return sum;
}

uint64_t clock_to_node(const struct budget *b, uint64_t deadline_ns)
{
    return b ? shift(deadline_ns, -b->mark.clock_offset_ns) : deadline_ns;
}

uint64_t clock_from_node(const struct budget *b, uint64_t deadline_ns)
{
    return b ? shift(deadline_ns, b->mark.clock_offset_ns) : deadline_ns;
}

enum thread_position thread_position(const struct thread *t)
{
    const struct trap_frame *f = t->arch.frame;
    if (t->state != THREAD_WAITING || (t->pending & THREAD_DYING) || t->call.fault)
        return t->state == THREAD_NEW ? THREAD_IS_NEW : THREAD_IS_BUSY;
    if (t->wait == WAIT_FROZEN)
        return THREAD_IS_PARKED;
    if (t->wait == WAIT_CALL)
        return THREAD_IS_CALLING;
    bool repeatable = f->rax == SYS_wait || f->rax == SYS_futex || (f->rax == SYS_control && t->signals.awaited);
    return repeatable && arch_is_in_syscall(&t->arch) ? THREAD_IS_WAITING : THREAD_IS_BUSY;
}

static void begin_rewind(struct thread *t)
{
    t->entry_rax = t->arch.frame->rax;
    t->pending |= THREAD_REWOUND;
    if (t->state == THREAD_WAITING)
        sched_cancel(t, E_INTERRUPTED);
    else
        sched_poke(t);
}

void thread_rewind_call(struct thread *t)
{
    t->entry_rdx = t->arch.frame->rdx;
    begin_rewind(t);
}

/* A call is taken back only while its server has gone back to receiving. The caller knows whether that is enough. */
bool thread_rewind(struct thread *t)
{
    const enum thread_position position = thread_position(t);
    const bool calls = position == THREAD_IS_CALLING && !t->call.endpoint->handler;
    if (!(t->pending & THREAD_FROZEN) || !(calls ? call_try_interrupt(&t->call) : position == THREAD_IS_WAITING))
        return false;
    if (calls)
        thread_rewind_call(t);
    else
        begin_rewind(t);
    return true;
}

void thread_finish_rewind(struct thread *t)
{
    t->pending &= ~(uint32_t)THREAD_REWOUND;
    t->arch.frame->rax = t->entry_rax;
    t->arch.frame->rdx = t->entry_rdx;
    t->arch.frame->rip -= SYSCALL_BYTES;
}
