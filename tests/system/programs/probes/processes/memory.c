/* Mappings, advice and locked memory. */
#include "process_probes.h"

static int file_of_pages(int flags)
{
    close(creat("file", 0600));
    truncate("file", 4 * PAGE);
    return open("file", flags);
}

GROUP(mmap)
{
    char *p = pages(4, RW);
    EACH (fd, -1, 99, STDIN_FILENO, open(".", O_RDONLY), file_of_pages(O_RDONLY), file_of_pages(O_WRONLY),
          file_of_pages(O_RDWR), open("/dev/zero", O_RDWR)) {
        OK(mmap(NULL, PAGE, RW, MAP_PRIVATE, fd, 0));
        OK(mmap(NULL, PAGE, PROT_READ, MAP_SHARED, fd, 0));
        OK(mmap(NULL, 0, RW, MAP_PRIVATE, fd, 0));
        OK(mmap(NULL, PAGE, RW, ZEROS, fd, 0));
    }
    EACH (flags, MAP_32BIT, MAP_LOCKED, MAP_NORESERVE, MAP_POPULATE, MAP_STACK, MAP_FIXED, MAP_FIXED_NOREPLACE) {
        OK(mmap(p, PAGE, RW, ZEROS | flags, -1, 0));
        OK(mmap(p, -PAGE, RW, ZEROS | (flags & ~MAP_LOCKED), -1, 0));
    }
    OK(mmap(p + 1, PAGE, RW, ZEROS | MAP_FIXED, -1, 0));
    OK(mmap(NULL, PAGE, RW, MAP_ANONYMOUS, -1, 0));
    OK(mmap(NULL, PAGE, RW, ZEROS, -1, 1));
    OK(mmap(NULL, PAGE, RW, MAP_SHARED, file_of_pages(O_RDONLY), 0));
    OK(mmap(NULL, PAGE, RW, MAP_SHARED_VALIDATE | 0x400, file_of_pages(O_RDWR), 0));
    OK(mmap(NULL, 2 * PAGE, RW, MAP_SHARED, file_of_pages(O_RDWR), -PAGE));
    OK(mmap((void *)-PAGE, PAGE, RW, ZEROS | MAP_FIXED, -1, 0));
    P(mprotect(mmap(NULL, PAGE, PROT_READ, MAP_SHARED, file_of_pages(O_RDONLY), 0), PAGE, RW));
    P(mprotect(p, PAGE, 0x100));
    P(mprotect(p, PAGE, RW | 8));
    P(munmap(p + 1, PAGE));
    P(munmap(p, 0));
    P(munmap(p, -PAGE));
    P(munmap((void *)(-2 * PAGE), PAGE));
    P(munmap(p, 1));
    P(munmap(p, 1));
}

GROUP(ranges)
{
    unsigned char resident[4];
    char *p = pages(3, RW);
    munmap(p + PAGE, PAGE);
    const long ranges[][2] = {{0, 0}, {0, 1}, {1, 1}, {PAGE, 0}, {PAGE, 1}, {0, 3 * PAGE}};
    EACH (range, 0, 1, 2, 3, 4, 5) {
        char *at = p + ranges[range][0];
        const size_t bytes = ranges[range][1];
        P(mprotect(at, bytes, RW));
        P(msync(at, bytes, MS_SYNC));
        P(madvise(at, bytes, MADV_NORMAL));
        P(madvise(at, bytes, MADV_DONTNEED));
        P(mincore(at, bytes, resident));
        P(mlock(at, bytes));
        P(munlock(at, bytes));
    }
    P(madvise(p, -PAGE, MADV_NORMAL));
    P(mprotect(p, -PAGE, RW));
    P(munlock(p, -PAGE));
    P(mincore(p, -PAGE, resident));
    LINUX(mincore(p, 1, bad));
    P(msync(p, 1, MS_SYNC | MS_ASYNC));
    P(msync(p, 1, 8));
    P(msync(p, 1, 0));
    LINUX_FIXED(0, RAW(pkey_mprotect, p, PAGE, RW, -1));
}

GROUP(mremap)
{
    char *p = pages(8, RW);
    *p = 7;
    OK(mremap(p + 1, PAGE, PAGE, 0));
    OK(mremap(p, PAGE, 0, 0));
    OK(mremap(p, 0, PAGE, MREMAP_MAYMOVE));
    OK(mremap(p, PAGE, PAGE, 64));
    OK(mremap(p, PAGE, 2 * PAGE, 0));
    OK(mremap(p, PAGE, PAGE, MREMAP_FIXED, p + PAGE));
    OK(mremap(p, 2 * PAGE, 2 * PAGE, MREMAP_FIXED | MREMAP_MAYMOVE, p + PAGE));
    OK(mremap(p, PAGE, PAGE, MREMAP_FIXED | MREMAP_MAYMOVE, p + PAGE));
    P(p[PAGE]);
    OK(mremap(p, PAGE, 2 * PAGE, MREMAP_MAYMOVE));
    OK(mremap(p + 2 * PAGE, 4 * PAGE, PAGE, 0));
    OK(mremap(p + 2 * PAGE, 2 * PAGE, 3 * PAGE, MREMAP_MAYMOVE));
    OK(mremap(p + 2 * PAGE, PAGE, 3 * PAGE, 0));
}

