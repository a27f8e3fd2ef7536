/* libdwfl follows a file's call frame information, and else frame pointers, which SDK programs and the vDSO have. */
#include "unwinder.h"

#include <base/assert.h>
#include <base/symtab.h>
#include <elfutils/libdwfl.h>
#include <err.h>
#include <libiberty/demangle.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#define THREAD_ID 1 /* libdwfl sees one thread at a time */

#define SESSIONS_MAX 4u

/* Machine code. */
#define PUSH_RBP "\x55"
#define SET_RBP  "\x48\x89\xe5"
#define RETURN   "\xc3"

static Dwfl *session;
static const struct address_space *space;

static struct walk {
    struct thread_registers registers;
    struct stack_frame *frames;
    size_t count, steps;
} walk;

static void *checked(void *block)
{
    if (!block)
        errx(1, "out of memory");
    return block;
}

static const struct object *object_at(uint64_t address)
{
    for (size_t i = 0; i < space->object_count; i++)
        if (space->objects[i].start <= address && address < space->objects[i].end)
            return &space->objects[i];
    return NULL;
}

/* ---- names ---- */

/* A search reads all symbols of a file, and most ranks have the same frames. */
struct known_frame {
    uint64_t identity, offset;
    struct stack_frame frame;
};

static int by_place(const void *a, const void *b)
{
    return memcmp(a, b, offsetof(struct known_frame, frame));
}

static char *function_at(Dwfl_Module *module, uint64_t address)
{
    const char *symbol = dwfl_module_addrinfo(module, address, &(GElf_Off){0}, &(GElf_Sym){0}, NULL, NULL, NULL);
    if (!symbol)
        return NULL;
    char *name = checked(strndup(symbol, strcspn(symbol, "@"))), *plain = cplus_demangle_v3(name, DMGL_NO_OPTS);
    if (!plain)
        return name;
    free(name);
    return plain;
}

/* dwfl_module_getsrc() needs .debug_aranges, which clang does not write. */
static Dwarf_Line *line_at(Dwfl_Module *module, uint64_t address)
{
    Dwarf_Addr bias;
    Dwarf_Die unit;
    Dwarf *dwarf = dwfl_module_getdwarf(module, &bias);
    size_t head;
    for (Dwarf_Off at = 0, next; dwarf && dwarf_nextcu(dwarf, at, &next, &head, NULL, NULL, NULL) == 0; at = next)
        if (dwarf_offdie(dwarf, at + head, &unit) && dwarf_haspc(&unit, address - bias) > 0)
            return dwarf_getsrc_die(&unit, address - bias);
    return NULL;
}

static struct stack_frame look_up(const struct object *object, uint64_t address)
{
    struct stack_frame frame = {.object = checked(strdup(object->name)), .address = address};
    Dwfl_Module *module = dwfl_addrmodule(session, address);
    Dwarf_Addr bias;
    int number = 0;
    if (object->symbols)
        frame.function = symtab_find(object->symbols, object->symbol_bytes, address, &(uint64_t){0});
    if (!module || !dwfl_module_getelf(module, &bias))
        return frame;
    frame.address -= bias;
    frame.function = function_at(module, address);
    Dwarf_Line *line = line_at(module, address);
    const char *file = line && dwarf_lineno(line, &number) == 0 && number > 0 ? dwarf_linesrc(line, NULL, NULL) : NULL;
    if (file) {
        frame.file = checked(strdup(strrchr(file, '/') ? strrchr(file, '/') + 1 : file));
        frame.line = (uint32_t)number;
    }
    return frame;
}

static struct stack_frame frame_at(uint64_t address)
{
    static void *known;
    const struct object *object = object_at(address);
    if (!object)
        return (struct stack_frame){.address = address};
    struct known_frame wanted = {.identity = object->identity, .offset = address - object->start};
    struct known_frame **found = tfind(&wanted, &known, by_place);
    if (!found) {
        wanted.frame = look_up(object, address);
        found = checked(tsearch(memcpy(checked(malloc(sizeof wanted)), &wanted, sizeof wanted), &known, by_place));
    }
    return (*found)->frame;
}

/* ---- what libdwfl calls ---- */

static int find_file(Dwfl_Module *module, void **data, const char *name, Dwarf_Addr start, char **path, Elf **elf)
{
    const struct object *object = object_at(start);
    return object && !object->symbols ? space->open(object) : -1;
}

/* Separate files with debugging information are not searched for. */
static int find_debug_file(Dwfl_Module *module, void **data, const char *name, Dwarf_Addr start, const char *path,
                           const char *link, GElf_Word crc, char **debug_path)
{
    return -1;
}

static pid_t next_thread(Dwfl *dwfl, void *context, void **thread_context)
{
    return THREAD_ID;
}

static bool read_word(Dwfl *dwfl, Dwarf_Addr address, Dwarf_Word *word_out, void *context)
{
    return space->read(address, word_out);
}

