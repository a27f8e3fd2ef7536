/* Reads and writes the memory of a process for an examiner. This server must not wait for a pager, so the examiner
 * loads a missing page of a mapped file itself. */
#include "debuggers.h"

#include <abi/paging.h>
#include <base/compare.h>
#include <os/capture.h>
#include <os/startup.h>

static uint8_t piece[PAGE_BYTES];

bool child_write(const struct child *c, uint64_t address, const void *from, uint64_t bytes, bool forced)
{
    for (uint64_t done = 0; done < bytes;) {
        const struct sys_result r = os_control(c->process, (enum control_op)OP_PROCESS_WRITE, address + done,
                                               (uint64_t)from + done, bytes - done, forced);
        if (r.err)
            return false;
        done += r.value;
    }
    return true;
}

TRACING_HANDLER(open)
{
    static struct shown_program program;
    struct child *c;
    const err_t err = child_to_examine(r, in->pid, &c);
    if (err)
        return err;
    program = child_program(c);
    *out = (struct tracing_open_out){.program = &program, .program_length = sizeof program};
    return E_OK;
}

static err_t find_program(const struct request *r, uint32_t pid, uint64_t program, struct child **child_out)
{
    const err_t err = child_to_examine(r, pid, child_out);
    return *child_out && program && child_program(*child_out).id != program ? E_NOT_FOUND : err;
}

/* The Memory of a file that is mapped at the address, with no more rights than the mapping has. */
static handle_t mapped_file(const struct child *c, uint64_t address, bool stores, uint64_t *offset_out)
{
    struct captured_region region;
    handle_t file = HANDLE_NONE;
    const struct sys_result whole =
        os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_REGION, c->process, address, (uint64_t)&region, true);
    if (whole.err || !whole.value)
        return HANDLE_NONE;
    const uint32_t write = stores && (region.flags & (VM_WRITE | VM_PRIVATE)) == VM_WRITE ? RIGHT_WRITE : 0;
    if (region.start <= address && (region.flags & VM_READ) && (region.memory.memory.flags & MEMORY_SHARED))
        (void)os_handle_dup((handle_t)whole.value, RIGHT_TRANSFER | RIGHT_INFO | RIGHT_READ | write, &file);
    os_handle_close((handle_t)whole.value);
    *offset_out = region.offset + ((address - region.start) & ~(PAGE_BYTES - 1));
    return file;
}

static uint32_t piece_bytes(uint64_t address, uint64_t left)
{
    return (uint32_t)smaller(left, PAGE_BYTES - address % PAGE_BYTES);
}

TRACING_HANDLER(read)
{
    struct child *c;
    err_t err = find_program(r, in->pid, in->program, &c);
    for (uint32_t bytes; !err && out->count < in->data_length; out->count += bytes) {
        const uint64_t address = in->address + out->count;
        bytes = piece_bytes(address, in->data_length - out->count);
        if (!child_read(c, address, piece, bytes)) {
            out->file = mapped_file(c, address, false, &out->offset);
            out->file_give = out->file != HANDLE_NONE;
            break;
        }
        err = lent_write(r->reply, out->count, piece, bytes);
    }
    return err;
}

/* After a vfork, a debugger removes its breakpoints only from the parent, and lets the child run untraced. */
static void write_to_borrowers(const struct request *r, const struct child *parent, uint64_t address, uint32_t bytes)
{
    for_each_child(c)
    {
        if (c->parent == parent->pid && c->home == parent->home && child_program(c).borrows &&
            child_program(c).id == child_program(parent).id && child_may_examine(examiner_calling(r), c))
            (void)child_write(c, address, piece, bytes, true);
    }
}

TRACING_HANDLER(write)
{
    struct child *c;
    err_t err = find_program(r, in->pid, in->program, &c);
    for (uint32_t bytes; !err && out->count < in->data_length; out->count += bytes) {
        const uint64_t address = in->address + out->count;
        bytes = piece_bytes(address, in->data_length - out->count);
        err = lent_read(r->reply, out->count, piece, bytes);
        if (err || child_write(c, address, piece, bytes, false))
            continue;
        if (!in->forced || !child_write_code(examiner_calling(r), c, address, piece, bytes)) {
            out->file = mapped_file(c, address, true, &out->offset);
            out->file_give = out->file != HANDLE_NONE;
            break;
        }
        write_to_borrowers(r, c, address, bytes);
    }
    return err;
}
