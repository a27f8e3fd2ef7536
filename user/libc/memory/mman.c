/* Memory mappings. The kernel's regions are the only record of what is mapped. */
#include <stdarg.h>
#include <unistd.h>

#include "memory/mapping.h"
#include "memory/page_marks.h"

#define KNOWN_FLAGS                                                                                                    \
    (MAP_TYPE | MAP_FIXED | MAP_ANONYMOUS | MAP_32BIT | MAP_DENYWRITE | MAP_EXECUTABLE | MAP_LOCKED | MAP_NORESERVE |  \
     MAP_POPULATE | MAP_NONBLOCK | MAP_STACK | MAP_FIXED_NOREPLACE)
#define PROT_SEM         8 /* atomic operations work on every page */
#define KNOWN_PROTECTION (PROT_READ | PROT_WRITE | PROT_EXEC | PROT_SEM)
#define LOW_FIRST        (1ull << 30) /* where MAP_32BIT goes */
#define USER_END         (1ull << 47)
#define LOW_END          (2ull << 30)

static void *map_failed(int error)
{
    errno = error;
    return MAP_FAILED;
}

static uint32_t access_of(int protection)
{
    uint32_t access = (protection & ~PROT_SEM ? VM_READ : 0) | (protection & PROT_WRITE ? VM_WRITE : 0);
    return protection & PROT_EXEC ? access | VM_EXEC | VM_WRITE_EXEC : access;
}

int pages_apply(const void *at, size_t bytes, unsigned action)
{
    if ((uint64_t)at % PAGE_BYTES)
        return libc_fail(EINVAL);
    return bytes && os_control(os_process(), OP_PROCESS_PAGES, (uint64_t)at, pages_up(bytes), action, 0).err
               ? libc_fail(ENOMEM)
               : 0;
}

err_t mapping_place(struct mapping *m, handle_t memory, uint64_t offset, uint64_t bytes)
{
    uint32_t place = 0;
    if (m->flags & MAP_FIXED_NOREPLACE)
        place = VM_FIXED;
    else if (m->flags & MAP_FIXED)
        place = VM_REPLACE;
    uint32_t flags = access_of(m->protection) | VM_CHANGEABLE | place;
    flags |= memory && (m->flags & MAP_SHARED) ? 0 : VM_PRIVATE;
    err_t err = E_OK;
    uint64_t at = 0;
    bool leaves = place == VM_REPLACE && views_leave(m->at, bytes, &err);
    if (!err)
        err = os_vm_map(os_process(), memory, offset, bytes, m->at, flags, &at);
    if (err == E_BAD_POINTER && !place) /* it was only a hint */
        err = os_vm_map(os_process(), memory, offset, bytes, 0, flags, &at);
    if (leaves)
        views_left(!err);
    if (err == E_NO_RIGHT)
        return E_ACCESS;
    if (err)
        return err == E_EXISTS ? err : E_NO_MEMORY;
    m->at = at;
    marks_unmapped(at, bytes);
    if (attachments_replace)
        attachments_replace(at, bytes, 0);
    return E_OK;
}

void mapping_populate(const struct mapping *m)
{
    const bool locks = (m->flags & MAP_LOCKED) || future_locks;
    if (locks)
        (void)marks_set(MARK_LOCKED, m->at, m->bytes, true);
    if ((m->flags & MAP_POPULATE) || (locks && !(future_locks & MCL_ONFAULT)))
        (void)os_pages_commit((void *)m->at, m->bytes);
}

static int map_zeros(struct mapping *m)
{
    handle_t memory = HANDLE_NONE;
    if ((m->flags & MAP_SHARED) && os_create(os_budget(), OBJECT_MEMORY, m->bytes, MEMORY_SHARED, 0, &memory))
        return libc_fail(ENOMEM);
    err_t err = mapping_place(m, memory, 0, m->bytes);
    if (memory)
        os_handle_close(memory);
    return libc_result(err);
}

