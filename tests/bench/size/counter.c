/* A QEMU plugin that counts a guest's instructions, and those for which something that the whole node shares is held.
 * tools/shoalbench/README.md has the method. It needs single-threaded TCG.
 *
 *   out=FILE          gets a line of JSON at each end mark (measure.h), with the counts since the last begin mark
 *   profile=on        adds to each line where the instructions ran
 *   server=N:ELF      shared thing N is this server
 *   thread=N:ADDRESS  shared thing N is the kernel thread that starts here
 *   take=N:ADDRESS    this instruction takes N, which is a lock of the kernel, or the mutex of server N
 *   leave=N:ADDRESS   this instruction releases it
 *   space=0:ADDRESS   this instruction switches the address space
 *   stack=0:ADDRESS   this instruction is the first to read a thread's kernel stack after a switch
 *   stack_bytes=N     the size of a kernel stack, and the least gap between two
 *
 * A turn is what a CPU runs between two switches. It is a server's if the server's code ran in it, so it includes the
 * server's system calls. A server is held for its turns; one with a mutex only while that is held or wanted.
 *
 * Port accesses and the bytes of string instructions are also counted by themselves, since they take much longer than
 * their instructions suggest. */
#include <elf.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "marks.h"
#include "qemu_plugin.h"

#define UNIT            32u /* counts are in 1/UNIT instructions: a string instruction costs 1 for each byte */
#define SHARED_MAX      32u
#define KERNEL          SHARED_MAX       /* as a program; servers have their number as shared things */
#define NOBODY          (SHARED_MAX + 1) /* any other program */
#define CPUS_MAX        1024u
#define SITES_MAX       4096u
#define PAGE_BYTES      4096u
#define CELL_BYTES      16u /* of code, in the profile */
#define CELLS           (1u << 18)
#define INSTRUCTION_MAX 16u

struct slow_work {
    uint64_t ports, copied_bytes;
};

struct counts {
    uint64_t all, switches;
    struct {
        uint64_t held, longest, holds, turns;
        struct slow_work slow;
    } shared[SHARED_MAX];
};

struct shared {
    const Elf64_Ehdr *server;
    uint64_t stack; /* of a kernel thread: an address in it */
    bool has_mutex;
    uint32_t wanted; /* threads that hold the mutex or wait for it */
    uint64_t hold;   /* of a server or thread: the length of the current one */
};

struct cpu {
    uint64_t now, settled, stack;
    uint32_t owner; /* of the turn, as far as is known */
    uint64_t taken_at[SHARED_MAX];
    struct slow_work slow, slow_settled, slow_taken[SHARED_MAX];
};

struct site {
    uint64_t address;
    uint32_t shared;
    plugin_callback *action; /* NULL: on_stack */
};

/* The argument of a callback. */
union step {
    void *pointer;
    struct {
        uint16_t cost; /* of a block; for an instruction, of itself and the rest of its block */
        uint16_t who;  /* the block's program, or the instruction's shared thing */
        uint32_t cell;
    };
};

int qemu_plugin_version = 1;

static int api_version;
static FILE *out;
static bool profiling;
static uint64_t stack_bytes;
static struct counts counts;
static uint64_t profile[NOBODY + 1][CELLS];
static struct shared shared[SHARED_MAX];
static uint32_t shared_count;
static struct cpu cpus[CPUS_MAX];
static struct site sites[SITES_MAX];
static uint32_t site_count;

__attribute__((constructor)) static void choose_version(void)
{
    if (qemu_plugin_num_vcpus)
        qemu_plugin_version = 2;
}

/* ---- counting ---- */

/* A block is counted when it begins, so the CPU's count is ahead of the instruction. */
static uint64_t time_of(const struct cpu *cpu, union step step)
{
    return cpu->now - step.cost;
}

static void extend_hold(uint32_t number, uint64_t more, uint64_t length)
{
    counts.shared[number].held += more;
    if (length > counts.shared[number].longest)
        counts.shared[number].longest = length;
}

static void charge_slow_work(uint32_t number, struct slow_work now, struct slow_work before)
{
    counts.shared[number].slow.ports += now.ports - before.ports;
    counts.shared[number].slow.copied_bytes += now.copied_bytes - before.copied_bytes;
}

/* Charges the turn so far to its owner. */
static void settle(struct cpu *cpu, uint64_t now)
{
    const uint64_t span = now - cpu->settled;
    const struct slow_work before = cpu->slow_settled;
    cpu->settled = now;
    cpu->slow_settled = cpu->slow;
    if (cpu->owner == NOBODY)
        return;
    struct shared *s = &shared[cpu->owner];
    if (s->has_mutex && !s->wanted)
        return;
    counts.shared[cpu->owner].holds += s->hold == 0;
    s->hold += span;
    charge_slow_work(cpu->owner, cpu->slow, before);
    extend_hold(cpu->owner, span, s->hold);
}

