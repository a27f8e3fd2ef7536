/* Memory mappings, the program break and System V shared memory. The C library's flags have Linux's values.
 *
 * The runtime has two *parts* of the address space, and no call of the guest changes either:
 * - Its *image* is its code and data. /proc/PID/maps lists it, because valgrind places its own fixed mappings around
 *   what it finds there.
 * - Its *area* holds its stacks, the startup block, the pages that servers read, its buffers and its heap. Released
 *   programs fix where that is, but Linux has nothing there, and the thread sanitizer relies on that: it rejects a
 *   mapping in those addresses, and then reserves them all. So the guest's own /proc/PID/maps does not list the area.
 *
 * These rules hold for every guest:
 * - A call that gives no access leaves both parts out: munmap, madvise, mprotect with PROT_NONE, and a fixed
 *   reservation, which is private, anonymous and inaccessible. If its range lies within the image, it fails instead.
 * - Every other call that would change a part fails.
 * - The error for the image is EPERM, as for a mapping that Linux has sealed. */
#include <abi/address_space.h>
#include <base/compare.h>
#include <base/try.h>
#include <os/memory.h>
#include <os/startup.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <unistd.h>

#include "../proc/proc.h"

#define BREAK_STEP_BYTES (1ull << 20)
#define USER_ADDRESSES   (1ull << 47)
#define AREA_END         (STARTUP_VA + (64ull << 30))
#define RESERVATION      (MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED)
#define MAP_GROWSDOWN    0x100
#define MREMAP_DONTUNMAP 4

static struct {
    uint64_t start, now, mapped_end;
} program_break;

void break_begin(uint64_t address)
{
    program_break.start = program_break.now = program_break.mapped_end = address;
}

