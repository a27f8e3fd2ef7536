/* Address spaces as loaders, runtimes and databases use them. Cases named mapped_* use the file $TEST_FILE. */
#include "test.h"

#include <sys/shm.h>

#define PAGE      ((size_t)4096)
#define WRITABLE  (PROT_READ | PROT_WRITE)
#define ANONYMOUS (MAP_PRIVATE | MAP_ANONYMOUS)

static char *map(size_t bytes, int protection, int flags, int fd)
{
    char *at = mmap(NULL, bytes, protection, flags, fd, 0);
    CHECK(at != MAP_FAILED);
    return at;
}

static const char *file_name(void)
{
    return getenv("TEST_FILE") ? getenv("TEST_FILE") : "file";
}

/* Page n is filled with 'a' + n. */
static int file_of_pages(size_t pages)
{
    char page[PAGE];
    unlink(file_name());
    int fd = open(file_name(), O_RDWR | O_CREAT, 0644);
    CHECK(fd >= 0);
    for (size_t i = 0; i < pages; i++)
        CHECK(write(fd, memset(page, 'a' + (int)i, PAGE), PAGE) == PAGE);
    CHECK(fsync(fd) == 0);
    return fd;
}

static char byte_at(int fd, size_t offset)
{
    char byte;
    CHECK(pread(fd, &byte, 1, (off_t)offset) == 1);
    return byte;
}

static void exit_with(int number)
{
    _exit(number);
}

/* The signal that an access raises, or 0. */
static int signal_of_access(volatile char *at, bool store)
{
    pid_t pid = fork();
    if (pid)
        return WEXITSTATUS(status_of(pid, 0));
    signal(SIGSEGV, exit_with);
    signal(SIGBUS, exit_with);
    char byte = *at;
    if (store)
        *at = byte;
    _exit(0);
}

static void a_terabyte_is_reserved_and_forked(void)
{
    const size_t bytes = 1ull << 40;
    char *at = map(bytes, PROT_NONE, ANONYMOUS | MAP_NORESERVE, -1), *middle = at + bytes / 2;
    CHECK(mprotect(middle, PAGE, WRITABLE) == 0);
    *middle = 7;
    CHECK(mprotect(at, bytes, PROT_NONE) == 0 && signal_of_access(middle, false) == SIGSEGV);
    pid_t pid = fork();
    CHECK(mprotect(at, bytes, PROT_READ) == 0 && *middle == 7 && at[bytes - 1] == 0);
    CHECK(madvise(at, bytes, MADV_DONTNEED) == 0 && *middle == 0 && munmap(at, bytes) == 0);
    CHECK(!pid || status_of(pid, 0) == 0);
}

static void generations_keep_their_own_pages(void)
{
    enum { PAGES = 600, GENERATIONS = 4 };
    int ends[2];
    char *at = map(PAGES * PAGE, WRITABLE, ANONYMOUS, -1), generation = 0;
    for (size_t i = 0; i < PAGES; i++)
        at[i * PAGE] = 1;
    pid_t pid = 0;
    while (generation < GENERATIONS) {
        pid = fork();
        if (pid != 0)
            break;
        generation++;
    }
    CHECK(pid >= 0 && pipe(ends) == 0 && write(ends[1], &generation, 1) == 1);
    CHECK(read(ends[0], at + PAGE + 1, 1) == 1); /* a system call stores, too */
    for (size_t i = (size_t)generation; i < PAGES; i += GENERATIONS + 2)
        at[i * PAGE] = 2;
    CHECK(!pid || status_of(pid, 0) == 0);
    for (size_t i = 0; i < PAGES; i++)
        CHECK(at[i * PAGE] == (i % (GENERATIONS + 2) == (size_t)generation ? 2 : 1));
    CHECK(at[PAGE + 1] == generation);
}

static void code_is_written_in_place(void)
{
    char *at = map(PAGE, WRITABLE | PROT_EXEC, ANONYMOUS, -1);
    memcpy(at, "\xb8\x2a\0\0\0\xc3", 6); /* return 42 */
    CHECK(((int (*)(void))at)() == 42 && mprotect(at, PAGE, PROT_READ) == 0);
    CHECK(mprotect(at, PAGE, WRITABLE | PROT_EXEC) == 0);
    at[1] = 43;
    CHECK(((int (*)(void))at)() == 43);
}