static bool is_zero_device(int fd)
{
    struct stat status, zero;
    return fstat(fd, &status) == 0 && S_ISCHR(status.st_mode) && stat("/dev/zero", &zero) == 0 &&
           zero.st_ino == status.st_ino && zero.st_dev == status.st_dev;
}

static int map(struct mapping *m, int fd)
{
    bool needs_pages =
        (m->flags & MAP_SHARED ? m->flags & MAP_ANONYMOUS : m->protection & PROT_WRITE) && !(m->flags & MAP_NORESERVE);
    if (m->bytes == 0 || !memory_may_grow(m->bytes, needs_pages))
        return libc_fail(ENOMEM);
    if ((m->flags & (MAP_NORESERVE | MAP_SHARED)) == MAP_NORESERVE && (m->protection & PROT_WRITE) &&
        !data_may_grow(m->bytes))
        return libc_fail(ENOMEM);
    int error = 0;
    if ((m->flags & MAP_LOCKED) || future_locks)
        error = lock_error(m->bytes, EAGAIN);
    if (error)
        return libc_fail(error);
    if (m->flags & MAP_ANONYMOUS)
        return map_zeros(m);
    if (map_file(m, fd) == 0)
        return 0;
    return errno == ENODEV && is_zero_device(fd) ? map_zeros(m) : -1;
}

static int map_low(struct mapping *m, int fd)
{
    struct region_info r;
    m->flags |= MAP_FIXED_NOREPLACE;
    for (m->at = LOW_FIRST; m->bytes <= LOW_END && m->at <= LOW_END - m->bytes;) {
        if (region_next(m->at, m->at + m->bytes, &r))
            m->at = r.end;
        else if (map(m, fd) == 0)
            return 0;
        else if (errno != EEXIST) /* otherwise another thread was quicker */
            return -1;
    }
    return libc_fail(ENOMEM);
}

void *mmap(void *at, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    struct mapping m = {(uint64_t)at & ~(PAGE_BYTES - 1), pages_up(bytes), (uint64_t)offset, protection, flags};
    bool fixed = flags & (MAP_FIXED | MAP_FIXED_NOREPLACE);
    int type = flags & MAP_TYPE;
    if (flags & MAP_HUGETLB) /* none are reserved */
        return map_failed(ENOMEM);
    if (flags & ~KNOWN_FLAGS)
        return map_failed(type == MAP_SHARED_VALIDATE ? EOPNOTSUPP : EINVAL);
    if (!bytes)
        return map_failed((flags & MAP_ANONYMOUS) || fcntl(fd, F_GETFD) >= 0 ? EINVAL : EBADF);
    if (m.offset % PAGE_BYTES || (fixed && m.at != (uint64_t)at) || (protection & ~KNOWN_PROTECTION) || !type ||
        type > MAP_SHARED_VALIDATE || (type == MAP_SHARED_VALIDATE && (flags & MAP_ANONYMOUS)))
        return map_failed(EINVAL);
    if (offset < 0 && !(flags & MAP_ANONYMOUS))
        return map_failed(EOVERFLOW);
    bool failed;
    if ((flags & MAP_32BIT) && !fixed)
        failed = map_low(&m, fd);
    else
        failed = map(&m, fd);
    if (failed)
        return MAP_FAILED;
    mapping_populate(&m);
    return (void *)m.at;
}

int munmap(void *at, size_t bytes)
{
    if ((uint64_t)at % PAGE_BYTES || pages_up(bytes) == 0 || bytes > USER_END || (uint64_t)at > USER_END - bytes)
        return libc_fail(EINVAL);
    marks_unmapped((uint64_t)at, pages_up(bytes)); /* before another thread can map the range */
    err_t not_written = E_OK;
    bool leaves = views_leave((uint64_t)at, pages_up(bytes), &not_written);
    err_t err = os_vm_unmap(os_process(), (uint64_t)at, pages_up(bytes));
    if (leaves)
        views_left(!err);
    write_error_unreported(not_written);
    return libc_result(err && err != E_NOT_FOUND ? err : not_written);
}

