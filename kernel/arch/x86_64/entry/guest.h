/* The system-call entry's part of guest mode. Kernel lock not held. */
#pragma once

#include <kernel/sched.h>

_Noreturn void guest_enter(struct thread *t, struct trap_frame *f);
_Noreturn void guest_call(struct thread *t, struct trap_frame *f);
_Noreturn void syscall_finish(struct trap_frame *f); /* trap_entry.S */
/* As thread_registers_set, for the current thread's system call. False: an address is invalid, and nothing changed. */
bool thread_registers_load(struct thread *t, const struct thread_registers *r);

/* For the current thread. Loading is due if it returns to its guest and has watchpoints, and unloading if this
 * processor has_watchpoints. */
void watchpoints_load(struct thread *t);
void watchpoints_unload(struct thread *t);
