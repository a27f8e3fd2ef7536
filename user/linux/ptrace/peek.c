/* Copying from and to the memory of another process. */
#include "peek.h"

#include <idl/tracing.h>
#include <limits.h>
#include <os/memory.h>
#include <os/own_maps.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/param.h>

long tracing_result(err_t err)
{
    return err == E_NOT_FOUND || err == E_GONE ? -ESRCH : -shoal_errno(err);
}

/* Touches a page of a file, so that its pager supplies it. */
static bool load_page(handle_t file, uint64_t offset)
{
    struct handle_info info;
    uint64_t at;
    const bool stores = !os_handle_info(file, &info) && (info.rights & RIGHT_WRITE);
    if (os_map_own(file, offset, PAGE_BYTES, VM_READ | (stores ? VM_WRITE : 0), &at))
        return false;
    const bool loaded = stores ? can_write((void *)at, 1) : can_read((void *)at, 1);
    os_vm_unmap(os_process(), at, PAGE_BYTES);
    return loaded;
}

/* One request. *loaded_out: the page at which it ended has been loaded since. */
static long copy_some(const struct peek *p, const struct os_memory *buffer, uint64_t address, void *data, size_t bytes,
                      bool *loaded_out)
{
    handle_t file = HANDLE_NONE;
    uint64_t offset;
    uint32_t count;
    err_t err;
    if (p->way == PEEK_READ) {
        err = tracing_read(shoal_process_server(), DEADLINE_NEVER, (uint32_t)p->pid, p->program, address,
                           buffer->handle, 0, bytes, &count, &offset, &file);
        memcpy(data, buffer->at, err ? 0 : count);
    } else {
        memcpy(buffer->at, data, bytes);
        err = tracing_write(shoal_process_server(), DEADLINE_NEVER, (uint32_t)p->pid, p->program, address,
                            p->way == PEEK_FORCE, buffer->handle, 0, bytes, &count, &offset, &file);
    }
    *loaded_out = file && load_page(file, offset);
    if (file)
        os_handle_close(file);
    return err ? tracing_result(err) : count;
}

long peek_copy(const struct peek *peek, uint64_t address, void *data, size_t bytes)
{
    struct os_memory buffer;
    size_t done = 0;
    long count = 0;
    if (!bytes)
        return 0;
    if (os_memory_create(MIN(bytes, IPC_LENT_MAX), 0, &buffer))
        return -ENOMEM;
    for (bool loaded = false; done < bytes; done += (size_t)count) {
        const bool was_loaded = loaded;
        count = copy_some(peek, &buffer, address + done, (char *)data + done, MIN(bytes - done, buffer.bytes), &loaded);
        if (count < 0 || (!count && (was_loaded || !loaded)))
            break;
    }
    os_memory_destroy(&buffer);
    return done ? (long)done : count;
}

static long copy_pieces(const struct peek *peek, const struct iovec *local, long local_count,
                        const struct iovec *remote, long remote_count)
{
    struct iovec here = {0}, there = {0};
    long total = 0;
    if (remote_count < 0 || remote_count > IOV_MAX)
        return -EINVAL;
    guest_pieces(local, local_count, peek->way == PEEK_READ);
    readable(remote, (size_t)remote_count * sizeof *remote);
    while ((here.iov_len || local_count--) && (there.iov_len || remote_count--)) {
        if (!here.iov_len)
            here = *local++;
        if (!there.iov_len)
            there = *remote++;
        const size_t bytes = MIN(here.iov_len, there.iov_len);
        const long count = peek_copy(peek, (uint64_t)there.iov_base, here.iov_base, bytes);
        if (count < 0)
            return total ? total : count;
        total += count;
        if ((size_t)count < bytes)
            return total ? total : -EFAULT;
        here = (struct iovec){(char *)here.iov_base + bytes, here.iov_len - bytes};
        there = (struct iovec){(char *)there.iov_base + bytes, there.iov_len - bytes};
    }
    return total;
}

LINUX_CALL(process_vm_readv, pid_t pid, const struct iovec *local, long local_count, const struct iovec *remote,
           long remote_count, uint64_t flags)
{
    if (flags)
        return -EINVAL;
    return copy_pieces(&(struct peek){pid, 0, PEEK_READ}, local, local_count, remote, remote_count);
}

LINUX_CALL(process_vm_writev, pid_t pid, const struct iovec *local, long local_count, const struct iovec *remote,
           long remote_count, uint64_t flags)
{
    if (flags)
        return -EINVAL;
    return copy_pieces(&(struct peek){pid, 0, PEEK_WRITE}, local, local_count, remote, remote_count);
}
