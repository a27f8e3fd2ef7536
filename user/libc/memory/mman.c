/* Memory mappings. A private mapping of a file is a copy made by mmap. */
#include <abi/paging.h>
#include <fcntl.h>
#include <os/memory.h>
#include <sys/mman.h>
#include <unistd.h>

#include "process/process.h"

#define KNOWN_FLAGS                                                                                                    \
    (MAP_SHARED | MAP_PRIVATE | MAP_FIXED | MAP_ANONYMOUS | MAP_NORESERVE | MAP_POPULATE | MAP_STACK |                 \
     MAP_FIXED_NOREPLACE)
#define BYTES_MAX (16ull << 30) /* of one Memory */

struct mapping {
    uint64_t at, bytes, offset;
    int protection, flags, fd;
};

static uint64_t copies_low = UINT64_MAX, copies_high; /* bounds of all private mappings of files */

static uint32_t access_of(int protection)
{
    return (protection ? VM_READ : 0) | (protection & PROT_WRITE ? VM_WRITE : 0) |
           (protection & PROT_EXEC ? VM_EXEC : 0);
}

static int check_protection(int protection)
{
    if (protection & ~(PROT_READ | PROT_WRITE | PROT_EXEC))
        return libc_fail(EINVAL);
    return (protection & PROT_WRITE) && (protection & PROT_EXEC) ? libc_fail(ENOTSUP) : 0;
}

static int on_pages(const void *at, size_t bytes, enum pages_action action)
{
    if ((uint64_t)at % PAGE_BYTES)
        return libc_fail(EINVAL);
    return bytes && os_control(os_process(), OP_PROCESS_PAGES, (uint64_t)at, pages_up(bytes), action, 0).err
               ? libc_fail(ENOMEM)
               : 0;
}

static void count_mapped(uint64_t added, uint64_t removed)
{
    libc_lock();
    memory_mapped_bytes = added + (memory_mapped_bytes > removed ? memory_mapped_bytes - removed : 0);
    libc_unlock();
}

static int map_zeros(struct mapping *m, uint32_t access)
{
    handle_t memory;
    uint32_t flags = access | VM_CHANGEABLE | (m->flags & (MAP_FIXED | MAP_FIXED_NOREPLACE) ? VM_FIXED : 0);
    if (os_create(os_budget(), OBJECT_MEMORY, m->bytes, m->flags & MAP_SHARED ? MEMORY_SHARED : 0, 0, &memory))
        return libc_fail(ENOMEM);
    if (m->flags & MAP_FIXED)
        munmap((void *)m->at, m->bytes);
    err_t err = os_vm_map(os_process(), memory, 0, m->bytes, m->at, flags, &m->at);
    if (err == E_BAD_POINTER && !(flags & VM_FIXED)) /* it was only a hint */
        err = os_vm_map(os_process(), memory, 0, m->bytes, 0, flags, &m->at);
    os_handle_close(memory);
    if (err)
        return libc_fail(err == E_EXISTS ? EEXIST : ENOMEM);
    count_mapped(m->bytes, 0);
    return 0;
}

static int fill(const struct mapping *m, struct open_file *file, const struct stat *status)
{
    if (m->flags & MAP_SHARED)
        return libc_result(shared_map(file, status, m->offset, m->bytes, m->at, access_of(m->protection)));
    libc_lock();
    copies_low = m->at < copies_low ? m->at : copies_low;
    copies_high = m->at + m->bytes > copies_high ? m->at + m->bytes : copies_high;
    libc_unlock();
    return pread(m->fd, (void *)m->at, m->bytes, (off_t)m->offset) < 0
               ? -1
               : mprotect((void *)m->at, m->bytes, m->protection);
}

static bool is_zero_device(const struct stat *status)
{
    struct stat zero;
    return S_ISCHR(status->st_mode) && stat("/dev/zero", &zero) == 0 && zero.st_ino == status->st_ino &&
           zero.st_dev == status->st_dev;
}