static void end_turn(struct cpu *cpu, uint64_t now)
{
    settle(cpu, now);
    if (cpu->owner != NOBODY)
        counts.shared[cpu->owner].turns++;
    if (cpu->owner != NOBODY && !shared[cpu->owner].has_mutex)
        shared[cpu->owner].hold = 0;
    cpu->owner = NOBODY;
}

static void on_block(unsigned index, void *data)
{
    const union step step = {data};
    cpus[index].now += step.cost;
    counts.all += step.cost;
    profile[step.who][step.cell] += step.cost;
    if (step.who < SHARED_MAX)
        cpus[index].owner = step.who;
}

/* QEMU 7.2 also reports loads to a callback that asks only for stores. */
static void on_string_access(unsigned index, uint32_t kind, uint64_t address, void *data)
{
    if (!qemu_plugin_mem_is_store(kind))
        return;
    on_block(index, data);
    cpus[index].slow.copied_bytes += (union step){data}.cost;
}

static void on_port_access(unsigned index, void *data)
{
    cpus[index].slow.ports++;
}

/* A kernel thread may leave an address space without a switch. */
static void on_space(unsigned index, void *data)
{
    struct cpu *cpu = &cpus[index];
    counts.switches++;
    if (cpu->owner == NOBODY || shared[cpu->owner].server)
        end_turn(cpu, time_of(cpu, (union step){data}));
}

static void on_stack(unsigned index, uint32_t kind, uint64_t address, void *data)
{
    struct cpu *cpu = &cpus[index];
    end_turn(cpu, time_of(cpu, (union step){data}));
    cpu->stack = address;
    for (uint32_t i = 0; i < shared_count; i++)
        if (shared[i].stack && (uint64_t)llabs((long long)(address - shared[i].stack)) < stack_bytes)
            cpu->owner = i;
}

static void on_thread(unsigned index, void *data)
{
    const union step step = {data};
    shared[step.who].stack = cpus[index].stack;
    cpus[index].owner = step.who;
}

/* An attempt that fails is followed by another, which replaces it. */
static void on_lock_take(unsigned index, void *data)
{
    const union step step = {data};
    cpus[index].taken_at[step.who] = time_of(&cpus[index], step);
    cpus[index].slow_taken[step.who] = cpus[index].slow;
}

static void on_lock_leave(unsigned index, void *data)
{
    const union step step = {data};
    struct cpu *cpu = &cpus[index];
    const uint64_t held = time_of(cpu, step) - cpu->taken_at[step.who];
    counts.shared[step.who].holds++;
    extend_hold(step.who, held, held);
    charge_slow_work(step.who, cpu->slow, cpu->slow_taken[step.who]);
}

static void on_mutex_take(unsigned index, void *data)
{
    const union step step = {data};
    settle(&cpus[index], time_of(&cpus[index], step));
    shared[step.who].wanted++;
}

static void on_mutex_leave(unsigned index, void *data)
{
    const union step step = {data};
    settle(&cpus[index], time_of(&cpus[index], step));
    if (!shared[step.who].wanted) {
        fprintf(stderr, "counter: server %u releases its mutex, but no take was seen\n", step.who);
        _exit(1);
    }
    shared[step.who].wanted--;
    shared[step.who].hold = 0;
}

/* ---- marks ---- */

static void on_begin(unsigned index, void *data)
{
    memset(&counts, 0, sizeof(counts));
    if (profiling)
        memset(profile, 0, sizeof(profile));
}

static double instructions(uint64_t count)
{
    return (double)count / UNIT;
}

/* Rows of [server's number, or -1 for the kernel; offset of the cell's last byte; instructions]. */
static void write_profile(void)
{
    const char *before = "";
    for (int program = 0; profiling && program <= (int)KERNEL; program++) {
        for (uint32_t cell = 0; cell < CELLS; cell++) {
            if (!profile[program][cell])
                continue;
            fprintf(out, "%s[%d, %u, %.0f]", before, program == KERNEL ? -1 : program, (cell + 1) * CELL_BYTES - 1,
                    instructions(profile[program][cell]));
            before = ", ";
        }
    }
}

