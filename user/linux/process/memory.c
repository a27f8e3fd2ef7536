/* Memory mappings, the program break and System V shared memory. The C library's flags have Linux's values.
 *
 * The *runtime's area* holds its first stack, the startup block, the pages that servers read, the IPC buffers and its
 * heap. Released programs fix where that is, but Linux has nothing there, and the thread sanitizer relies on that: it
 * rejects a mapping in those addresses, and then reserves them all. So these rules hold for every guest:
 * - Its own /proc/PID/maps does not list the area.
 * - A fixed reservation, which is private, anonymous and inaccessible, leaves the area out. So does munmap.
 * - No other mapping is placed there. */
#include <abi/address_space.h>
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

static uint64_t area_start(void)
{
    return os_startup()->stack_low - PAGE_BYTES;
}

/* False for an invalid length, which the C library rejects. */
bool meets_runtime_area(uint64_t at, uint64_t bytes)
{
    return at < AREA_END && bytes && bytes < USER_ADDRESSES - at && at + bytes > area_start();
}

/* Applies `change` to the parts of a range that lie below and above the area. */
static long around_area(uint64_t at, uint64_t bytes, long (*change)(void *at, size_t bytes))
{
    if (at % PAGE_BYTES)
        return -EINVAL;
    const long error = at < area_start() ? change((void *)at, area_start() - at) : 0;
    return error || at + bytes <= AREA_END ? error : change((void *)AREA_END, at + bytes - AREA_END);
}

static long map(void *at, size_t bytes, unsigned protection, int flags, int fd, off_t offset)
{
    const long start = result((long)mmap(at, bytes, (int)protection, flags, fd, offset));
    if (start < 0 && (flags & (MAP_GROWSDOWN | MAP_HUGETLB)))
        return unsupported((int)-start, "flags", (unsigned)flags & (MAP_GROWSDOWN | MAP_HUGETLB));
    if (start >= 0 && (flags & (MAP_ANONYMOUS | MAP_FIXED)) != MAP_ANONYMOUS)
        mapped_files_set((uint64_t)start, bytes, flags & MAP_ANONYMOUS ? -1 : fd, (uint64_t)offset);
    return pointers_remapped(start);
}

static long reserve(void *at, size_t bytes)
{
    const long start = map(at, bytes, PROT_NONE, RESERVATION, -1, 0);
    return start < 0 ? start : 0;
}

LINUX_CALL(mmap, void *at, size_t bytes, unsigned protection, int flags, int fd, off_t offset)
{
    if (!meets_runtime_area((uint64_t)at, bytes))
        return map(at, bytes, protection, flags, fd, offset);
    if (flags & MAP_FIXED_NOREPLACE)
        return -EEXIST;
    if (!(flags & MAP_FIXED))
        return map(NULL, bytes, protection, flags, fd, offset);
    if (protection != PROT_NONE || (flags & ~MAP_NORESERVE) != RESERVATION)
        return unsupported(ENOMEM, "address", STARTUP_VA);
    const long error = around_area((uint64_t)at, bytes, reserve);
    return error ? error : (long)at;
}

static long unmap(void *at, size_t bytes)
{
    if ((uint64_t)at % PAGE_BYTES == 0 && bytes && ((uint64_t)at | bytes) < USER_ADDRESSES)
        mapped_files_set((uint64_t)at, bytes, -1, 0); /* before another thread can map the range */
    return pointers_remapped(result(munmap(at, bytes)));
}

LINUX_CALL(munmap, void *at, size_t bytes)
{
    return meets_runtime_area((uint64_t)at, bytes) ? around_area((uint64_t)at, bytes, unmap) : unmap(at, bytes);
}

LINUX_CALL(mprotect, void *at, size_t bytes, unsigned protection)
{
    return pointers_remapped(result(mprotect(at, bytes, (int)protection)));
}

/* There are no protection keys. */
LINUX_CALL(pkey_mprotect, void *at, size_t bytes, unsigned protection, int key)
{
    return key == -1 ? linux_mprotect(at, bytes, protection) : -EINVAL;
}

LINUX_CALL(msync, void *at, size_t bytes, int flags)
{
    return result(msync(at, bytes, flags));
}

LINUX_CALL(madvise, void *at, size_t bytes, int advice)
{
    const long error = result(madvise(at, bytes, advice));
    return error == -EINVAL && madvise(NULL, 0, advice) ? unsupported(EINVAL, "advice", (unsigned)advice) : error;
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
    if ((flags & MREMAP_FIXED) && meets_runtime_area((uint64_t)to, new_bytes))
        return unsupported(ENOMEM, "address", STARTUP_VA);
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
    if (meets_runtime_area((uint64_t)at, PAGE_BYTES))
        return unsupported(EINVAL, "address", STARTUP_VA);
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
