/* The way in: from number to function. */
#include <abi/core.h>
#include <abi/syscall.h>
#include <kernel/fault_report.h>
#include <kernel/memory.h>
#include <kernel/process.h>
#include <kernel/sched.h>
#include <kernel/syscall.h>
#include <kernel/system.h>

static err_t (*const plain_calls[SYS_COUNT + 1])(struct trap_frame *f) = {
    [SYS_handle_dup] = sys_handle_dup,   [SYS_handle_close] = sys_handle_close,
    [SYS_handle_mint] = sys_handle_mint, [SYS_handle_revoke] = sys_handle_revoke,
    [SYS_handle_info] = sys_handle_info, [SYS_create] = sys_create,
    [SYS_control] = sys_control,         [SYS_vm_map] = sys_vm_map,
    [SYS_vm_unmap] = sys_vm_unmap,       [SYS_vm_protect] = sys_vm_protect,
    [SYS_memory_rw] = sys_memory_rw,     [SYS_exit] = sys_exit,
};

/* Who asks for pages in advance wants to hear that there are none. */
static bool asks_for_pages(uint32_t number, const struct trap_frame *f)
{
    return number == SYS_control && f->rsi == OP_PROCESS_PAGES;
}

static __attribute__((noinline)) void plain_call(struct trap_frame *f)
{
    static const uint32_t count = SYS_COUNT;
    uint32_t number = (uint32_t)f->rax;
    if (f->rax >> 32 || !arch_index_below(&number, &count) || !plain_calls[number]) {
        f->rax = E_BAD_SYSCALL;
        return;
    }
    const uint64_t rdx = f->rdx; /* the one argument that a failed call has changed */
    for (;; f->rdx = rdx) {
        budget_refused = NULL;
        sched_effort = 0;
        f->rax = plain_calls[number](f);
        if (f->rax == E_BAD_POINTER && !(thread_current()->pending & THREAD_DYING) && pager_await())
            continue;
        if (f->rax != E_NO_MEMORY || asks_for_pages(number, f) || !out_of_memory_resolve_call())
            break;
    }
    memory_deferred_free();
    system_log_poll();
}

void syscall_dispatch(struct trap_frame *f)
{
    uint64_t number = f->rax;
    if (number == SYS_call) /* these two by themselves, since they are most */
        sys_call(f);
    else if (number == SYS_reply_recv)
        sys_reply_recv(f);
    else if (number == SYS_signal) /* these two take no pointer and no memory, so they are never repeated */
        f->rax = sys_signal(f);
    else if (number == SYS_wait)
        f->rax = sys_wait(f);
    else if (number == SYS_recv)
        sys_recv(f);
    else if (number == SYS_reply)
        sys_reply(f);
    else
        plain_call(f);
}

/* ---- faults of user code ---- */

void trap_user_fault(struct trap_frame *f, enum fault_kind kind, uint64_t address, uint64_t error)
{
    struct thread *t = thread_current();
    const uint64_t words[5] = {t->object.serial, kind, address, f->rip, error};
    bool resume = false;
    if (error & FAULT_NO_MEMORY ? out_of_memory_resolve() : signal_fault(kind, address))
        return;
    if (!(error & FAULT_NO_MEMORY))
        ipc_fault(t, words, &resume);
    if (resume || t->process->ending || signal_is_crash(t->process->signals.stop_signal))
        return;
    t->process->fault_address = address;
    t->process->fault_ip = f->rip;
    if (!(error & FAULT_NO_MEMORY))
        fault_report(f, kind, address);
    signal_end(t, error & FAULT_NO_MEMORY ? EXIT_MEMORY : EXIT_FAULT, kind);
}