static void on_end(unsigned index, void *data)
{
    fprintf(out, "{\"all\": %.0f, \"switches\": %" PRIu64 ", \"shared\": [", instructions(counts.all), counts.switches);
    for (uint32_t i = 0; i < shared_count; i++)
        fprintf(out, "%s[%.0f, %.0f, %" PRIu64 ", %" PRIu64 ", %" PRIu64 ", %" PRIu64 "]", i ? ", " : "",
                instructions(counts.shared[i].held), instructions(counts.shared[i].longest), counts.shared[i].holds,
                counts.shared[i].turns, counts.shared[i].slow.ports, counts.shared[i].slow.copied_bytes);
    fprintf(out, "], \"profile_bytes\": %u, \"profile\": [", CELLS * CELL_BYTES);
    write_profile();
    fprintf(out, "]}\n");
    fflush(out);
}

/* ---- translating ---- */

static bool in_kernel(uint64_t address)
{
    return address >> 63;
}

/* All programs are linked at one address, so a server is known by the contents of the page. */
static uint32_t program_of(const struct plugin_instruction *instruction)
{
    const uint64_t address = qemu_plugin_insn_vaddr(instruction), offset = address % PAGE_BYTES;
    const char *code = qemu_plugin_insn_haddr(instruction);
    if (in_kernel(address))
        return KERNEL;
    for (uint32_t i = 0; code && i < shared_count; i++) {
        const char *file = (const char *)shared[i].server;
        if (!file)
            continue;
        const Elf64_Phdr *text = (const Elf64_Phdr *)(file + shared[i].server->e_phoff);
        const uint64_t page = address - offset - text->p_vaddr;
        if (page >= text->p_filesz)
            continue;
        const uint64_t left = text->p_filesz - page;
        if (memcmp(file + text->p_offset + page, code - offset, left < PAGE_BYTES ? left : PAGE_BYTES) == 0)
            return i;
    }
    return NOBODY;
}

static size_t read_code(const struct plugin_instruction *instruction, uint8_t code[INSTRUCTION_MAX])
{
    typedef const void *code_of(const struct plugin_instruction *);
    const size_t bytes = qemu_plugin_insn_size(instruction);
    if (bytes == 0 || bytes > INSTRUCTION_MAX)
        return 0;
    if (api_version >= PLUGIN_VERSION_COPIES_CODE)
        return qemu_plugin_insn_data(instruction, code, bytes);
    code_of *volatile older = (code_of *)(void (*)(void))qemu_plugin_insn_data;
    memcpy(code, older(instruction), bytes);
    return bytes;
}

/* The bytes that each repetition of `rep movs` or `rep stos` stores; 0 for any other instruction. */
static uint16_t string_bytes(const uint8_t *code, size_t bytes)
{
    enum { REP = 0xf3, OPERAND_16 = 0x66, REX_W = 0x48, MOVS = 0xa4, STOS = 0xaa, WIDE = 1 };
    const uint8_t operation = code[bytes - 1] & ~WIDE;
    bool repeated = false;
    uint16_t width = 4;
    for (size_t i = 0; i + 1 < bytes; i++) {
        if (code[i] == REP)
            repeated = true;
        else if (code[i] == OPERAND_16)
            width = 2;
        else if (code[i] == REX_W)
            width = 8;
        else
            return 0;
    }
    if (!repeated || (operation != MOVS && operation != STOS))
        return 0;
    return code[bytes - 1] & WIDE ? width : 1;
}

/* `in` and `out`, with the port in the instruction or in dx. */
static bool is_port_access(const uint8_t *code, size_t bytes)
{
    enum { OPERAND_16 = 0x66, IN_OUT = 0xe4, VARIANTS = 0x0b };
    return (code[bytes > 1 && code[0] == OPERAND_16] & ~VARIANTS) == IN_OUT;
}

static plugin_callback *mark_action(const uint8_t *code, size_t bytes)
{
    if (bytes != MARK_BYTES)
        return NULL;
    if (memcmp(code, MARK_NOP MARK_BEGIN, bytes) == 0)
        return on_begin;
    return memcmp(code, MARK_NOP MARK_END, bytes) == 0 ? on_end : NULL;
}

static void watch_sites(struct plugin_instruction *instruction, uint32_t program, uint16_t rest)
{
    const uint64_t address = qemu_plugin_insn_vaddr(instruction);
    for (const struct site *site = sites; program != NOBODY && site < sites + site_count; site++) {
        if (site->address != address || (program != KERNEL && program != site->shared))
            continue;
        const union step step = {.cost = rest, .who = (uint16_t)site->shared};
        if (site->action)
            qemu_plugin_register_vcpu_insn_exec_cb(instruction, site->action, PLUGIN_NO_REGISTERS, step.pointer);
        else
            qemu_plugin_register_vcpu_mem_cb(instruction, on_stack, PLUGIN_NO_REGISTERS, PLUGIN_READS_AND_WRITES,
                                             step.pointer);
    }
}

