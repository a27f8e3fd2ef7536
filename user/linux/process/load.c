/* Starting the guest: its segments, its interpreter and its first stack. exec and posix_spawn start the runtime with
 * the program's path in front of its arguments. */
#include <cpuid.h>
#include <fcntl.h>
#include <os/startup.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "../proc/proc.h"

#define MOVABLE_PROGRAM_ADDRESS 0x555555554000ull /* leaves room for brk to grow */
#define STACK_BYTES_MIN         (256ull << 10)
#define STACK_BYTES_MAX         (1ull << 30)
#define STACK_GUARD_BYTES       (1ull << 20)
#define STATUS_CANNOT_RUN       126

enum {
    LINUX_AT_PHDR = 3,
    LINUX_AT_PHENT = 4,
    LINUX_AT_PHNUM = 5,
    LINUX_AT_PAGESZ = 6,
    LINUX_AT_BASE = 7,
    LINUX_AT_FLAGS = 8,
    LINUX_AT_ENTRY = 9,
    LINUX_AT_UID = 11,
    LINUX_AT_EUID = 12,
    LINUX_AT_GID = 13,
    LINUX_AT_EGID = 14,
    LINUX_AT_PLATFORM = 15,
    LINUX_AT_HWCAP = 16,
    LINUX_AT_CLKTCK = 17,
    LINUX_AT_SECURE = 23,
    LINUX_AT_RANDOM = 25,
    LINUX_AT_EXECFN = 31,
    LINUX_AT_SYSINFO_EHDR = 33
};

struct layout layout;

/* An ELF file in memory. */
struct loaded_file {
    uint64_t bias, start, end, entry, headers, header_count;
    bool executable_stack;
};

/* The process has been replaced already, so exec cannot return the error. */
static _Noreturn void refuse(const char *path, const char *step)
{
    dprintf(STDERR_FILENO, "%s: cannot %s: %s\n", path, step, strerror(errno));
    _exit(STATUS_CANNOT_RUN);
}

static bool map_at(uint64_t from, uint64_t to, int protection, int fd, uint64_t offset)
{
    const int flags = MAP_PRIVATE | MAP_FIXED | (fd < 0 ? MAP_ANONYMOUS : 0);
    if (from < to && fd >= 0)
        mapped_files_set(from, to - from, fd, offset);
    return from >= to || mmap((void *)from, to - from, protection, flags, fd, (off_t)offset) != MAP_FAILED;
}

static bool map_segment(int fd, const struct elf_program *s, uint64_t bias)
{
    const int protection =
        (s->flags & ELF_R ? PROT_READ : 0) | (s->flags & ELF_W ? PROT_WRITE : 0) | (s->flags & ELF_X ? PROT_EXEC : 0);
    const uint64_t start = bias + s->address, file_end = start + s->file_bytes;
    const uint64_t zeros = s->file_bytes ? page_up(file_end) : page_down(start);
    if (!map_at(page_down(start), zeros, protection, fd, page_down(s->offset)))
        return false;
    if (s->memory_bytes > s->file_bytes && zeros > file_end && (protection & PROT_WRITE))
        memset((void *)file_end, 0, zeros - file_end);
    return map_at(zeros, page_up(start + s->memory_bytes), protection, -1, 0);
}

static uint64_t alignment_of(const struct elf_linux *elf)
{
    uint64_t alignment = PAGE_BYTES;
    for (const struct elf_program *s = elf->headers; s < elf->headers + elf->count; s++)
        if (s->type == ELF_LOAD && s->align > alignment && (s->align & (s->align - 1)) == 0)
            alignment = s->align;
    return alignment;
}

