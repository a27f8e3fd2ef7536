/* Checks of the guest's pointers, so that a bad one gives EFAULT instead of a fault inside the C library. */
#include <abi/paging.h>
#include <limits.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <string.h>
#include <sys/uio.h>

#include "linux.h"

/* Touching a page allocates it, so the kernel checks the rest of a longer range. */
#define PROBED_BYTES_MAX (2 * PAGE_BYTES)

bool probe_read(const void *at);
bool probe_write(const void *at);
void probe_failed(void);

void pointers_begin_thread(void)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    control->probe_start = (uint64_t)probe_read;
    control->probe_end = (uint64_t)probe_failed;
}

/* A thread usually passes the same long buffer many times. The kernel's answer holds until mappings change. */
static uint64_t mappings_version;
static __thread struct long_range {
    uint64_t start, end, version;
    enum pages_action action;
} last_checked;

long pointers_remapped(long value)
{
    __atomic_add_fetch(&mappings_version, 1, __ATOMIC_RELEASE);
    return value;
}

static bool check_long(uint64_t start, uint64_t end, enum pages_action action)
{
    const struct long_range range = {start, end, __atomic_load_n(&mappings_version, __ATOMIC_ACQUIRE), action};
    if (range.version == last_checked.version && action == last_checked.action && start >= last_checked.start &&
        end <= last_checked.end)
        return true;
    if (os_control(os_process(), OP_PROCESS_PAGES, start, end - start, action, 0).err)
        return false;
    last_checked = range;
    return true;
}

static inline bool check(uint64_t at, size_t bytes, bool (*probe)(const void *), enum pages_action action)
{
    const uint64_t end = at + bytes;
    if (bytes == 0)
        return true;
    if (end < at || !probe((const void *)at))
        return false;
    if (bytes > PROBED_BYTES_MAX)
        return page_up(end) >= end && check_long(page_down(at), page_up(end), action);
    for (at = page_down(at) + PAGE_BYTES; at < end; at += PAGE_BYTES)
        if (!probe((const void *)at))
            return false;
    return true;
}

bool can_read(const void *at, size_t bytes)
{
    return check((uint64_t)at, bytes, probe_read, PAGES_READABLE);
}

bool can_write(void *at, size_t bytes)
{
    return check((uint64_t)at, bytes, probe_write, PAGES_WRITABLE);
}

void *readable(const void *at, size_t bytes)
{
    if (!can_read(at, bytes))
        call_fail(EFAULT);
    return (void *)at;
}

void *writable(void *at, size_t bytes)
{
    if (!can_write(at, bytes))
        call_fail(EFAULT);
    return at;
}

bool read_extensible(void *to, size_t known, const void *from, size_t bytes)
{
    if (bytes > PAGE_BYTES)
        return false;
    memcpy(to, readable(from, bytes), bytes < known ? bytes : known);
    for (size_t i = known; i < bytes; i++)
        if (((const char *)from)[i])
            return false;
    return true;
}

bool is_guest_string(const char *at)
{
    while (probe_read(at)) {
        const size_t rest = PAGE_BYTES - (uint64_t)at % PAGE_BYTES;
        if (memchr(at, 0, rest))
            return true;
        at += rest;
    }
    return false;
}

const char *guest_string(const char *at)
{
    if (!is_guest_string(at))
        call_fail(EFAULT);
    return at;
}

struct iovec *guest_pieces(const struct iovec *pieces, long count, bool for_writing)
{
    if (count < 0 || count > IOV_MAX)
        call_fail(EINVAL);
    readable(pieces, (size_t)count * sizeof *pieces);
    for (long i = 0; i < count; i++) {
        if ((ssize_t)pieces[i].iov_len < 0)
            call_fail(EINVAL);
        if (for_writing)
            writable(pieces[i].iov_base, pieces[i].iov_len);
        else
            readable(pieces[i].iov_base, pieces[i].iov_len);
    }
    return (struct iovec *)pieces;
}
