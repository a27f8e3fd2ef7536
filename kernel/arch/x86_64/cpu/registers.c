/* A thread's user registers, as signals, PROCESS_CLONE and THREAD_REGISTERS see them. */
#include <base/mem.h>
#include <kernel/sched.h>

#include "../cpu.h"
#include "../entry/guest.h"
#include "../layout.h"

#define GENERAL_BYTES offsetof(struct thread_registers, rip)
#define USER_FLAGS    0x40cd5ull /* the arithmetic flags, direction and alignment check */

static_assert(GENERAL_BYTES == offsetof(struct trap_frame, vector) &&
                  offsetof(struct thread_registers, rax) == offsetof(struct trap_frame, rax),
              "both begin with the same registers");

void thread_registers_get(const struct thread *t, struct thread_registers *out)
{
    const struct trap_frame *f = t->arch.frame;
    __builtin_memcpy_inline(out, f, GENERAL_BYTES);
    out->rip = f->rip;
    out->rflags = f->rflags;
    out->rsp = f->rsp;
    out->fs_base = t->arch.fs_base;
}

err_t thread_registers_set(struct thread *t, const struct thread_registers *r)
{
    if (r->rip >= USER_END || r->rsp > USER_END || r->fs_base >= USER_END)
        return E_BAD_POINTER;
    arch_thread_set_user(&t->arch, r->rip, r->rsp, r->rdi); /* leaves through iretq, which restores rcx and r11 */
    memcpy(t->arch.frame, r, GENERAL_BYTES);
    t->arch.frame->rflags |= r->rflags & USER_FLAGS;
    if (r->fs_base != t->arch.fs_base)
        arch_thread_set_fs_base(&t->arch, r->fs_base);
    t->has_registers = true;
    return E_OK;
}

/* Other threads can write `r` meanwhile, so each checked value is read once. */
bool thread_registers_load(struct thread *t, const struct thread_registers *r)
{
    const volatile struct thread_registers *once = r;
    const uint64_t rip = once->rip, rsp = once->rsp, fs_base = once->fs_base;
    struct trap_frame *f = t->arch.frame;
    if (rip >= USER_END || rsp > USER_END || fs_base >= USER_END)
        return false;
    __builtin_memcpy_inline(f, r, GENERAL_BYTES);
    f->rip = rip;
    f->rsp = rsp;
    f->rflags = RFLAGS_FIXED | RFLAGS_IF | (r->rflags & (USER_FLAGS | RFLAGS_TF | RFLAGS_RF));
    if (f->rcx != rip || f->r11 != f->rflags || (f->r11 & RFLAGS_TF)) /* sysret overwrites both, and traps at once */
        f->vector = 0;
    arch_thread_set_fs_base(&t->arch, fs_base);
    return true;
}