static bool set_registers(Dwfl_Thread *thread, void *context)
{
    const struct thread_registers *r = &walk.registers;
    const Dwarf_Word by_number[] = {r->rax, r->rdx, r->rcx, r->rbx, r->rsi, r->rdi, r->rbp, r->rsp, r->r8,
                                    r->r9,  r->r10, r->r11, r->r12, r->r13, r->r14, r->r15, r->rip};
    return dwfl_thread_state_registers(thread, 0, sizeof by_number / sizeof *by_number, by_number);
}

static void add_unless_hidden(uint64_t address)
{
    if (address < space->hidden_start || address >= space->hidden_end)
        walk.frames[walk.count++] = frame_at(address);
}

/* A return address may already belong to the next line or function. */
static int add_frame(Dwfl_Frame *state, void *context)
{
    Dwarf_Addr address;
    bool is_interrupted;
    if (!dwfl_frame_pc(state, &address, &is_interrupted))
        return DWARF_CB_ABORT;
    if (++walk.steps == FRAMES_MAX) {
        walk.frames[walk.count++] = (struct stack_frame){.function = "..."};
        return DWARF_CB_ABORT;
    }
    add_unless_hidden(is_interrupted ? address : address - 1);
    return DWARF_CB_OK;
}

/* ---- the ends of a function, where the frame pointer is still or again its caller's ---- */

static bool is_described(Dwarf_CFI *table, uint64_t address)
{
    Dwarf_Frame *frame;
    if (!table || dwarf_cfi_addrframe(table, address, &frame))
        return false;
    free(frame);
    return true;
}

static bool has_frame_information(uint64_t address)
{
    Dwfl_Module *module = dwfl_addrmodule(session, address);
    Dwarf_Addr bias = 0;
    if (!module)
        return false;
    Dwarf_CFI *table = dwfl_module_eh_cfi(module, &bias);
    if (is_described(table, address - bias))
        return true;
    table = dwfl_module_dwarf_cfi(module, &bias);
    return is_described(table, address - bias);
}

static bool code_is(uint64_t address, const char *expected)
{
    char code[8];
    ASSERT(strlen(expected) <= sizeof code);
    return space->read_code(address, code, strlen(expected)) && memcmp(code, expected, strlen(expected)) == 0;
}

/* If the thread is at such an end, this adds its frame, and changes the registers to those of its caller's call. */
static void leave_bare_frame(struct thread_registers *r)
{
    uint64_t slot = r->rsp, caller;
    if (has_frame_information(r->rip))
        return;
    if (code_is(r->rip - 1, PUSH_RBP SET_RBP))
        slot += sizeof r->rbp;
    else if (!code_is(r->rip, PUSH_RBP SET_RBP) && !code_is(r->rip, RETURN))
        return;
    if (!space->read(slot, &caller))
        return;
    add_unless_hidden(r->rip);
    walk.steps++;
    r->rip = caller - 1;
    r->rsp = slot + sizeof caller;
}

/* ---- the interface ---- */

/* libdwfl takes the architecture from an ELF header, and no file of the process need be readable. */
static void begin(void)
{
    static const Dwfl_Callbacks files = {.find_elf = find_file, .find_debuginfo = find_debug_file};
    static const Dwfl_Thread_Callbacks threads = {
        .next_thread = next_thread, .memory_read = read_word, .set_initial_registers = set_registers};
    static Elf64_Ehdr header = {.e_ident = ELFMAG "\2\1\1", .e_machine = EM_X86_64};
    session = checked(dwfl_begin(&files));
    if (!dwfl_attach_state(session, checked(elf_memory((char *)&header, sizeof header)), THREAD_ID, &threads, NULL))
        errx(1, "%s", dwfl_errmsg(-1));
}

/* A session closes the files that its next process lacks. A profile returns to a few programs many times, so each of
 * them keeps its own. */
static void choose_session(uint64_t program)
{
    static struct {
        uint64_t program;
        Dwfl *session;
    } recent[SESSIONS_MAX];
    static size_t next;
    for (size_t i = 0; i < SESSIONS_MAX; i++) {
        session = recent[i].session;
        if (session && recent[i].program == program)
            return;
    }
    session = recent[next].session;
    if (!session)
        begin();
    recent[next].program = program;
    recent[next].session = session;
    next = (next + 1) % SESSIONS_MAX;
}

void unwinder_enter(const struct address_space *entered)
{
    space = entered;
    choose_session(space->object_count ? space->objects->identity : 0);
    dwfl_report_begin(session);
    for (size_t i = 0; i < space->object_count; i++) {
        const struct object *o = &space->objects[i];
        char name[24];
        snprintf(name, sizeof name, "%llx", (unsigned long long)o->identity);
        checked(dwfl_report_module(session, name, o->start, o->end));
    }
    dwfl_report_end(session, NULL, NULL);
}

/* libdwfl also reports the end of a chain of frame pointers as an error, so its result says nothing. */
size_t unwind(const struct thread_registers *registers, struct stack_frame frames[FRAMES_MAX])
{
    walk = (struct walk){.registers = *registers, .frames = frames};
    leave_bare_frame(&walk.registers);
    (void)dwfl_getthread_frames(session, THREAD_ID, add_frame, NULL);
    return walk.count;
}
