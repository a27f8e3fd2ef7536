/* exit, yield, clock. */
#include <abi/guest.h>
#include <abi/hardware_clock.h>
#include <kernel/capture.h>
#include <kernel/lock.h>
#include <kernel/memory.h>
#include <kernel/process.h>
#include <kernel/realtime.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>

err_t sys_exit(struct trap_frame *f)
{
    struct thread *t = thread_current();
    if (f->rdi > 1)
        return E_INVALID;
    if (f->rdi == 1)
        process_kill(t->process, EXIT_EXITED, (uint32_t)f->rsi);
    t->pending |= THREAD_DYING; /* it ends on the way out */
    cpu_this()->reschedule = true;
    return E_OK;
}

err_t sys_yield(struct trap_frame *f)
{
    sched_yield();
    return E_OK;
}

/* Inlined, it would give every system call a canary. */
__attribute__((noinline)) static err_t copy_course(uint64_t to)
{
    struct clock_course course;
    time_course(&course);
    if (mark_is_movable(&thread_current()->process->object.budget->mark)) /* a copy would be wrong on the next node */
        course.span_ticks = 0;
    err_t err = copy_to_user(to, &course, sizeof course);
    while (err == E_BAD_POINTER && (kernel_is_shared() || pager_await())) {
        kernel_upgrade(); /* to bring the page in */
        err = copy_to_user(to, &course, sizeof course);
    }
    return err;
}

err_t sys_clock(struct trap_frame *f)
{
    uint64_t clock = f->rdi;
    f->rdx = 0;
    if (clock == CLOCK_ID_MONOTONIC_NS)
        f->rdx = time_now_ns() + (uint64_t)thread_current()->process->object.budget->mark.clock_offset_ns;
    else if (clock == CLOCK_ID_REALTIME_NS)
        f->rdx = time_realtime_ns();
    else if (clock == CLOCK_ID_THREAD_NS)
        f->rdx = thread_current()->earlier_cpu_ns + sched_thread_ns(thread_current());
    else if (clock == CLOCK_ID_HARDWARE_S)
        f->rdx = arch_rtc_count();
    else
        return clock == CLOCK_ID_COURSE ? copy_course(f->rsi) : E_INVALID;
    return E_OK;
}