/* A block has at most 512 instructions. QEMU 10 repeats a string instruction inside its block, so its stores count. */
static void on_translate(uint64_t id, struct plugin_block *block)
{
    const struct plugin_instruction *first = qemu_plugin_tb_get_insn(block, 0);
    union step step = {.who = (uint16_t)program_of(first), .cell = qemu_plugin_insn_vaddr(first) / CELL_BYTES % CELLS};
    for (size_t i = qemu_plugin_tb_n_insns(block); i-- > 0;) {
        struct plugin_instruction *instruction = qemu_plugin_tb_get_insn(block, i);
        uint8_t code[INSTRUCTION_MAX];
        const size_t bytes = read_code(instruction, code);
        if (bytes == 0)
            continue;
        const union step store = {.cost = string_bytes(code, bytes), .who = step.who, .cell = step.cell};
        if (store.cost)
            qemu_plugin_register_vcpu_mem_cb(instruction, on_string_access, PLUGIN_NO_REGISTERS,
                                             PLUGIN_READS_AND_WRITES, store.pointer);
        else
            step.cost += UNIT;
        plugin_callback *mark = is_port_access(code, bytes) ? on_port_access : mark_action(code, bytes);
        if (mark)
            qemu_plugin_register_vcpu_insn_exec_cb(instruction, mark, PLUGIN_NO_REGISTERS, NULL);
        watch_sites(instruction, step.who, step.cost);
    }
    qemu_plugin_register_vcpu_tb_exec_cb(block, on_block, PLUGIN_NO_REGISTERS, step.pointer);
}

/* ---- options ---- */

static bool add_server(uint32_t number, const char *path)
{
    const int file = open(path, O_RDONLY);
    if (file < 0)
        return false;
    shared[number].server = mmap(NULL, (size_t)lseek(file, 0, SEEK_END), PROT_READ, MAP_PRIVATE, file, 0);
    close(file);
    return shared[number].server != MAP_FAILED && memcmp(shared[number].server, ELFMAG, SELFMAG) == 0;
}

static bool add_site(const char *kind, uint32_t number, uint64_t address)
{
    static const struct {
        const char *kind;
        plugin_callback *in_kernel, *in_server;
    } kinds[] = {{"take", on_lock_take, on_mutex_take},
                 {"leave", on_lock_leave, on_mutex_leave},
                 {"thread", on_thread, NULL},
                 {"space", on_space, NULL},
                 {"stack", NULL, NULL}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && site_count < SITES_MAX; i++) {
        if (strcmp(kind, kinds[i].kind) != 0)
            continue;
        shared[number].has_mutex |= !in_kernel(address);
        sites[site_count++] =
            (struct site){address, number, in_kernel(address) ? kinds[i].in_kernel : kinds[i].in_server};
        return in_kernel(address) || kinds[i].in_server;
    }
    return false;
}

static bool take_option(const char *option)
{
    char name[16];
    int length = 0;
    if (sscanf(option, "%15[a-z_]=%n", name, &length) != 1 || length == 0)
        return false;
    const char *value = option + length;
    if (strcmp(name, "out") == 0)
        return (out = fopen(value, "a")) != NULL;
    if (strcmp(name, "profile") == 0)
        return (profiling = strcmp(value, "on") == 0);
    if (strcmp(name, "stack_bytes") == 0)
        return (stack_bytes = strtoull(value, NULL, 10)) != 0;
    char *rest;
    const unsigned long number = strtoul(value, &rest, 10);
    if (*rest++ != ':' || number >= SHARED_MAX)
        return false;
    if (number >= shared_count)
        shared_count = (uint32_t)number + 1;
    if (strcmp(name, "server") == 0)
        return add_server((uint32_t)number, rest);
    return add_site(name, (uint32_t)number, strtoull(rest, NULL, 16));
}

int qemu_plugin_install(uint64_t id, const struct plugin_info *info, int count, char **words)
{
    api_version = info->version;
    for (int i = 0; i < count; i++) {
        if (!take_option(words[i])) {
            fprintf(stderr, "counter: cannot use the option %s\n", words[i]);
            return 1;
        }
    }
    if (!out) {
        fprintf(stderr, "counter: the option out=FILE is missing\n");
        return 1;
    }
    for (uint32_t i = 0; i < CPUS_MAX; i++)
        cpus[i].owner = NOBODY;
    qemu_plugin_register_vcpu_tb_trans_cb(id, on_translate);
    return 0;
}