static void mappings_grow_and_move(void)
{
    char *at = map(4 * PAGE, WRITABLE, ANONYMOUS, -1), *other = map(8 * PAGE, PROT_NONE, ANONYMOUS, -1);
    memset(at, 5, 4 * PAGE);
    CHECK(mprotect(at + PAGE, PAGE, PROT_READ) == 0 && mprotect(at + PAGE, PAGE, WRITABLE) == 0);
    FAILS(mremap(at, 2 * PAGE, 3 * PAGE, 0), ENOMEM);
    CHECK(mremap(at, 4 * PAGE, 2 * PAGE, 0) == at && mremap(at, 2 * PAGE, 3 * PAGE, 0) == at);
    CHECK(at[PAGE] == 5 && at[2 * PAGE] == 0);
    pid_t pid = fork();
    CHECK(mremap(at, 3 * PAGE, 4 * PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, other + PAGE) == other + PAGE);
    CHECK(signal_of_access(at, false) == SIGSEGV && other[2 * PAGE]++ == 5 && other[4 * PAGE] == 0);
    FAILS(mremap(at, PAGE, 2 * PAGE, MREMAP_MAYMOVE), EFAULT);
    at = mremap(other + PAGE, 4 * PAGE, 8 << 20, MREMAP_MAYMOVE);
    CHECK(at != MAP_FAILED && at[0] == 5 && at[PAGE] == 6 && at[(8 << 20) - 1] == 0);
    CHECK(!pid || status_of(pid, 0) == 0);
}

/* Random changes, checked against a model that has one byte for each page. */
static void mappings_agree_with_a_model(void)
{
    enum { PAGES = 256 };
    char model[PAGES] = {0}, *base = map(PAGES * PAGE, WRITABLE, ANONYMOUS, -1);
    bool absent[PAGES] = {0};
    for (int step = 0; step < 3000; step++) {
        size_t first = (size_t)rand() % PAGES, count = 1 + (size_t)rand() % (PAGES - first) % 9;
        char *at = base + first * PAGE;
        bool whole = !memchr(absent + first, true, count);
        int choice = rand() % 4;
        if (choice == 0)
            CHECK(munmap(at, count * PAGE) == 0);
        if (choice == 1)
            CHECK(mmap(at, count * PAGE, WRITABLE, ANONYMOUS | MAP_FIXED, -1, 0) == at);
        if (choice < 2) {
            memset(absent + first, choice == 0, count);
            memset(model + first, 0, count);
            continue;
        }
        CHECK((mprotect(at, count * PAGE, choice == 2 ? PROT_NONE : WRITABLE) == 0) == whole);
        for (size_t i = 0; whole && choice == 3 && i < count; i++)
            CHECK(at[i * PAGE]++ == model[first + i]++);
    }
}

static void twenty_thousand_mappings(void)
{
    enum { COUNT = 20000 };
    static char *at[COUNT];
    for (int i = 0; i < COUNT; i++)
        at[i] = map(PAGE, i % 2 ? PROT_READ : WRITABLE, ANONYMOUS, -1);
    for (int i = 0; i < COUNT; i += 2)
        CHECK(munmap(at[i], PAGE) == 0);
    for (int i = 0; i < COUNT; i += 2) {
        at[i] = map(i % 100 ? PAGE : 2 * PAGE, WRITABLE, ANONYMOUS, -1);
        if (i % 100 == 0)
            memcpy(at[i] + PAGE, &i, sizeof i);
    }
    for (int i = 0; i < COUNT; i += 100)
        CHECK(memcmp(at[i] + PAGE, &i, sizeof i) == 0 && at[i + 1][0] == 0);
}

static void segments_are_shared_by_key(void)
{
    struct shmid_ds status;
    key_t key = getpid();
    FAILS(shmget(key, 100, 0600), ENOENT);
    int id = shmget(key, 3 * PAGE + 1, IPC_CREAT | IPC_EXCL | 0600);
    char *at = shmat(id, NULL, 0);
    CHECK(id >= 0 && at != MAP_FAILED && at[3 * PAGE] == 0);
    FAILS(shmget(key, 100, IPC_CREAT | IPC_EXCL | 0600), EEXIST);
    FAILS(shmget(key, 5 * PAGE, 0), EINVAL);
    pid_t pid = fork();
    if (!pid) {
        char *again = shmat(shmget(key, 0, 0), NULL, 0);
        CHECK(again != MAP_FAILED && shmctl(id, IPC_STAT, &status) == 0 && status.shm_nattch == 3);
        again[3 * PAGE] = 9;
        _exit(0);
    }
    CHECK(status_of(pid, 0) == 0 && at[3 * PAGE] == 9 && shmctl(id, IPC_STAT, &status) == 0);
    CHECK(status.shm_nattch == 1 && status.shm_segsz == 3 * PAGE + 1 && status.shm_cpid == getpid());
    CHECK(shmctl(id, IPC_RMID, NULL) == 0 && at[3 * PAGE] == 9);
    FAILS(shmget(key, 0, 0), ENOENT);
    CHECK(shmdt(at) == 0 && signal_of_access(at + 3 * PAGE, false) == SIGSEGV);
    FAILS(shmdt(at), EINVAL);
}

