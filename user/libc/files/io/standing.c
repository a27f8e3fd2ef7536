#include "standing.h"

#include <os/syscall.h>

__thread uint64_t libc_standing_subject;

void libc_touch_pages(volatile char *to, uint32_t count)
{
    for (uint64_t at = 0; at < count; at += PAGE_BYTES - (uint64_t)(to + at) % PAGE_BYTES)
        (void)__sync_val_compare_and_swap(&to[at], 0, 0); /* a store that changes nothing */
}

err_t libc_copy_granted(uint64_t at, void *to, uint32_t count)
{
    bool has_touched = false;
    for (uint64_t done = 0, part;; done += part) {
        char *rest = (char *)to + done;
        const err_t err = os_memory_rw(HANDLE_NONE, at + done, rest, count - done, IPC_READ_STANDING, &part);
        if (err || done + part == count)
            return err;
        if (part)
            continue;
        if (has_touched)
            return E_NOT_FOUND;
        libc_touch_pages(rest, (uint32_t)(count - done));
        has_touched = true;
    }
}
