/* A function that a debugger runs in a thread, as for gdb's `print f(x)`. It returns to an address at which it faults,
 * and the debugger then puts the registers back. If the debugger has ended by then, this does so in its place.
 *
 * `before` has the thread's own registers, and `call` the system call that it was in, or -1. */
#pragma once

#include "../linux.h"

/* After each stop, when the guest has the debugger's general registers and still its own vector registers. */
void inferior_call_note(const struct thread_registers *before, long call);
bool inferior_call_is_pending(void);
void inferior_call_forget(void);
/* If `now` is where that function has returned to, it restores the guest's registers and gives the system call. */
bool inferior_call_finish(const struct thread_registers *now, long *call_out);
