/* A debugger has begun a call if it has lowered the stack pointer and changed the instruction pointer in one stop. It
 * has ended it once the stack pointer is back. Of nested calls only the outermost counts. */
#include "inferior_call.h"

#include <stdlib.h>

#include "../signals/frames.h"

static __thread struct pending_call {
    alignas(64) struct vectors vectors;
    uint32_t spare; /* see vectors_save */
    struct thread_registers before;
    long call;
    uint64_t return_ip, return_sp;
} *pending;

void inferior_call_forget(void)
{
    free(pending);
    pending = NULL;
}

void inferior_call_note(const struct thread_registers *before, long call)
{
    const struct thread_registers *given = &task.guest->registers;
    const uint64_t *top = (const uint64_t *)given->rsp;
    if (pending && given->rsp >= pending->before.rsp)
        inferior_call_forget();
    if (pending || given->rsp >= before->rsp || given->rip == before->rip || !can_read(top, sizeof *top))
        return;
    pending = aligned_alloc(alignof(struct pending_call), sizeof *pending);
    if (!pending)
        return;
    *pending =
        (struct pending_call){.before = *before, .call = call, .return_ip = *top, .return_sp = (uint64_t)(top + 1)};
    vectors_save(&pending->vectors);
}

bool inferior_call_is_pending(void)
{
    return pending != NULL;
}

/* At an address that can be executed, the debugger has put a trap instruction. */
bool inferior_call_finish(const struct thread_registers *now, long *call_out)
{
    if (!pending || now->rsp != pending->return_sp || now->rip - pending->return_ip > 1)
        return false;
    task.guest->registers = pending->before;
    (void)vectors_load(&pending->vectors);
    *call_out = pending->call;
    inferior_call_forget();
    return true;
}
