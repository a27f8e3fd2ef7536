/* process_vm_readv(2), and `mem`, `auxv` and `task` of proc(5). */
#include "tracing_checks.h"

#include <dirent.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>

#define PAGE 4096l

static char text[16] = "parent";
static const char constant[] = "constant";

static void change_text(void)
{
    strcpy(text, "the child");
}

static void pieces(void)
{
    char first[4] = "", second[16] = "";
    const pid_t pid = start(change_text, NULL);
    const struct iovec local[] = {{first, 2}, {NULL, 0}, {second, 15}}, remote[] = {{text + 4, 5}, {text, 3}};
    CHECK(process_vm_readv(pid, local, 3, remote, 2, 0) == 8 && !strcmp(first, "ch") && !strcmp(second, "ildthe"));
    CHECK(write_to(pid, text, "our", 3) == 3 && read_from(pid, text, second, 10) == 10);
    CHECK(!strcmp(second, "our child") && !strcmp(text, "parent"));
    FAILS(process_vm_readv(pid, local, 3, remote, 2, 1), EINVAL);
    FAILS(process_vm_readv(pid, local, 3, remote, 1025, 0), EINVAL);
    FAILS(read_from(pid, NULL, second, 1), EFAULT);
    FAILS(read_from(pid, (void *)-PAGE, second, 1), EFAULT);
    FAILS(read_from(pid, text, NULL, 1), EFAULT);
    FAILS(write_to(pid, constant, "x", 1), EFAULT);
    CHECK(kill(pid, SIGKILL) == 0 && status_of(pid) == SIGKILL);
    FAILS(read_from(pid, text, second, 1), ESRCH);
}

static void long_range(void)
{
    enum { BYTES = 6 << 20 };
    static char copy[BYTES + PAGE];
    char *at = mmap(NULL, sizeof copy, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    for (int i = 0; i < BYTES; i++)
        at[i] = (char)(i % 251);
    munmap(at + BYTES, PAGE);
    const pid_t pid = start(NULL, NULL);
    CHECK(write_to(pid, at + 1, at, BYTES) == BYTES - 1);
    CHECK(read_from(pid, at + 1, copy, sizeof copy) == BYTES - 1 && memcmp(copy, at, BYTES - 1) == 0);
}

/* Nobody has touched these pages. */
static void mapped_file(void)
{
    enum { FAR = 4 << 20 };
    char name[] = "mapped-XXXXXX", got[4] = "";
    const int fd = mkstemp(name);
    CHECK(fd >= 0 && pwrite(fd, "far", 3, FAR) == 3 && fsync(fd) == 0);
    const char *shared = mmap(NULL, FAR + 2 * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    const char *guarded = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, open(name, O_RDONLY), 0);
    unlink(name);
    const pid_t pid = start(NULL, NULL);
    CHECK(read_from(pid, shared + FAR, got, 3) == 3 && !strcmp(got, "far"));
    CHECK(write_to(pid, shared + PAGE, "new", 3) == 3 && pread(fd, got, 3, PAGE) == 3 && !strcmp(got, "new"));
    FAILS(read_from(pid, shared + FAR + PAGE, got, 1), EFAULT);
    FAILS(pwrite(open_proc(pid, "mem", O_RDWR), "x", 1, (off_t)guarded), EIO);
}

static void memory_file(void)
{
    char got[16] = "", on_stack[] = "stack";
    const pid_t pid = start(change_text, NULL);
    const int fd = dup(open_proc(pid, "mem", O_RDWR));
    CHECK(fd >= 0 && pread(fd, got, 10, (off_t)text) == 10 && !strcmp(got, "the child"));
    CHECK(lseek(fd, (off_t)on_stack, SEEK_SET) == (off_t)on_stack && write(fd, "S", 1) == 1);
    CHECK(read(fd, got, 5) == 5 && !strcmp(got, "tack") && lseek(fd, 0, SEEK_CUR) == (off_t)on_stack + 6);
    CHECK(pwrite(fd, "K", 1, (off_t)constant) == 1 && read_from(pid, constant, got, 9) == 9);
    CHECK(!strcmp(got, "Konstant") && *(const volatile char *)constant == 'c');
    CHECK(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1 << 24, 1 << 24}) == 0); /* An address is no size. */
    CHECK(pwrite(fd, "s", 1, (off_t)on_stack) == 1);
    FAILS(pread(fd, got, 1, 0), EIO);
    FAILS(pwrite(open_proc(pid, "mem", O_RDONLY), "x", 1, (off_t)text), EBADF);
    CHECK(kill(pid, SIGKILL) == 0 && status_of(pid) == SIGKILL && pread(fd, got, 1, (off_t)text) == 0);
}

