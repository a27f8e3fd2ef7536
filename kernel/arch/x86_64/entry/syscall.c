/* System calls: the registers that lead to syscall_entry, and what wraps every call. */
#include <abi/syscall.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>

#include "../cpu.h"
#include "../cpu/lock.h"
#include "guest.h"

extern char syscall_entry[], syscall_entry_isolated[];
/* Called by trap_entry.S, one after the other. A thread that rests goes on between the two. */
void syscall_enter(struct trap_frame *frame);
void syscall_leave(void);
void syscall_yield(struct trap_frame *frame); /* returns if there is nobody to yield to */

void syscall_init(void)
{
    msr_write(MSR_EFER, msr_read(MSR_EFER) | EFER_SCE);
    msr_write(MSR_STAR, (uint64_t)SELECTOR_USER_BASE << 48 | (uint64_t)SELECTOR_KERNEL_CODE << 32);
    msr_write(MSR_LSTAR, (uint64_t)syscall_entry);
    msr_write(MSR_SFMASK, RFLAGS_IF | RFLAGS_DF | RFLAGS_TF | RFLAGS_AC | RFLAGS_NT);
    /* Whatever the firmware left: `sysenter` faults, and no process sets its GS base, which trap_paranoid relies on. */
    msr_write(MSR_SYSENTER_CS, 0);
    cr4_write(cr4_read() & ~CR4_FSGSBASE);
}

void syscall_use_isolation(void)
{
    msr_write(MSR_LSTAR, (uint64_t)syscall_entry_isolated);
}

static bool is_shared_call(const struct trap_frame *frame)
{
    if (frame->rax == SYS_memory_rw)
        return frame->r8 == IPC_READ_STANDING || frame->r8 == IPC_READ_TIMED;
    return frame->rax == SYS_futex || frame->rax == SYS_yield || frame->rax == SYS_clock;
}

static err_t shared_call(struct trap_frame *frame)
{
    if (frame->rax == SYS_memory_rw)
        return sys_read_standing(frame);
    if (frame->rax == SYS_clock)
        return sys_clock(frame);
    return frame->rax == SYS_futex ? sys_futex(frame) : sys_yield(frame);
}

void syscall_enter(struct trap_frame *frame)
{
    struct cpu *cpu = cpu_this();
    if (cpu->current->in_guest)
        guest_call(cpu->current, frame);
    if (frame->rax == SYS_enter)
        guest_enter(cpu->current, frame);
    if (frame->rax >= SYS_memory_rw && is_shared_call(frame)) {
        kernel_share();
        frame->rax = shared_call(frame);
        return;
    }
    lock_take(cpu);
    syscall_dispatch(frame);
}

void syscall_yield(struct trap_frame *frame)
{
    struct cpu *cpu = cpu_this();
    if (sched_has_rival(cpu) || cpu->current->in_guest)
        arch_unlocked_abandon();
    frame->rax = E_OK;
    cpu->counters[COUNTER_SYSRETS]++;
}

void syscall_leave(void)
{
    struct cpu *cpu = cpu_this();
    if (unlikely(cpu->reschedule)) {
        sched_check();
        cpu = cpu_this(); /* perhaps another than before */
    }
    cpu->counters[COUNTER_SYSRETS]++;
    lock_leave(cpu);
}