static int map_file(struct mapping *m, struct open_file *file)
{
    struct stat status;
    int mode = file->flags & O_ACCMODE;
    if (fstat(m->fd, &status))
        return -1;
    if (mode == O_WRONLY ||
        ((m->flags & MAP_SHARED) && (m->protection & PROT_WRITE) && (mode != O_RDWR || (file->flags & O_APPEND))))
        return libc_fail(EACCES);
    if (!S_ISREG(status.st_mode))
        return is_zero_device(&status) ? map_zeros(m, access_of(m->protection)) : libc_fail(ENODEV);
    if (map_zeros(m, VM_READ | VM_WRITE))
        return -1;
    if (fill(m, file, &status) == 0)
        return 0;
    munmap((void *)m->at, m->bytes);
    return -1;
}

static int map(struct mapping *m)
{
    bool reserves_only = m->protection == PROT_NONE || (m->flags & MAP_NORESERVE);
    if (m->bytes == 0 || m->bytes > BYTES_MAX || (!reserves_only && !memory_may_grow(m->bytes)))
        return libc_fail(ENOMEM);
    if (m->flags & MAP_ANONYMOUS)
        return map_zeros(m, access_of(m->protection));
    struct open_file *file = file_of(m->fd);
    if (!file)
        return -1;
    int result = map_file(m, file);
    file_release(file);
    return result;
}

void *mmap(void *at, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    struct mapping m = {(uint64_t)at & ~(PAGE_BYTES - 1), pages_up(bytes), (uint64_t)offset, protection, flags, fd};
    bool misplaced = (flags & (MAP_FIXED | MAP_FIXED_NOREPLACE)) && m.at != (uint64_t)at;
    if (!bytes || offset < 0 || m.offset % PAGE_BYTES || misplaced || (flags & ~KNOWN_FLAGS) ||
        !(flags & MAP_SHARED) == !(flags & MAP_PRIVATE)) {
        errno = EINVAL;
        return MAP_FAILED;
    }
    if (check_protection(protection) || map(&m))
        return MAP_FAILED;
    if (flags & MAP_POPULATE)
        (void)os_pages_commit((void *)m.at, m.bytes);
    return (void *)m.at;
}

int munmap(void *at, size_t bytes)
{
    if ((uint64_t)at % PAGE_BYTES || pages_up(bytes) == 0)
        return libc_fail(EINVAL);
    err_t not_written = shared_maps_sync((uint64_t)at, pages_up(bytes), true);
    err_t err = os_vm_unmap(os_process(), (uint64_t)at, pages_up(bytes));
    if (!err)
        count_mapped(0, pages_up(bytes));
    return libc_result(err && err != E_NOT_FOUND ? err : not_written);
}

int mprotect(void *at, size_t bytes, int protection)
{
    if (check_protection(protection) || on_pages(at, bytes, PAGES_CHECK))
        return -1;
    return bytes ? libc_result(os_vm_protect(os_process(), (uint64_t)at, pages_up(bytes), access_of(protection))) : 0;
}

int msync(void *at, size_t bytes, int flags)
{
    if ((flags & ~(MS_ASYNC | MS_SYNC | MS_INVALIDATE)) || ((flags & MS_ASYNC) && (flags & MS_SYNC)))
        return libc_fail(EINVAL);
    return on_pages(at, bytes, PAGES_CHECK) ? -1 : libc_result(shared_maps_sync((uint64_t)at, pages_up(bytes), false));
}

int posix_madvise(void *at, size_t bytes, int advice)
{
    if (advice < MADV_NORMAL || advice > MADV_DONTNEED)
        return EINVAL;
    return on_pages(at, bytes, PAGES_CHECK) ? errno : 0;
}

/* A private copy of a file could not be read again, so MADV_DONTNEED is rejected where there may be one. */
int madvise(void *at, size_t bytes, int advice)
{
    int error = posix_madvise(at, bytes, advice);
    if (error || advice != MADV_DONTNEED)
        return error ? libc_fail(error) : 0;
    if ((uint64_t)at < copies_high && (uint64_t)at + bytes > copies_low)
        return libc_fail(EINVAL);
    return on_pages(at, bytes, PAGES_DISCARD);
}

/* Nothing is ever paged out, so resident is locked. */
int mlock(const void *at, size_t bytes)
{
    size_t skew = (uint64_t)at % PAGE_BYTES;
    return on_pages((const char *)at - skew, bytes + skew, PAGES_COMMIT);
}

int munlock(const void *at, size_t bytes)
{
    size_t skew = (uint64_t)at % PAGE_BYTES;
    return on_pages((const char *)at - skew, bytes + skew, PAGES_CHECK);
}
