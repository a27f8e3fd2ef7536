#include "standing.h"

#include <os/syscall.h>

__thread uint64_t libc_standing_subject;

err_t libc_copy_granted(uint64_t at, void *to, uint32_t count)
{
    bool has_stalled = false; /* a copy that meets a missing page of the buffer brings it in for the next one */
    for (uint64_t done = 0, part;; done += part) {
        const err_t err =
            os_memory_rw(HANDLE_NONE, at + done, (char *)to + done, count - done, IPC_READ_STANDING, &part);
        if (err || done + part == count)
            return err;
        if (!part && has_stalled)
            return E_NOT_FOUND;
        has_stalled = !part;
    }
}