static bool break_reaches(uint64_t address)
{
    if (address <= program_break.mapped_end)
        return true;
    const uint64_t bytes = page_up(address - program_break.mapped_end + BREAK_STEP_BYTES);
    if (bytes < BREAK_STEP_BYTES || mmap((void *)program_break.mapped_end, bytes, PROT_READ | PROT_WRITE,
                                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == MAP_FAILED)
        return false;
    program_break.mapped_end += bytes;
    return true;
}

/* Pages that are given up stay mapped and read as zero. A failure returns the old break. */
LINUX_CALL(brk, uint64_t address)
{
    runtime_lock();
    const uint64_t top = page_up(program_break.now);
    if (address >= program_break.start && break_reaches(address) &&
        (page_up(address) >= top || os_pages_discard((void *)page_up(address), top - page_up(address)) == E_OK))
        program_break.now = address;
    address = program_break.now;
    runtime_unlock();
    return (long)address;
}

/* ---- the runtime's parts ---- */

struct part {
    uint64_t start, end;
};

static struct part image(void)
{
    return (struct part){(uint64_t)program_start, page_up((uint64_t)program_end)};
}

static struct part area(void)
{
    return (struct part){os_startup()->stack_low - PAGE_BYTES, AREA_END};
}

/* False for an invalid length, which the C library rejects. */
static bool meets(struct part part, uint64_t at, uint64_t bytes)
{
    return at < part.end && bytes && bytes <= USER_ADDRESSES - at && at + bytes > part.start;
}

bool meets_runtime_area(uint64_t at, uint64_t bytes)
{
    return meets(area(), at, bytes);
}

static bool meets_runtime(const void *at, uint64_t bytes)
{
    return meets(image(), (uint64_t)at, bytes) || meets(area(), (uint64_t)at, bytes);
}

/* For a mapping that the guest wants in the place of a part. */
static long refuse_place(const void *at, uint64_t bytes, int area_error)
{
    if (meets(image(), (uint64_t)at, bytes))
        return unsupported(EPERM, "address", image().start);
    return unsupported(area_error, "address", STARTUP_VA);
}

/* Applies `change` to the pieces of a range that lie outside the parts. */
static long around_runtime(void *range, uint64_t bytes, long (*change)(void *at, size_t bytes, int how), int how)
{
    if (!meets_runtime(range, bytes))
        return change(range, bytes, how);
    const struct part parts[] = {image(), area()};
    uint64_t at = (uint64_t)range;
    const uint64_t end = at + bytes;
    if (at % PAGE_BYTES)
        return -EINVAL;
    if (at >= image().start && end <= image().end)
        return -EPERM;
    for (const struct part *part = parts; part < parts + COUNT_OF(parts) && part->start < end; part++) {
        if (at < part->start)
            TRY(change((void *)at, part->start - at, how));
        at = larger(at, part->end);
    }
    return at < end ? change((void *)at, end - at, how) : 0;
}

/* ---- the calls ---- */

static long map(void *at, size_t bytes, unsigned protection, int flags, int fd, off_t offset)
{
    const long start = result((long)mmap(at, bytes, (int)protection, flags, fd, offset));
    if (start < 0 && (flags & (MAP_GROWSDOWN | MAP_HUGETLB)))
        return unsupported((int)-start, "flags", (unsigned)flags & (MAP_GROWSDOWN | MAP_HUGETLB));
    if (start >= 0 && (flags & (MAP_ANONYMOUS | MAP_FIXED)) != MAP_ANONYMOUS)
        mapped_files_set((uint64_t)start, bytes, flags & MAP_ANONYMOUS ? -1 : fd, (uint64_t)offset);
    return pointers_remapped(start);
}

static long reserve(void *at, size_t bytes, int flags)
{
    const long start = map(at, bytes, PROT_NONE, flags, -1, 0);
    return start < 0 ? start : 0;
}

LINUX_CALL(mmap, void *at, size_t bytes, unsigned protection, int flags, int fd, off_t offset)
{
    if (!meets_runtime(at, bytes))
        return map(at, bytes, protection, flags, fd, offset);
    if (flags & MAP_FIXED_NOREPLACE)
        return -EEXIST;
    if (!(flags & MAP_FIXED))
        return map(NULL, bytes, protection, flags, fd, offset);
    if (protection != PROT_NONE || (flags & ~MAP_NORESERVE) != RESERVATION)
        return refuse_place(at, bytes, ENOMEM);
    TRY(around_runtime(at, bytes, reserve, flags));
    return (long)at;
}

static long unmap(void *at, size_t bytes, int unused)
{
    (void)unused;
    if ((uint64_t)at % PAGE_BYTES == 0 && bytes && ((uint64_t)at | bytes) < USER_ADDRESSES)
        mapped_files_set((uint64_t)at, bytes, -1, 0); /* before another thread can map the range */
    return pointers_remapped(result(munmap(at, bytes)));
}

LINUX_CALL(munmap, void *at, size_t bytes)
{
    return around_runtime(at, bytes, unmap, 0);
}

static long protect(void *at, size_t bytes, int protection)
{
    return pointers_remapped(result(mprotect(at, bytes, protection)));
}

LINUX_CALL(mprotect, void *at, size_t bytes, unsigned protection)
{
    if (protection != PROT_NONE && meets_runtime(at, bytes))
        return meets(image(), (uint64_t)at, bytes) ? -EPERM : -ENOMEM;
    return around_runtime(at, bytes, protect, (int)protection);
}

/* There are no protection keys. */
LINUX_CALL(pkey_mprotect, void *at, size_t bytes, unsigned protection, int key)
{
    if (key != -1)
        return -EINVAL;
    return linux_mprotect(at, bytes, protection);
}

LINUX_CALL(msync, void *at, size_t bytes, int flags)
{
    return result(msync(at, bytes, flags));
}

static long advise(void *at, size_t bytes, int advice)
{
    const long error = result(madvise(at, bytes, advice));
    if (error != -EINVAL || !madvise(NULL, 0, advice))
        return error;
    return unsupported(EINVAL, "advice", (unsigned)advice);
}

LINUX_CALL(madvise, void *at, size_t bytes, int advice)
{
    return around_runtime(at, bytes, advise, advice);
}

LINUX_CALL(mlock, const void *at, size_t bytes)
{
    return result(mlock(at, bytes));
}

LINUX_CALL(mlock2, const void *at, size_t bytes, unsigned flags)
{
    return result(mlock2(at, bytes, flags));
}

LINUX_CALL(munlock, const void *at, size_t bytes)
{
    return result(munlock(at, bytes));
}

LINUX_CALL(mlockall, int flags)
{
    return result(mlockall(flags));
}

LINUX_CALL(munlockall, void)
{
    return result(munlockall());
}

LINUX_CALL(mremap, void *at, size_t bytes, size_t new_bytes, int flags, void *to)
{
    if (flags & MREMAP_DONTUNMAP)
        return unsupported(EINVAL, "flags", MREMAP_DONTUNMAP);
    if (meets_runtime(at, bytes))
        return meets(image(), (uint64_t)at, bytes) ? -EPERM : -EFAULT;
    if ((flags & MREMAP_FIXED) && meets_runtime(to, new_bytes))
        return refuse_place(to, new_bytes, ENOMEM);
    const long start = result((long)mremap(at, bytes, new_bytes, flags, to));
    if (start >= 0)
        mapped_files_move((uint64_t)at, bytes, (uint64_t)start, new_bytes);
    return pointers_remapped(start);
}

LINUX_CALL(mincore, void *at, size_t bytes, unsigned char *resident)
{
    const int error = posix_madvise(at, bytes, POSIX_MADV_NORMAL); /* checks the range */
    return error ? -error : result(mincore(at, bytes, writable(resident, page_up(bytes) / PAGE_BYTES)));
}

LINUX_CALL(memfd_create, const char *name, unsigned flags)
{
    return result(memfd_create(guest_string(name), flags));
}

LINUX_CALL(shmget, int key, size_t bytes, int flags)
{
    return result(shmget(key, bytes, flags));
}

LINUX_CALL(shmat, int id, const void *at, int flags)
{
    struct shmid_ds status;
    const void *start = (const void *)page_down((uint64_t)at);
    if (at && shmctl(id, IPC_STAT, &status))
        return -errno;
    if (at && meets_runtime(start, status.shm_segsz)) {
        if (!(flags & SHM_REMAP))
            return -EINVAL;
        return refuse_place(start, status.shm_segsz, EINVAL);
    }
    return pointers_remapped(result((long)shmat(id, at, flags)));
}

LINUX_CALL(shmdt, const void *at)
{
    return pointers_remapped(result(shmdt(at)));
}

LINUX_CALL(shmctl, int id, int command, struct shmid_ds *status)
{
    if (command == IPC_INFO || command == SHM_INFO)
        writable(status, command == IPC_INFO ? sizeof(struct shminfo) : sizeof(struct shm_info));
    if (command == IPC_STAT || command == SHM_STAT || command == SHM_STAT_ANY)
        OUT(status);
    return result(shmctl(id, command, command == IPC_SET ? IN(status) : status));
}