static void *remap(uint64_t at, uint64_t bytes, uint64_t new_bytes, uint64_t to)
{
    struct region_info r;
    int64_t added = (int64_t)(new_bytes - bytes);
    if (!region_next(at, at + 1, &r) || r.end - at < bytes)
        return map_failed(EFAULT);
    if (added && marked_bytes(MARK_LOCKED, at, bytes) && lock_error((uint64_t)added, EAGAIN))
        return map_failed(EAGAIN);
    uint64_t offset = r.offset + (at - r.start) + bytes;
    bool private = r.flags & VM_PRIVATE; /* of a file, it has only the part that was first asked for */
    if (added && ((private && r.memory) || !memory_may_grow((uint64_t)added, private && (r.flags & VM_WRITE)) ||
                  views_grow(&r, offset, added)))
        return map_failed(ENOMEM);
    struct sys_result moved = {E_OK, 0};
    bool leaves = to > REMAP_ANYWHERE && views_leave(to, new_bytes, &moved.err);
    if (!moved.err)
        moved = os_control(os_process(), OP_PROCESS_REMAP, at, bytes, new_bytes, to);
    if (leaves)
        views_left(!moved.err);
    if (moved.err && added)
        (void)views_grow(&r, offset, -added);
    if (moved.err)
        return map_failed(moved.err == E_INVALID ? EINVAL : ENOMEM);
    if (attachments_replace)
        attachments_replace(moved.value, new_bytes, at);
    marks_remapped(at, bytes, moved.value, new_bytes);
    return (void *)moved.value;
}

void *mremap(void *at, size_t bytes, size_t new_bytes, int flags, ...)
{
    uint64_t from = (uint64_t)at, to = flags & MREMAP_MAYMOVE ? REMAP_ANYWHERE : REMAP_IN_PLACE;
    struct region_info r;
    bytes = pages_up(bytes);
    new_bytes = pages_up(new_bytes);
    if (flags & MREMAP_FIXED) {
        va_list arguments;
        va_start(arguments, flags);
        to = (uint64_t)va_arg(arguments, void *);
        va_end(arguments);
        if (!(flags & MREMAP_MAYMOVE) || !to || to % PAGE_BYTES || (to < from + bytes && from < to + new_bytes))
            return map_failed(EINVAL);
    }
    if ((flags & ~(MREMAP_MAYMOVE | MREMAP_FIXED)) || from % PAGE_BYTES || !bytes || !new_bytes ||
        new_bytes > INT64_MAX)
        return map_failed(EINVAL);
    if (!region_next(from, from + 1, &r))
        return map_failed(EFAULT);
    if (new_bytes < bytes && munmap((char *)at + new_bytes, bytes - new_bytes))
        return MAP_FAILED;
    if (new_bytes <= bytes && !(flags & MREMAP_FIXED))
        return at;
    return remap(from, new_bytes < bytes ? new_bytes : bytes, new_bytes, to);
}

int mprotect(void *at, size_t bytes, int protection)
{
    if (protection & ~KNOWN_PROTECTION)
        return libc_fail(EINVAL);
    if (pages_apply(at, bytes, PAGES_CHECK) || !bytes)
        return bytes || (uint64_t)at % PAGE_BYTES ? -1 : 0;
    err_t err = E_OK;
    if (protection & PROT_WRITE)
        err = views_allow_stores((uint64_t)at, pages_up(bytes));
    if (!err)
        err = os_vm_protect(os_process(), (uint64_t)at, pages_up(bytes), access_of(protection));
    return libc_result(err == E_NO_RIGHT ? E_ACCESS : err);
}

int msync(void *at, size_t bytes, int flags)
{
    if ((flags & ~(MS_ASYNC | MS_SYNC | MS_INVALIDATE)) || ((flags & MS_ASYNC) && (flags & MS_SYNC)))
        return libc_fail(EINVAL);
    if (pages_apply(at, bytes, PAGES_CHECK))
        return -1;
    if ((flags & MS_INVALIDATE) && marked_bytes(MARK_LOCKED, (uint64_t)at, bytes))
        return libc_fail(EBUSY);
    return libc_result(views_sync((uint64_t)at, pages_up(bytes)));
}