/* Reserves the addresses of the segments. *bias_out is to be added to those in the file. */
static bool reserve(const struct elf_linux *elf, uint64_t hint, uint64_t *bias_out)
{
    const uint64_t alignment = elf->movable ? alignment_of(elf) : PAGE_BYTES, bytes = elf->high - elf->low;
    const uint64_t slack = alignment - PAGE_BYTES;
    char *at = mmap((void *)(elf->movable ? hint : elf->low), bytes + slack, PROT_NONE,
                    MAP_PRIVATE | MAP_ANONYMOUS | (elf->movable ? 0 : MAP_FIXED_NOREPLACE), -1, 0);
    if (at == MAP_FAILED)
        return false;
    const uint64_t before = (elf->low - (uint64_t)at) % alignment;
    if (before)
        munmap(at, before);
    if (before < slack)
        munmap(at + before + bytes, slack - before);
    *bias_out = (uint64_t)at + before - elf->low;
    return true;
}

/* `hint` is where a position-independent file should go; 0: anywhere. */
static struct loaded_file load_file(const char *path, uint64_t hint, struct elf_linux *elf)
{
    uint64_t bias;
    const int fd = open(path, O_RDONLY | O_EXEC | O_CLOEXEC);
    if (fd < 0 || shoal_linux_program(fd, elf))
        refuse(path, "read the program");
    if (!reserve(elf, hint, &bias))
        refuse(path, "reserve its addresses");
    struct loaded_file file = {bias, bias + elf->low, bias + elf->high, bias + elf->entry, 0, elf->count, false};
    for (const struct elf_program *s = elf->headers; s < elf->headers + elf->count; s++) {
        if (s->type == ELF_GNU_STACK)
            file.executable_stack = s->flags & ELF_X;
        if (s->type != ELF_LOAD || !s->memory_bytes)
            continue;
        if (!map_segment(fd, s, bias))
            refuse(path, "map a segment");
        if (elf->headers_offset - s->offset < s->file_bytes)
            file.headers = bias + s->address + (elf->headers_offset - s->offset);
    }
    close(fd);
    return file;
}

