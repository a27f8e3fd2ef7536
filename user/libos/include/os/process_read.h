#pragma once

#include <os/syscall.h>

/* Copies from the memory of another process. False: a page of it cannot be read. */
static inline bool os_process_read(handle_t process, uint64_t address, void *to, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes;) {
        const struct sys_result r =
            os_control(process, OP_PROCESS_READ, address + done, (uint64_t)to + done, bytes - done, 0);
        if (r.err)
            return false;
        done += r.value;
    }
    return true;
}