GROUP(advice)
{
    char *shared = mmap(NULL, PAGE, RW, MAP_SHARED | MAP_ANONYMOUS, -1, 0), *locked = pages(1, RW);
    char *file = mmap(NULL, PAGE, PROT_READ, MAP_PRIVATE, file_of_pages(O_RDWR), 0);
    mlock(locked, PAGE);
    *shared = *locked = 1;
    EACH (advice, -1, MADV_RANDOM, MADV_WILLNEED, MADV_DONTNEED, MADV_FREE, MADV_DONTFORK, MADV_DOFORK, MADV_DONTDUMP,
          MADV_WIPEONFORK, MADV_KEEPONFORK, MADV_COLD, MADV_PAGEOUT, MADV_POPULATE_READ, MADV_POPULATE_WRITE) {
        P(madvise(pages(1, RW), PAGE, advice));
        P(madvise(bad, PAGE, advice));
        P(madvise(shared, PAGE, advice));
        P(madvise(file, PAGE, advice));
        P(madvise(locked, PAGE, advice));
    }
    P(*shared);
    P(*locked);
}

GROUP(advice_at_fork)
{
    char *p = memset(pages(6, RW), 1, 6 * PAGE);
    P(madvise(p, 4 * PAGE, MADV_WIPEONFORK));
    P(madvise(p + PAGE, PAGE, MADV_KEEPONFORK));
    P(madvise(p + 4 * PAGE, PAGE, MADV_DONTFORK));
    mremap(p + 2 * PAGE, PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, p + 5 * PAGE);
    memset(mmap(p + 2 * PAGE, 2 * PAGE, RW, ZEROS | MAP_FIXED, -1, 0), 2, 2 * PAGE);
    IN_CHILD
    {
        P(p[0]);
        P(p[PAGE]);
        P(p[2 * PAGE]);
        P(p[3 * PAGE]);
        P(msync(p + 4 * PAGE, PAGE, 0));
        P(p[5 * PAGE]);
        P(*p = 3, outcome(START(*p)));
    }
    P(p[0]);
    P(p[4 * PAGE]);
}

GROUP(locking)
{
    char *p = pages(8, RW);
    become(ALICE);
    P(setrlimit(RLIMIT_MEMLOCK, LIMIT(4 * PAGE, 4 * PAGE)));
    P(mlock(p, 5 * PAGE));
    P(mlock(p, 3 * PAGE));
    P(mlock(p, 4 * PAGE));
    P(mlock(p + 4 * PAGE, 1));
    P(msync(p, PAGE, MS_INVALIDATE));
    OK(mmap(NULL, PAGE, RW, ZEROS | MAP_LOCKED, -1, 0));
    OK(mremap(p, 4 * PAGE, 5 * PAGE, MREMAP_MAYMOVE));
    IN_CHILD
    {
        P(mlock(p + 4 * PAGE, 4 * PAGE));
    }
    P(munlock(p + PAGE, 1));
    P(mlock2(p + 4 * PAGE, 1, MLOCK_ONFAULT));
    P(mlock2(p, 1, 2));
    P(munmap(p, PAGE));
    P(mlock(p + 5 * PAGE, 1));
    P(munlockall());
    P(mlock(bad, 1));
    EACH (flags, 0, 8, MCL_ONFAULT, MCL_CURRENT, MCL_FUTURE) {
        P(mlockall(flags));
    }
    OK(pages(8, RW));
    IN_CHILD
    {
        OK(pages(8, RW));
    }
    P(munlockall());
    OK(pages(8, RW));
    P(setrlimit(RLIMIT_MEMLOCK, LIMIT(0, 0)));
    P(mlock(p + PAGE, 1));
    P(mlockall(MCL_FUTURE));
    P(mlockall(0));
    OK(mmap(NULL, PAGE, RW, ZEROS | MAP_LOCKED, -1, 0));
}

GROUP(memfd)
{
    char name[251] = "";
    struct stat status;
    memset(name, 'a', 250);
    OK(memfd_create(name, 0));
    OK(memfd_create(name + 1, 0));
    OK(memfd_create("", 0x100));
    LINUX(memfd_create(bad, 0));
    P(fcntl(memfd_create("a/b", MFD_CLOEXEC), F_GETFD));
    P(fstat(memfd_create("", 0), &status));
    P(status.st_nlink);
    FIXED(511, status.st_mode & 0777);
}
