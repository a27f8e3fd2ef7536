/* A program that acts on the lines of /proc/self/maps that it does not need. Each call may fail, but the program and
 * its threads continue. */
#include "tracing_checks.h"

#include <linux/membarrier.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/syscall.h>

#define PAGE      4096ul
#define USER_END  0x7ffffffff000ul
#define LINES_MAX 64
#define ANONYMOUS (MAP_PRIVATE | MAP_ANONYMOUS)
#define ADDED     (PROT_READ | PROT_WRITE)

static struct line {
    char *start, *end;
} lines[LINES_MAX];
static int line_count, requests[2], answers[2];
static char buffer[1 << 16];

static bool holds(struct line line, const void *address)
{
    return line.start <= (char *)address && (char *)address < line.end;
}

/* It needs its segments, its heap and its stack. */
static void find_spare_lines(void)
{
    const int fd = open("/proc/self/maps", O_RDONLY);
    const ssize_t bytes = read(fd, buffer, sizeof buffer - 1);
    CHECK(bytes > 0 && close(fd) == 0);
    buffer[bytes] = 0;
    for (char *text = strtok(buffer, "\n"); text; text = strtok(NULL, "\n")) {
        struct line line;
        CHECK(sscanf(text, "%p-%p", (void **)&line.start, (void **)&line.end) == 2 && line_count < LINES_MAX);
        if (line.start >= (char *)sbrk(0) && !holds(line, &line) && (unsigned long)line.end <= USER_END)
            lines[line_count++] = line;
    }
    CHECK(line_count > 0);
}

static void *echo(void *unused)
{
    for (char byte; read(requests[0], &byte, 1) == 1;)
        CHECK(write(answers[1], &byte, 1) == 1);
    return NULL;
}

/* These calls make the system keep stacks and buffers for the process. None uses the vDSO. */
static void work(void)
{
    char byte = 0;
    const int fd = open("/proc/self/exe", O_RDONLY);
    CHECK(read(fd, buffer, sizeof buffer) == sizeof buffer && memcmp(buffer, "\177ELF", 4) == 0 && close(fd) == 0);
    CHECK(write(requests[1], "x", 1) == 1 && read(answers[0], &byte, 1) == 1 && byte == 'x');
    CHECK(syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0) == 0);
    const pid_t pid = fork();
    if (pid == 0)
        _exit(3);
    CHECK(status_of(pid) == W_EXITCODE(3, 0));
}

static void begin(void)
{
    static _Alignas(PAGE) char stack[1 << 17];
    pthread_attr_t attributes;
    CHECK(pipe(requests) == 0 && pipe(answers) == 0);
    CHECK(pthread_attr_init(&attributes) == 0 && pthread_attr_setstack(&attributes, stack, sizeof stack) == 0);
    CHECK(pthread_create(&(pthread_t){0}, &attributes, echo, NULL) == 0);
    CHECK(syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0) == 0);
    work();
    find_spare_lines();
}

#define FOR_EACH_LINE(name, ...)                                                                                       \
    static void name(void)                                                                                             \
    {                                                                                                                  \
        begin();                                                                                                       \
        for (int i = 0; i < line_count; i++) {                                                                         \
            char *at = lines[i].start;                                                                                 \
            const size_t bytes = (size_t)(lines[i].end - at);                                                          \
            __VA_ARGS__;                                                                                               \
        }                                                                                                              \
        work();                                                                                                        \
    }

static void *fresh(size_t bytes)
{
    void *at = mmap(NULL, bytes, ADDED, ANONYMOUS, -1, 0);
    CHECK(at != MAP_FAILED);
    return at;
}

static void attach_over(char *at, size_t bytes)
{
    const int id = shmget(IPC_PRIVATE, bytes, 0600);
    CHECK(id >= 0);
    shmat(id, at, SHM_REMAP);
    CHECK(shmctl(id, IPC_RMID, NULL) == 0);
}

FOR_EACH_LINE(unmap_lines, munmap(at, bytes))
FOR_EACH_LINE(replace_lines, mmap(at, bytes, ADDED, ANONYMOUS | MAP_FIXED, -1, 0))
FOR_EACH_LINE(reserve_lines, mmap(at, bytes, PROT_NONE, ANONYMOUS | MAP_FIXED, -1, 0))
FOR_EACH_LINE(move_lines, mremap(at, bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, fresh(bytes)))
FOR_EACH_LINE(move_onto_lines, mremap(fresh(bytes), bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, at))
FOR_EACH_LINE(shrink_lines, mremap(at, bytes, PAGE, 0))
FOR_EACH_LINE(hide_lines, mprotect(at, bytes, PROT_NONE))
FOR_EACH_LINE(protect_lines, mprotect(at, bytes, PROT_READ))
FOR_EACH_LINE(discard_lines, madvise(at, bytes, MADV_DONTNEED))
FOR_EACH_LINE(keep_lines_from_children, madvise(at, bytes, MADV_DONTFORK))
FOR_EACH_LINE(wipe_lines_in_children, madvise(at, bytes, MADV_WIPEONFORK))
FOR_EACH_LINE(attach_over_lines, attach_over(at, bytes))

/* One call for all addresses between the heap and the stack. It takes effect on the program's own pages among them. */
static void whole_range(void)
{
    char *const pages[] = {(char *)0x70000000, (char *)0x100000000, (char *)0x710000000000};
    char *const start = (char *)0x60000000;
    const size_t bytes = 0x720000000000 - (size_t)start;
    begin();
    CHECK((char *)sbrk(0) < start);
    CHECK(mmap(start, bytes, PROT_NONE, ANONYMOUS | MAP_FIXED | MAP_NORESERVE, -1, 0) == start);
    for (size_t i = 0; i < sizeof pages / sizeof *pages; i++) {
        CHECK(mprotect(pages[i], PAGE, ADDED) == 0);
        *pages[i] = 1;
    }
    CHECK(madvise(start, bytes, MADV_DONTNEED) == 0 && !*pages[0] && !*pages[1] && !*pages[2]);
    CHECK(mprotect(start, bytes, PROT_NONE) == 0);
    for (size_t i = 0; i < sizeof pages / sizeof *pages; i++)
        FAILS(write(answers[1], pages[i], 1), EFAULT);
    CHECK(munmap(start, bytes) == 0);
    for (size_t i = 0; i < sizeof pages / sizeof *pages; i++)
        FAILS(mprotect(pages[i], PAGE, ADDED), ENOMEM);
    work();
}

const struct test maps_tests[] = {{"unmap_lines", unmap_lines},
                                  {"replace_lines", replace_lines},
                                  {"reserve_lines", reserve_lines},
                                  {"move_lines", move_lines},
                                  {"move_onto_lines", move_onto_lines},
                                  {"shrink_lines", shrink_lines},
                                  {"hide_lines", hide_lines},
                                  {"protect_lines", protect_lines},
                                  {"discard_lines", discard_lines},
                                  {"keep_lines_from_children", keep_lines_from_children},
                                  {"wipe_lines_in_children", wipe_lines_in_children},
                                  {"attach_over_lines", attach_over_lines},
                                  {"whole_range", whole_range},
                                  {0}};