/* The bytes of the range that smaps shows with the flag dd, which gdb's gcore leaves out. */
static size_t undumped_bytes(pid_t pid, const char *at, size_t bytes)
{
    FILE *smaps = fdopen(open_proc(pid, "smaps", O_RDONLY), "r");
    const unsigned long low = (unsigned long)at, high = low + bytes;
    unsigned long start = 0, end = 0, first, second;
    size_t sum = 0;
    char line[1024];
    CHECK(smaps);
    while (fgets(line, sizeof line, smaps)) {
        if (sscanf(line, "%lx-%lx ", &first, &second) == 2) {
            CHECK(first >= end && second > first);
            start = first;
            end = second;
        } else if (strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " dd") && start < high && end > low) {
            sum += MIN(end, high) - MAX(start, low);
        }
    }
    fclose(smaps);
    return sum;
}

static void undumped_ranges(void)
{
    char *area = mmap(NULL, 8 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(madvise(area + PAGE, 5 * PAGE, MADV_DONTDUMP) == 0 && madvise(area + 2 * PAGE, PAGE, MADV_DODUMP) == 0);
    CHECK(mprotect(area + 4 * PAGE, 4 * PAGE, PROT_READ) == 0);
    const pid_t pids[] = {getpid(), start(NULL, NULL)};
    for (int i = 0; i < 2; i++)
        for (int page = 0; page < 8; page++)
            CHECK(undumped_bytes(pids[i], area + page * PAGE, PAGE) == ("-d-ddd--"[page] == 'd' ? PAGE : 0));
}

static void auxiliary_vector(void)
{
    char own[1024], other[1024];
    const ssize_t bytes = read(open_proc(getpid(), "auxv", O_RDONLY), own, sizeof own);
    CHECK(bytes > 0 && read(open_proc(start(NULL, NULL), "auxv", O_RDONLY), other, sizeof other) == bytes);
    CHECK(memcmp(own, other, (size_t)bytes) == 0);
}

static void *rest(void *unused)
{
    pause();
    return NULL;
}

static void add_thread(void)
{
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, rest, NULL) == 0 && pthread_setname_np(thread, "second") == 0);
}

static void threads(void)
{
    const pid_t pid = start(add_thread, NULL);
    DIR *list = fdopendir(open_proc(pid, "task", O_RDONLY));
    int count = 0;
    while (list) {
        const struct dirent *entry = readdir(list);
        if (!entry)
            break;
        const pid_t id = atoi(entry->d_name);
        if (!id)
            continue;
        count++;
        CHECK(status_has(id, "\nTgid:\t%d\n", pid) && status_has(id, "\nPid:\t%d\n", id));
        CHECK(status_has(id, "Name:\tsecond\n") == (id != pid));
        CHECK(read_from(id, text, &(char){0}, 1) == 1);
    }
    CHECK(count == 2 && closedir(list) == 0);
}

static void forbid_dumps(void)
{
    prctl(PR_SET_DUMPABLE, 0);
}

static void keep_saved_id(void)
{
    CHECK(getuid() || (setgid(NOBODY) == 0 && setresuid(NOBODY, NOBODY, 0) == 0));
}

static void ids(void)
{
    const bool is_root = getuid() == 0;
    const pid_t root = start(NULL, NULL), former_root = start(keep_saved_id, NULL);
    char byte;
    CHECK(read_from(root, text, &byte, 1) == 1);
    drop_ids();
    CHECK(read_from(start(NULL, NULL), text, &byte, 1) == 1);
    FAILS(read_from(start(forbid_dumps, NULL), text, &byte, 1), EPERM);
    if (is_root) {
        FAILS(read_from(root, text, &byte, 1), EPERM);
        FAILS(open_proc(former_root, "mem", O_RDONLY), EACCES);
    }
}

const struct test memory_tests[] = {{"pieces", pieces},
                                    {"long_range", long_range},
                                    {"mapped_file", mapped_file},
                                    {"memory_file", memory_file},
                                    {"undumped_ranges", undumped_ranges},
                                    {"auxiliary_vector", auxiliary_vector},
                                    {"threads", threads},
                                    {"ids", ids},
                                    {0}};
