/* Threads: their kernel stacks, how they begin, and the switch. */
#include <base/mem.h>
#include <kernel/debug.h>
#include <kernel/fast.h>
#include <kernel/lock.h>
#include <kernel/mm.h>
#include <kernel/trace.h>

#include "../cpu.h"
#include "../layout.h"
#include "../memory/paging.h"
#include "../memory/pcid.h"
#include "fpu.h"
#include "machine.h"
#include "protection.h"

/* What switch_stacks() pops. */
struct switch_frame {
    uint64_t r15, r14, r13, r12, rbx, rbp, ip;
};

extern char thread_enter_user[], thread_enter_kernel[];
void switch_stacks(uint64_t *save_sp, uint64_t load_sp);
_Noreturn void load_stack(uint64_t load_sp);
_Noreturn void syscall_deliver(struct trap_frame *to, const struct trap_frame *from);
void thread_begin_user(void);
_Noreturn void thread_begin_kernel(void (*entry)(void *), void *arg);

err_t arch_thread_init(struct arch_thread *t, void (*kernel_entry)(void *), void *kernel_arg)
{
    memset(t, 0, sizeof *t);
    t->fpu_cpu = CPUS_MAX;
    t->stack_base = stack_alloc();
    if (!t->stack_base)
        return E_NO_MEMORY;
    uint64_t top = t->stack_base + KERNEL_STACK_BYTES;
    if (!kernel_entry) {
        t->frame = (struct trap_frame *)(top - sizeof(struct trap_frame));
        memset(t->frame, 0, sizeof *t->frame);
        t->entry_sp = top;
        top = (uint64_t)t->frame;
        t->resting_sp = top - sizeof(struct switch_frame);
    }
    struct switch_frame *s =
        (struct switch_frame *)(top - (kernel_entry ? 8 : 0)) - 1; /* calls keep 16-byte alignment */
    *s = (struct switch_frame){.ip = (uint64_t)(kernel_entry ? thread_enter_kernel : thread_enter_user),
                               .rbx = (uint64_t)kernel_entry,
                               .r12 = (uint64_t)kernel_arg};
    t->kernel_sp = (uint64_t)s;
    return E_OK;
}

void arch_thread_set_user(struct arch_thread *t, uint64_t ip, uint64_t sp, uint64_t arg)
{
    struct trap_frame *f = t->frame;
    memset(f, 0, sizeof *f);
    f->rip = ip < USER_END ? ip : USER_END; /* never non-canonical: there it faults in user mode, not in iret */
    f->rsp = sp;
    f->rdi = arg;
    f->cs = SELECTOR_USER_CODE;
    f->ss = SELECTOR_USER_DATA;
    f->rflags = RFLAGS_FIXED | RFLAGS_IF;
}

always_inline void load_fs_base(struct machine_cpu *m, uint64_t address)
{
    m->fs_base = address;
    m->cpu.counters[COUNTER_MSR_WRITES]++;
    msr_write(MSR_FS_BASE, address);
}

void arch_thread_set_fs_base(struct arch_thread *t, uint64_t address)
{
    t->fs_base = address < USER_END ? address : 0;
    if (machine_this()->running == t)
        load_fs_base(machine_this(), t->fs_base);
}

void arch_thread_free(struct arch_thread *t)
{
    if (t->stack_base)
        stack_free(t->stack_base);
    fpu_forget(t);
    t->stack_base = 0;
}

always_inline void load_aspace(struct machine_cpu *m, struct arch_aspace *as)
{
    if (!as || m->cpu.aspace == as)
        return;
    m->cpu.counters[COUNTER_CR3_WRITES]++;
    tlb_load(m, as);
}

always_inline void load_user_thread(struct machine_cpu *m, struct arch_thread *from, struct arch_thread *to)
{
    m->tss.rsp[0] = m->cpu.kernel_entry_sp = to->entry_sp;
    /* User mode can make the base 0 behind our back, by loading FS, but nothing else: every selector's base is 0. So
     * only from 0 to 0 is there nothing to do. */
    if (likely(!(m->fs_base | to->fs_base | fpu_in_use(m, to) | m->guards_branches)))
        return;                        /* one branch for all keeps the fast path of messages short */
    __asm__ volatile("" ::: "memory"); /* so does reading them again, instead of keeping each in a register */
    if (m->guards_branches)
        protection_switch(m);
    if (m->fs_base | to->fs_base)
        load_fs_base(m, to->fs_base);
    if (fpu_in_use(m, to))
        fpu_switch(m, from, to);
}

always_inline void change_running(struct machine_cpu *m, struct arch_thread *to, struct arch_aspace *as)
{
    load_aspace(m, as);
    m->running = to;
}

/* All of a switch but the stack. */
always_inline void switch_but_stack(struct machine_cpu *m, struct arch_thread *from, struct arch_thread *to,
                                    struct arch_aspace *as)
{
    assert(m->cpu.lock_depth != LOCK_NONE && !m->cpu.has_leaf_lock);
    m->cpu.counters[COUNTER_CONTEXT_SWITCHES]++;
    if (as)
        arch_aspace_mark(as, m->cpu.index);
    change_running(m, to, as);
    if (to->frame)
        load_user_thread(m, from, to);
    else if (m->fpu_owner == from)
        fpu_switch(m, from, to);
}

void arch_switch(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as)
{
    switch_but_stack(machine_this(), from, to, as);
    switch_stacks(&from->kernel_sp, to->kernel_sp);
}

/* Below a frame that a system call made lies the return address of syscall_entry's call, where nothing but rsp is
 * expected: so the stack needs no saving. It looks as if the registers that switch_stacks() pops had been pushed. */
void arch_rest(struct arch_thread *from, struct arch_thread *to, struct arch_aspace *as)
{
    assert(from->frame->vector == VECTOR_SYSCALL);
    switch_but_stack(machine_this(), from, to, as);
    from->kernel_sp = from->resting_sp;
    load_stack(to->kernel_sp);
}

inlined_at_link void arch_unlocked_deliver(struct cpu *cpu, struct arch_thread *from, struct arch_thread *to,
                                           struct arch_aspace *as)
{
    struct machine_cpu *m = (struct machine_cpu *)cpu;
    from->kernel_sp = from->resting_sp;
    change_running(m, to, as);
    load_user_thread(m, from, to);
    syscall_deliver(to->frame, from->frame);
}

inlined_at_link bool arch_is_in_syscall(const struct arch_thread *t)
{
    return t->frame->vector == VECTOR_SYSCALL;
}

void thread_begin_user(void)
{
    sched_check();
    cpu_this()->counters[COUNTER_IRETS]++;
    kernel_unlock();
}

void thread_begin_kernel(void (*entry)(void *), void *arg)
{
    kernel_unlock();
    __asm__ volatile("sti" ::: "memory");
    entry(arg);
    panic("a kernel thread's function returned");
}
