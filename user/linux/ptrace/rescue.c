/* A thread whose debugger has ended without detaching. The process server has removed the breakpoints by then, and this
 * file puts the registers where they would be without a debugger.
 *
 * - A thread that has met a breakpoint is one byte into the instruction, and goes back.
 * - To pass a breakpoint that stays in place, gdb copies the instruction to the program's entry point, which never runs
 *   again. It steps the thread there, perhaps with an address in a spare register, and then corrects the registers.
 *   Such a thread is *displaced*. If the copy has run to its end, the thread continues behind the original. Otherwise
 *   the copy was a jump, a call or a return, which can be repeated, so the thread goes back to the original.
 * - In both cases the debugger may have made only some of its changes to the registers, so all of them are dropped. A
 *   debugger that has changed the stack pointer has gone on to something else, and its registers stay.
 * - A thread that is displaced from an unknown place would compute a wrong result, so it ends with SIGTRAP. */
#include "rescue.h"

#include "../signals/frames.h"

enum { TRAP_INSTRUCTION = 0xcc, LONG_TRAP_INSTRUCTION = 0x03cd, INSTRUCTION_BYTES_MAX = 15, COPIES_BYTES = 40 };

static __thread struct {
    bool is_displaced, knows_origin;
    struct thread_registers origin, copy; /* before the instruction, at its two places */
} self;

static bool is_at_copy(const struct thread_registers *r)
{
    return r->rip - layout.entry < COPIES_BYTES;
}

static bool has_trap(uint64_t address)
{
    return can_read((const void *)address, 1) && *(const uint8_t *)address == TRAP_INSTRUCTION;
}

static bool is_behind_trap(uint64_t address)
{
    uint16_t code = 0;
    if (can_read((const void *)(address - sizeof code), sizeof code))
        __builtin_memcpy(&code, (const void *)(address - sizeof code), sizeof code);
    return has_trap(address - 1) || code == LONG_TRAP_INSTRUCTION;
}

static bool is_within_copy(uint64_t address)
{
    return address - self.copy.rip <= INSTRUCTION_BYTES_MAX;
}

/* A call can have a target that near too, but it has pushed an address in the copy. */
static bool has_run_straight(const struct thread_registers *r)
{
    const uint64_t *top = (const uint64_t *)r->rsp;
    const bool has_called = r->rsp + sizeof *top == self.copy.rsp && can_read(top, sizeof *top) && is_within_copy(*top);
    return is_within_copy(r->rip) && !has_called;
}

#define RESTORE_SPARE(name) r.name = r.name == self.copy.name ? self.origin.name : r.name;

static struct thread_registers without_debugger(const struct thread_registers *shown, bool is_at_breakpoint)
{
    struct thread_registers r = *shown;
    if (!self.is_displaced) {
        if (is_at_breakpoint)
            r.rip--;
        return r;
    }
    if (!has_run_straight(shown))
        return self.origin;
    FOR_EACH_REGISTER(RESTORE_SPARE)
    r.rip = self.origin.rip + (shown->rip - self.copy.rip);
    return r;
}

struct thread_registers rescue_own_registers(const struct thread_registers *shown, bool is_at_trap)
{
    return without_debugger(shown, is_at_trap);
}

void rescue_note(const struct thread_registers *shown, bool is_at_trap, bool steps)
{
    const struct thread_registers *given = &task.guest->registers;
    if (!steps || given->rip == shown->rip || !is_at_copy(given)) {
        self.is_displaced &= is_at_copy(given);
        return;
    }
    const bool follows = !self.is_displaced || (self.knows_origin && has_run_straight(shown));
    self.origin = without_debugger(shown, is_at_trap);
    self.copy = *given;
    self.is_displaced = self.origin.rip != given->rip; /* the entry point itself can have a breakpoint */
    self.knows_origin = follows && given->rsp == shown->rsp;
}

bool rescue(const struct thread_registers *shown, bool is_at_trap)
{
    struct thread_registers *r = &task.guest->registers;
    const bool is_at_breakpoint = is_at_trap && !is_behind_trap(shown->rip);
    const bool is_being_displaced = r->rip != shown->rip && is_at_copy(r);
    const bool is_known = r->rsp == shown->rsp && (!self.is_displaced || self.knows_origin);
    if (is_known && (is_at_breakpoint || self.is_displaced || is_being_displaced))
        *r = without_debugger(shown, is_at_breakpoint);
    else if (is_being_displaced || (self.is_displaced && r->rip == shown->rip))
        signal_die(SIGTRAP);
    self.is_displaced = false;
    return is_at_breakpoint;
}