static void memory_files_have_a_name_or_none(void)
{
    char name[32], path[48];
    snprintf(name, sizeof name, "/test-mapping-%d", (int)getpid());
    snprintf(path, sizeof path, "/dev/shm%s", name);
    const int files[] = {shm_open(name, O_RDWR | O_CREAT, 0600), memfd_create("test", MFD_CLOEXEC)};
    CHECK(access(path, F_OK) == 0 && shm_unlink(name) == 0);
    for (int i = 0; i < 2; i++) {
        CHECK(write(files[i], "x", 1) == 1 && ftruncate(files[i], 1 << 30) == 0);
        char *one = map(1 << 30, WRITABLE, MAP_SHARED, files[i]), *two = map(1 << 30, PROT_READ, MAP_SHARED, files[i]);
        CHECK(close(files[i]) == 0);
        one[1 << 29] = 3;
        CHECK(two[1 << 29] == 3 && two[0] == 'x');
    }
}

static void mapped_as_by_a_dynamic_loader(void)
{
    int fd = file_of_pages(6);
    char *at = map(10 * PAGE, PROT_READ, MAP_PRIVATE | MAP_DENYWRITE, fd);
    CHECK(mmap(at + PAGE, 2 * PAGE, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_FIXED, fd, PAGE) == at + PAGE);
    CHECK(mmap(at + 5 * PAGE, 2 * PAGE, WRITABLE, MAP_PRIVATE | MAP_FIXED, fd, 4 * PAGE) == at + 5 * PAGE);
    CHECK(mmap(at + 7 * PAGE, 3 * PAGE, WRITABLE, ANONYMOUS | MAP_FIXED, -1, 0) == at + 7 * PAGE);
    FAILS(mmap(at, PAGE, PROT_READ, ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0), EEXIST);
    CHECK(at[0] == 'a' && at[2 * PAGE] == 'c' && at[5 * PAGE] == 'e' && at[9 * PAGE] == 0);
    at[5 * PAGE] = at[6 * PAGE] = '!';
    CHECK(mprotect(at + 5 * PAGE, PAGE, PROT_READ) == 0 && signal_of_access(at + 5 * PAGE, true) == SIGSEGV);
    CHECK(at[5 * PAGE] == '!' && at[5 * PAGE + 1] == 'e' && at[4 * PAGE] == 'e' && byte_at(fd, 4 * PAGE) == 'e');
    CHECK(madvise(at + 6 * PAGE, PAGE, MADV_DONTNEED) == 0 && at[6 * PAGE] == 'f');
    CHECK(munmap(at + PAGE, PAGE) == 0 && at[0] == 'a' && at[2 * PAGE] == 'c');
}

static void mapped_header_and_written_record_both_survive(void)
{
    int fd = file_of_pages(1);
    char *at = map(PAGE, WRITABLE, MAP_SHARED, fd);
    at[0] = at[200] = 1;
    CHECK(pwrite(fd, "r", 1, 100) == 1 && fsync(fd) == 0 && munmap(at, PAGE) == 0);
    CHECK(byte_at(fd, 0) == 1 && byte_at(fd, 100) == 'r' && byte_at(fd, 200) == 1);
}

static void mapped_file_is_coherent(void)
{
    int fd = file_of_pages(2);
    char *at = map(2 * PAGE, PROT_READ, MAP_SHARED, fd);
    CHECK(at[5] == 'a' && pwrite(fd, "w", 1, 5) == 1 && at[5] == 'w' && mprotect(at, 2 * PAGE, WRITABLE) == 0);
    for (char round = 0; round < 3; round++) {
        at[PAGE] = round;
        CHECK(byte_at(fd, PAGE) == round);
    }
    CHECK(ftruncate(fd, 10) == 0 && at[9] == 'a' && at[10] == 0 && signal_of_access(at + PAGE, false) == SIGBUS);
    CHECK(ftruncate(fd, 3 * PAGE) == 0 && at[PAGE] == 0 && pwrite(fd, "x", 1, 2 * PAGE) == 1);
    at = mremap(at, 2 * PAGE, 3 * PAGE, MREMAP_MAYMOVE);
    CHECK(at != MAP_FAILED && at[2 * PAGE] == 'x');
    CHECK(write(open(file_name(), O_WRONLY | O_TRUNC | O_APPEND), "new", 3) == 3 && strcmp(at, "new") == 0);
}

