/* The breakpoints that debuggers have set. A debugger that is killed cannot remove its own, and they would end the
 * tracee. Shoal kills one when its connection is lost, or when it runs under `job exec` and the task has to move.
 *
 * - A *breakpoint* is a write of at most a word to read-only memory that changes one byte, to the trap instruction.
 * - An entry lasts until that byte is changed again, or until either process ends.
 * - They are removed before the tracees are released. The host of a thread that has met one then corrects
 *   its registers.
 * - The table outlives this server. A restart ends all traces, so the successor removes all breakpoints.
 * - A breakpoint beyond the limits is set, but not remembered. */
#include "debuggers.h"
#include "lasting.h"

#include <base/assert.h>

#define BREAKPOINTS_MAX         2048u
#define BREAKPOINTS_OF_USER_MAX (BREAKPOINTS_MAX / 2)
#define TRAP_INSTRUCTION        0xcc

struct breakpoint {
    const struct child *debugger, *process;
    uint64_t program, address;
    uint32_t serial; /* of the process, for a successor */
    uint8_t original;
};

static struct {
    uint32_t count;
    struct breakpoint at[BREAKPOINTS_MAX];
} *table;

static void remember(struct breakpoint added)
{
    ASSERT(added.original != TRAP_INSTRUCTION); /* or removing it would leave a trap */
    uint32_t of_user = 0;
    for (uint32_t i = 0; i < table->count; i++)
        if (table->at[i].debugger->user == added.debugger->user)
            of_user++;
    if (table->count < BREAKPOINTS_MAX && of_user < BREAKPOINTS_OF_USER_MAX)
        table->at[table->count++] = added;
}

bool child_write_code(const struct child *debugger, const struct child *c, uint64_t address, const uint8_t *code,
                      uint32_t bytes)
{
    uint8_t before[sizeof(uint64_t)];
    const bool is_word = bytes <= sizeof before && child_read(c, address, before, bytes);
    if (!child_write(c, address, code, bytes, true))
        return false;
    const uint64_t program = child_program(c).id;
    for (uint32_t i = table->count; i--;) {
        const struct breakpoint *b = &table->at[i];
        const uint64_t offset = b->address - address;
        if (b->process == c && (b->program != program || (offset < bytes && code[offset] != TRAP_INSTRUCTION)))
            table->at[i] = table->at[--table->count];
    }
    uint32_t changes = 0, last = 0;
    for (uint32_t i = 0; is_word && i < bytes; i++) {
        if (code[i] != before[i]) {
            changes++;
            last = i;
        }
    }
    if (changes == 1 && code[last] == TRAP_INSTRUCTION)
        remember((struct breakpoint){debugger, c, program, address + last, c->serial, before[last]});
    return true;
}

static bool is_in_place(const struct breakpoint *b)
{
    uint8_t byte;
    return child_program(b->process).id == b->program && child_read(b->process, b->address, &byte, 1) &&
           byte == TRAP_INSTRUCTION;
}

void breakpoints_process_ended(const struct child *c)
{
    for (uint32_t i = table->count; i--;) {
        const struct breakpoint *b = &table->at[i];
        if (b->debugger != c && b->process != c)
            continue;
        if (b->process != c && child_is_traced_by(b->process, c) && is_in_place(b))
            (void)child_write(b->process, b->address, &b->original, 1, true);
        table->at[i] = table->at[--table->count];
    }
}

void breakpoints_recover(void)
{
    table = lasting_map(LASTING_BREAKPOINTS, sizeof *table);
    ASSERT(table->count <= BREAKPOINTS_MAX);
    for (; table->count; table->count--) {
        struct breakpoint *b = &table->at[table->count - 1];
        b->process = child_by_serial(b->serial);
        if (b->process && b->process->state == CHILD_RUNNING && is_in_place(b))
            (void)child_write(b->process, b->address, &b->original, 1, true);
    }
}
