/* A thread whose debugger has ended without detaching. In both functions, `shown` has the registers with which the
 * thread stopped, and the guest has the debugger's. `is_at_trap`: it stopped behind a trap instruction. */
#pragma once

#include "../linux.h"

/* After each stop that the debugger has ended itself. */
void rescue_note(const struct thread_registers *shown, bool is_at_trap, bool steps);
/* Corrects the guest's registers, or ends the process. True: the trap was the debugger's, and raises no signal. */
bool rescue(const struct thread_registers *shown, bool is_at_trap);
/* Where the thread would go on without the debugger, whose breakpoint it may have met. */
struct thread_registers rescue_own_registers(const struct thread_registers *shown, bool is_at_trap);
