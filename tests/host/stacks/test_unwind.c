/* The unwinder reads this process, whose C library is stripped and has no frame pointers. */
#include <fcntl.h>
#include <link.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <test/check.h>
#include <ucontext.h>
#include <unistd.h>

#include "unwinder.h"

static struct object objects[32];
static struct stack_frame frames[FRAMES_MAX];
static size_t count, opens;
static int memory;
static uint32_t line_of_raise;

static bool read_word(uint64_t address, uint64_t *word_out)
{
    return pread(memory, word_out, sizeof *word_out, (off_t)address) == sizeof *word_out;
}

static bool read_code(uint64_t address, void *to, uint64_t bytes)
{
    return pread(memory, to, bytes, (off_t)address) == (ssize_t)bytes;
}

static int open_object(const struct object *object)
{
    opens++;
    return open(object->name, O_RDONLY);
}

static struct address_space space = {objects, .read = read_word, .open = open_object, .read_code = read_code};

static int add_object(struct dl_phdr_info *info, size_t bytes, void *context)
{
    struct object *o = &objects[space.object_count++];
    *o = (struct object){.identity = space.object_count, .name = *info->dlpi_name ? info->dlpi_name : "/proc/self/exe"};
    for (const Elf64_Phdr *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++) {
        if (p->p_type != PT_LOAD)
            continue;
        if (!o->start)
            o->start = info->dlpi_addr + p->p_vaddr;
        o->end = info->dlpi_addr + p->p_vaddr + p->p_memsz;
    }
    return 0;
}

static void look(int number)
{
    ucontext_t context;
    getcontext(&context);
    const uint64_t *r = (const uint64_t *)context.uc_mcontext.gregs;
    unwinder_enter(&space);
    count = unwind(&(struct thread_registers){.rip = r[REG_RIP], .rsp = r[REG_RSP], .rbp = r[REG_RBP]}, frames);
}

static void descend(int depth) __asm__("_ZN4Grid7descendEi");
static void descend(int depth)
{
    if (depth)
        descend(depth - 1);
    else
        raise(SIGUSR1), line_of_raise = __LINE__;
}

static const struct stack_frame *find(const char *function)
{
    for (size_t i = 0; i < count; i++)
        if (frames[i].function && strcmp(frames[i].function, function) == 0)
            return &frames[i];
    return NULL;
}

static void frame_pointers_suffice_without_a_file(void)
{
    uint64_t chain[4] = {(uint64_t)&chain[2], 0x2001, (uint64_t)chain /* a cycle */, 0x3001};
    const struct object gone = {0x1000, 0x2800, 99, .name = "/dev/null"};
    unwinder_enter(&(struct address_space){&gone, 1, 0x1000, 0x2000, read_word, open_object, read_code});
    count = unwind(&(struct thread_registers){.rip = 0x1000, .rsp = (uint64_t)chain, .rbp = (uint64_t)chain}, frames);
    CHECK(count == 2 && frames[0].address == 0x2000 && !frames[0].function && frames[0].object);
    CHECK(frames[1].address == 0x3000 && !frames[1].object);
}

/* The vDSO has no call frame information. At the ends of such a function, rbp belongs to its caller. */
static void each_instruction_of_a_function_has_its_caller(void)
{
    static const uint8_t code[] = {0x90, 0x55, 0x48, 0x89, 0xe5, 0x90, 0x5d, 0xc3, 0, 0, 0};
    const uint64_t start = (uint64_t)code + 1, outer[2] = {0, 0x3001}, stack[2] = {(uint64_t)outer, 0x2001};
    const uint64_t pushed = (uint64_t)stack, entered = pushed + 8;
    const struct thread_registers steps[] = {{.rip = start, .rsp = entered, .rbp = stack[0]},
                                             {.rip = start + 1, .rsp = pushed, .rbp = stack[0]},
                                             {.rip = start + 4, .rsp = pushed, .rbp = pushed},
                                             {.rip = start + 5, .rsp = pushed, .rbp = pushed},
                                             {.rip = start + 6, .rsp = entered, .rbp = stack[0]}};
    const struct address_space bare = {.read = read_word, .open = open_object, .read_code = read_code};
    unwinder_enter(&bare);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        count = unwind(&steps[i], frames);
        CHECK(count >= 2 && frames[0].address == steps[i].rip && frames[1].address == 0x2000);
    }
}

int main(void)
{
    memory = open("/proc/self/mem", O_RDONLY);
    dl_iterate_phdr(add_object, NULL);
    signal(SIGUSR1, look);
    descend(2);
    const struct stack_frame *inner = find("Grid::descend");
    CHECK(find("look") == frames && inner && find("main") == inner + 3 && find("_start") == &frames[count - 1]);
    CHECK(strcmp(inner->file, "test_unwind.c") == 0 && inner->line == line_of_raise);
    CHECK(strstr(inner[-1].object, "libc.so") && opens == 2);

    descend(1000);
    CHECK(count == FRAMES_MAX && find("...") == &frames[count - 1] && opens == 2);
    frame_pointers_suffice_without_a_file();
    each_instruction_of_a_function_has_its_caller();
    return 0;
}
