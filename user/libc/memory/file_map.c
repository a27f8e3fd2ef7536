/* Mappings of files. The file's server hands out the Memory that holds it (file.memory). Where it cannot, a private
 * mapping gets a copy, and a shared one a replica. */
#include <abi/net_mounts.h>
#include <idl/file.h>
#include <sys/param.h>

#include "memory/mapping.h"

/* Part of a file in a Memory. */
struct contents {
    handle_t memory;
    uint64_t offset; /* of the mapping's first byte in the Memory */
    uint64_t bytes;  /* from there to the end of the file */
};

static uint64_t bytes_from(uint64_t offset, uint64_t size)
{
    return offset < size ? size - offset : 0;
}

static err_t ask_server(const struct mapping *m, const struct open_file *file, uint32_t flags, struct contents *out)
{
    uint64_t base = 0, size = 0;
    err_t err = file_memory(file->handle, DEADLINE_NEVER, flags, m->offset, m->bytes, &out->memory, &base, &size);
    out->offset = base + m->offset;
    out->bytes = bytes_from(m->offset, size);
    return err;
}

static err_t copy(const struct mapping *m, const struct open_file *file, const struct stat *status,
                  struct contents *out)
{
    *out = (struct contents){.bytes = MIN(bytes_from(m->offset, (uint64_t)status->st_size), m->bytes)};
    if (!out->bytes)
        return E_OK;
    if (!memory_may_grow(out->bytes, true) ||
        os_create(os_budget(), OBJECT_MEMORY, out->bytes, MEMORY_SHARED, 0, &out->memory))
        return E_NO_MEMORY;
    err_t err = E_OK;
    uint32_t count = 1;
    for (uint64_t done = 0; !err && count && done < out->bytes; done += count)
        err = file_read_bulk(file->handle, DEADLINE_NEVER, m->offset + done, out->memory, done,
                             MIN(out->bytes - done, IPC_LENT_MAX), &count);
    return err;
}

/* For contents that never change. What lies beyond their end reads as zero. */
static err_t place_fixed_contents(struct mapping *m, const struct contents *c)
{
    uint64_t present = MIN(pages_up(c->bytes), m->bytes);
    if (present == m->bytes)
        return mapping_place(m, c->memory, c->offset, present);
    err_t err = mapping_place(m, HANDLE_NONE, 0, m->bytes);
    if (err || !present)
        return err;
    m->flags = (m->flags & ~MAP_FIXED_NOREPLACE) | MAP_FIXED;
    err = mapping_place(m, c->memory, c->offset, present);
    if (err)
        os_vm_unmap(os_process(), m->at, m->bytes);
    return err;
}

static int regular_status(int fd, struct stat *status)
{
    if (fstat(fd, status))
        return -1;
    return S_ISREG(status->st_mode) ? 0 : libc_fail(ENODEV);
}

static int map_private(struct mapping *m, int fd, const struct open_file *file, struct contents *c)
{
    struct stat status;
    if (ask_server(m, file, 0, c) != E_OK && (regular_status(fd, &status) || libc_result(copy(m, file, &status, c))))
        return -1;
    return libc_result(place_fixed_contents(m, c));
}

static int map_shared(struct mapping *m, int fd, struct open_file *file, struct contents *c)
{
    struct stat status;
    struct memory_info info = {0};
    if ((m->protection & PROT_WRITE) && !file_may_store(file))
        return libc_fail(EACCES);
    if (regular_status(fd, &status))
        return -1;
    err_t err = ask_server(m, file, FILE_MAP_SHARED, c);
    if (err == E_NODE_BOUND || err == E_NOT_SUPPORTED || err == E_BAD_SYSCALL)
        return libc_result(view_map(m, file, &status, HANDLE_NONE));
    if (err)
        return libc_result(err == E_FULL || err == E_TOO_BIG ? E_NO_MEMORY : err);
    if (file_device_is_shared(status.st_dev))
        return libc_result(view_map(m, file, &status, c->memory));
    os_control(c->memory, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    if (!(info.flags & MEMORY_FILE))
        return libc_result(place_fixed_contents(m, c));
    err = mapping_place(m, c->memory, c->offset, m->bytes);
    return libc_result(err == E_ACCESS ? E_NOT_PERMITTED : err); /* the open file may store, so a seal forbids it */
}

int map_file(struct mapping *m, int fd)
{
    struct contents contents = {0};
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    int result;
    if ((file->flags & O_ACCMODE) == O_WRONLY)
        result = libc_fail(EACCES);
    else if (m->flags & MAP_SHARED)
        result = map_shared(m, fd, file, &contents);
    else
        result = map_private(m, fd, file, &contents);
    if (contents.memory)
        os_handle_close(contents.memory);
    file_release(file);
    return result;
}
