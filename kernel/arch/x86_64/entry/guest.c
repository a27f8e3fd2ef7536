/* Guest mode (abi/guest.h). Entering and leaving touch only the current thread and its IPC buffer, so they need no
 * lock. A signal that another CPU sends meanwhile arrives with its interrupt, as soon as the thread is in user mode. */
#include "guest.h"

#include <abi/guest.h>
#include <abi/traced.h>
#include <kernel/process.h>

#include "../cpu.h"
#include "../cpu/machine.h"
#include "../layout.h"

static uint64_t own_ticks(const struct thread *t)
{
    return t->cpu_ticks + (arch_ticks() - cpu_this()->switched_ticks);
}

static void stop(struct thread *t, enum guest_stop reason)
{
    struct trap_frame *f = t->arch.frame;
    thread_registers_get(t, &guest_state_of(t->ipc)->registers);
    t->host_since_ticks = own_ticks(t);
    t->in_guest = false;
    f->rip = t->arch.host_ip;
    f->rsp = t->arch.host_sp;
    f->rflags = RFLAGS_FIXED | RFLAGS_IF;
    f->rax = E_OK;
    f->rdx = reason;
    arch_thread_set_fs_base(&t->arch, t->arch.host_fs_base);
}

void guest_enter(struct thread *t, struct trap_frame *f)
{
    f->rax = E_OK;
    f->rdx = GUEST_SIGNAL;
    if (signal_control_of(t->ipc)->due)
        syscall_finish(f);
    if (t->host_since_ticks) {
        const uint64_t ticks = own_ticks(t) - t->host_since_ticks;
        t->host_ticks += ticks;
        cpu_hosting[cpu_this()->index].ticks += ticks;
    }
    t->arch.host_ip = f->rip;
    t->arch.host_sp = f->rsp;
    t->arch.host_fs_base = t->arch.fs_base;
    if (thread_registers_load(t, &guest_state_of(t->ipc)->registers))
        t->in_guest = true;
    else
        f->rax = E_BAD_POINTER;
    if (unlikely(watchpoints_of(t->ipc)->control) && t->in_guest)
        watchpoints_load(t);
    syscall_finish(f);
}

void guest_call(struct thread *t, struct trap_frame *f)
{
    if (unlikely(machine_this()->has_watchpoints))
        watchpoints_unload(t);
    stop(t, GUEST_CALL);
    syscall_finish(f);
}

void guest_interrupt(struct thread *t)
{
    stop(t, GUEST_SIGNAL);
}

void guest_fault(struct thread *t, enum fault_kind kind, uint64_t address)
{
    struct guest_state *state = guest_state_of(t->ipc);
    state->fault_kind = kind;
    state->fault_address = address;
    state->fault_error = t->arch.frame->error;
    state->fault_vector = t->arch.frame->vector;
    stop(t, GUEST_FAULT);
}