static void map_stack(const char *path, bool executable)
{
    struct rlimit limit;
    getrlimit(RLIMIT_STACK, &limit);
    const struct startup *startup = os_startup();
    const uint64_t strings = startup->bytes + ((uint64_t)startup->argc + startup->envc) * sizeof(char *);
    const uint64_t bytes = page_up(MAX(MIN(limit.rlim_cur, STACK_BYTES_MAX), STACK_BYTES_MIN + strings));
    char *guard = mmap(NULL, STACK_GUARD_BYTES + bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (guard == MAP_FAILED ||
        mprotect(guard + STACK_GUARD_BYTES, bytes, PROT_READ | PROT_WRITE | (executable ? PROT_EXEC : 0)))
        refuse(path, "map its stack");
    layout.stack_low = (uint64_t)guard + STACK_GUARD_BYTES;
    layout.stack_high = layout.stack_low + bytes;
}

static char *push(char **top, const void *from, size_t bytes)
{
    return memcpy(*top -= bytes, from, bytes);
}

/* Copies the strings to the stack in their order, and makes the vector point at the copies. Returns their count. */
static size_t push_strings(char **top, char **vector)
{
    size_t count = 0;
    while (vector[count])
        count++;
    for (size_t i = count; i-- > 0;)
        vector[i] = push(top, vector[i], strlen(vector[i]) + 1);
    return count;
}

static uint64_t processor_features(void)
{
    uint32_t a, b, c, d;
    __cpuid(1, a, b, c, d);
    return d;
}

/* From the top: strings, the auxiliary vector, the environment, the arguments and their count. */
static uint64_t fill_stack(const char *path, char **arguments, const struct loaded_file *program, uint64_t base)
{
    char *top = (char *)layout.stack_high - sizeof(uint64_t);
    uint8_t random[16];
    if (getentropy(random, sizeof random))
        refuse(path, "get random bytes");
    layout.strings_end = push(&top, path, strlen(path) + 1);
    const size_t variables = push_strings(&top, environ);
    layout.environment = top;
    const uint64_t count = push_strings(&top, arguments);
    layout.arguments = top;
    const char *platform = push(&top, "x86_64", sizeof "x86_64"), *seed = push(&top, random, sizeof random);
    const uint64_t auxiliary[][2] = {{LINUX_AT_SYSINFO_EHDR, (uint64_t)vdso_image()},
                                     {LINUX_AT_HWCAP, processor_features()},
                                     {LINUX_AT_PAGESZ, PAGE_BYTES},
                                     {LINUX_AT_CLKTCK, TICKS_PER_S},
                                     {LINUX_AT_PHDR, program->headers},
                                     {LINUX_AT_PHENT, sizeof(struct elf_program)},
                                     {LINUX_AT_PHNUM, program->header_count},
                                     {LINUX_AT_BASE, base},
                                     {LINUX_AT_FLAGS, 0},
                                     {LINUX_AT_ENTRY, program->entry},
                                     {LINUX_AT_UID, getuid()},
                                     {LINUX_AT_EUID, geteuid()},
                                     {LINUX_AT_GID, getgid()},
                                     {LINUX_AT_EGID, getegid()},
                                     {LINUX_AT_SECURE, 0},
                                     {LINUX_AT_RANDOM, (uint64_t)seed},
                                     {LINUX_AT_EXECFN, (uint64_t)layout.strings_end},
                                     {LINUX_AT_PLATFORM, (uint64_t)platform},
                                     {0, 0}};
    const size_t words = (variables + 1) + (count + 1) + 1;
    top -= (uint64_t)top % 16 + words % 2 * sizeof(uint64_t); /* the count ends up aligned to 16 bytes */
    layout.auxiliary = (const uint64_t *)push(&top, auxiliary, layout.auxiliary_bytes = sizeof auxiliary);
    push(&top, environ, (variables + 1) * sizeof *environ);
    push(&top, arguments, (count + 1) * sizeof *arguments);
    return layout.first_stack_pointer = (uint64_t)push(&top, &count, sizeof count);
}

/* The guest may overwrite its copy of the environment, so the C library goes back to the original strings. */
static void restore_environment(void)
{
    char *next = (char *)os_startup() + os_startup()->envv_offset;
    for (char **variable = environ; *variable; variable++, next += strlen(next) + 1)
        *variable = next;
}

static bool is_open_program(const char *path)
{
    return strncmp(path, DESCRIPTOR_DIRECTORY, strlen(DESCRIPTOR_DIRECTORY)) == 0 && strlen(path) < sizeof layout.path;
}

static void close_program_fd(const char *path)
{
    uint32_t *fd = &shoal_inherited_more()->program_fd;
    if (*fd && is_open_program(path) && atoi(path + strlen(DESCRIPTOR_DIRECTORY)) == (int)*fd - 1)
        close((int)*fd - 1);
    *fd = 0;
}

/* A program that was started from a descriptor gets the name of its file, if that has one. */
static void name_open_program(uint64_t address)
{
    struct shown_name name = {0};
    mapped_file_at(address, &(uint64_t){0}, &name);
    if (!name.path[0])
        return;
    strcpy(layout.path, proc_file_name(&name));
    (void)set_thread_name(&(struct proc_subject){.pid = getpid()}, strrchr(layout.path, '/') + 1);
}

int main(int argc, char **argv)
{
    struct elf_linux elf;
    char interpreter[sizeof elf.interpreter];
    const char *path = argv[0];
    task_begin_first(strrchr(path, '/') ? strrchr(path, '/') + 1 : path);
    trace_begin();
    signals_begin();
    proc_begin();
    if (is_open_program(path))
        strcpy(layout.path, path);
    else if (!realpath(path, layout.path))
        refuse(path, "find the program");
    const struct loaded_file program = load_file(layout.path, MOVABLE_PROGRAM_ADDRESS, &elf);
    close_program_fd(path);
    if (is_open_program(path))
        name_open_program(program.start);
    const struct loaded_file first =
        *elf.interpreter ? load_file(strcpy(interpreter, elf.interpreter), 0, &elf) : program;
    layout.start = program.start;
    layout.end = program.end;
    layout.entry = program.entry;
    break_begin(program.end);
    map_stack(path, program.executable_stack);
    const uint64_t stack = fill_stack(path, argv + 1, &program, first.start == program.start ? 0 : first.bias);
    restore_environment();
    proc_publish();
    task.guest->registers = (struct thread_registers){.rip = first.entry, .rsp = stack};
    calls_serve();
}