static void mapped_beyond_its_end_and_grown(void)
{
    int fd = file_of_pages(1);
    char *at = map(2ull << 30, PROT_READ, MAP_SHARED, fd);
    CHECK(at[0] == 'a' && signal_of_access(at + PAGE, false) == SIGBUS);
    CHECK(pwrite(fd, "grown", 5, 3 << 20) == 5 && strcmp(at + (3 << 20), "grown") == 0 && at[PAGE] == 0);
}

static void mapped_stores_outlive_a_killed_process(void)
{
    int fd = file_of_pages(1);
    pid_t pid = fork();
    if (!pid) {
        map(PAGE, WRITABLE, MAP_SHARED, open(file_name(), O_RDWR))[7] = 'k';
        raise(SIGKILL);
    }
    CHECK(WTERMSIG(status_of(pid, 0)) == SIGKILL && byte_at(fd, 7) == 'k');
}

#ifdef __shoal__
/* POSIX leaves this open, and Linux shows the change. */
static void mapped_privately_it_never_changes(void)
{
    int fd = file_of_pages(2);
    char *first = map(2 * PAGE, PROT_READ, MAP_PRIVATE, fd);
    CHECK(pwrite(fd, "1", 1, 0) == 1);
    char *second = map(2 * PAGE, PROT_READ, MAP_PRIVATE, fd), *shared = map(PAGE, WRITABLE, MAP_SHARED, fd);
    shared[0] = '2';
    char *third = map(2 * PAGE, PROT_READ, MAP_PRIVATE, fd);
    CHECK(ftruncate(fd, 0) == 0 && first[0] == 'a' && second[0] == '1' && third[0] == '2' && first[PAGE] == 'b');
}
#endif

/* A command writes 'r' at offset 100 while the page has stores on both sides of it. */
int store_around(const char *command)
{
    int fd = file_of_pages(1);
    char *at = map(PAGE, WRITABLE, MAP_SHARED, fd);
    at[0] = at[200] = '!';
    CHECK(system(command) == 0 && msync(at, PAGE, MS_SYNC) == 0 && at[100] == 'r' && at[200] == '!');
    return munmap(at, PAGE);
}

/* Nothing writes these stores back but the system. */
int store_and_die(void)
{
    char *at = map(3 * PAGE, WRITABLE, MAP_SHARED, file_of_pages(3));
    at[0] = at[2] = at[3 * PAGE - 1] = '!';
    CHECK(pwrite(open(file_name(), O_WRONLY), "w", 1, 1) == 1);
    return raise(SIGKILL);
}

/* A store that does not fit is refused until a command has made room. Those before it are committed. */
int store_when_full(const char *command)
{
    const size_t bytes = 2 << 20;
    char *at = map(bytes, WRITABLE, MAP_SHARED, open(file_name(), O_RDWR));
    const pid_t child = fork();
    if (!child) {
        signal(SIGBUS, exit_with);
        memset(at, '!', bytes);
        _exit(0);
    }
    CHECK(WEXITSTATUS(status_of(child, 0)) == SIGBUS && msync(at, bytes, MS_SYNC) == 0 && system(command) == 0);
    for (size_t i = 0; i < bytes; i++)
        if (!at[i])
            at[i] = '!';
    return munmap(at, bytes);
}

const struct test_case mapping_cases[] = {
    CASE(a_terabyte_is_reserved_and_forked),
    CASE(generations_keep_their_own_pages),
    CASE(code_is_written_in_place),
    CASE(mappings_grow_and_move),
    CASE(mappings_agree_with_a_model),
    CASE(twenty_thousand_mappings),
    CASE(segments_are_shared_by_key),
    CASE(memory_files_have_a_name_or_none),
    CASE(mapped_as_by_a_dynamic_loader),
    CASE(mapped_header_and_written_record_both_survive),
    CASE(mapped_file_is_coherent),
    CASE(mapped_beyond_its_end_and_grown),
    CASE(mapped_stores_outlive_a_killed_process),
#ifdef __shoal__
    CASE(mapped_privately_it_never_changes),
#endif
    {0},
};
