#include "standing.h"

#include <abi/timed_grants.h>
#include <os/syscall.h>

__thread uint64_t libc_standing_subject;

static err_t copy(uint64_t ticket, uint32_t direction, uint64_t at, void *to, uint32_t count, uint32_t *done_out)
{
    bool has_stalled = false; /* a copy that meets a missing page of the buffer brings it in for the next one */
    for (uint32_t done = 0;;) {
        const struct sys_result part =
            os_syscall(SYS_memory_rw, ticket, at + done, (uint64_t)to + done, count - done, direction, 0);
        if (!part.err)
            done += (uint32_t)part.value;
        *done_out = done;
        if (part.err || done == count)
            return part.err;
        if (!part.value && has_stalled)
            return E_NOT_FOUND;
        has_stalled = !part.value;
    }
}

err_t libc_copy_granted(uint64_t at, void *to, uint32_t count)
{
    return copy(HANDLE_NONE, IPC_READ_STANDING, at, to, count, &(uint32_t){0});
}

err_t libc_copy_lent(uint64_t ticket, uint64_t at, void *to, uint32_t count, uint32_t *done_out)
{
    *done_out = 0;
    if (!ticket)
        return E_BAD_HANDLE;
    return copy(ticket, IPC_READ_TIMED, at, to, count, done_out);
}
