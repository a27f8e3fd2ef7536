/* The descriptors, directories and mappings that a process shows (abi/open_files.h).
 *
 * The process may be running, and may have written anything. So every loop has a bound, and no handle of it is called.
 */
#include "process.h"

#include <abi/held_positions.h>
#include <abi/known_paths.h>
#include <abi/open_files.h>
#include <abi/paging.h>
#include <base/try.h>
#include <os/syscall.h>
#include <string.h>

#define DESCRIPTORS_MAX (1u << HANDLE_INDEX_BITS)

/* The first process of its login, task or `allow` command. */
static const struct child *first_of_user(const struct child *c)
{
    while (c && c->tree && c->tree->user == c->user)
        c = c->tree;
    return c;
}

bool children_share_login(const struct child *a, const struct child *b)
{
    return first_of_user(a) == first_of_user(b);
}

/* A descriptor has the rights of whoever opened it. Many people share the user role, and an admin may start a program
 * in that role with its own terminal and files. */
static bool caller_may_take(const struct request *r, const struct child *c)
{
    return caller_may_signal(r, c) && !r->remote &&
           (caller_user(r) != OWNER_USER_ROLE || children_share_login(child_calling(r), c));
}

static err_t find_files(const struct request *r, uint32_t pid, const struct child **child_out, struct shown_files *out)
{
    uint64_t magic;
    const struct child *c = *child_out = child_of_thread(r, pid);
    if (!c)
        return pid < PROCESS_SERIAL_FIRST ? E_NOT_SUPPORTED : E_NOT_FOUND;
    if (!caller_may_take(r, c))
        return E_ACCESS;
    const bool shows = child_read(c, PROCESS_PARTS_VA, &magic, sizeof magic) && magic == PROCESS_PARTS_MAGIC &&
                       child_read(c, SHOWN_FILES_VA, out, sizeof *out) && out->descriptors;
    return shows ? E_OK : E_NOT_SUPPORTED;
}

static err_t copy_handle(const struct child *c, handle_t its, handle_t *copy_out)
{
    const struct sys_result r = os_control(c->process, OP_PROCESS_GRANT, its, RIGHTS_ALL, 1, 0);
    *copy_out = r.err ? HANDLE_NONE : (handle_t)r.value;
    return r.err ? E_NO_ENTRY : E_OK;
}

/* A page of the table that was never touched cannot be read. */
static bool next_descriptor(const struct child *c, const struct shown_files *files, uint32_t *number,
                            struct shown_descriptor *out)
{
    static struct shown_descriptor part[PAGE_BYTES / sizeof *out];
    uint32_t end;
    if (!child_read(c, files->descriptor_end, &end, sizeof end) || end > DESCRIPTORS_MAX ||
        files->descriptors % sizeof *out)
        return false;
    for (uint32_t count; *number < end; *number += count) {
        const uint64_t address = files->descriptors + *number * sizeof *out;
        count = (uint32_t)((PAGE_BYTES - address % PAGE_BYTES) / sizeof *out);
        if (!child_read(c, address, part, count * sizeof *out))
            continue;
        for (uint32_t i = 0; i < count && *number + i < end; i++) {
            if (part[i].file) {
                *number += i;
                *out = part[i];
                return true;
            }
        }
    }
    return false;
}

err_t serve_descriptor(struct request *r, const struct process_descriptor_in *in, struct process_descriptor_out *out)
{
    const struct child *c;
    struct shown_files files;
    struct shown_descriptor d, after;
    struct shown_file file;
    TRY(find_files(r, in->pid, &c, &files));
    out->number = in->least;
    if (!next_descriptor(c, &files, &out->number, &d) || !child_read(c, d.file, &file, sizeof file))
        return E_NO_ENTRY;
    out->flags = file.flags;
    out->close_on_exec = d.close_on_exec != 0;
    if (!in->wants_file)
        return E_OK;
    if (!child_read(c, files.descriptors + out->number * sizeof d, &after, sizeof after) || after.file != d.file)
        return E_NO_ENTRY; /* it was closed, so `file` may be anything */
    out->file_give = true;
    if (file.handle)
        return copy_handle(c, file.handle, &out->file);
    return E_OK;
}

/* Finds the address of a descriptor's struct shown_file. */
static err_t find_open_file(const struct request *r, uint32_t pid, uint32_t number, const struct child **child_out,
                            uint64_t *address_out)
{
    struct shown_files files;
    struct shown_descriptor d;
    uint32_t found = number;
    TRY(find_files(r, pid, child_out, &files));
    if (!next_descriptor(*child_out, &files, &found, &d) || found != number)
        return E_NO_ENTRY;
    *address_out = d.file;
    return E_OK;
}

err_t serve_known_descriptor(struct request *r, const struct process_known_descriptor_in *in,
                             struct process_known_descriptor_out *out)
{
    static struct known_file file;
    const struct child *c;
    struct shown_known_file known;
    uint64_t address;
    TRY(find_open_file(r, in->pid, in->number, &c, &address));
    if (!child_read(c, address, &known, sizeof known) || !known.path || !child_read(c, known.path, &file, sizeof file))
        return E_NO_ENTRY;
    *out = (struct process_known_descriptor_out){.path = file.path,
                                                 .path_length = (uint32_t)strnlen(file.path, KNOWN_PATH_BYTES),
                                                 .inode = (uint32_t)file.entry.attributes.inode};
    return E_OK;
}

err_t serve_position(struct request *r, const struct process_position_in *in, struct process_position_out *out)
{
    const struct child *c;
    struct shown_positions offsets;
    uint64_t address;
    uint8_t is_held;
    TRY(find_open_file(r, in->pid, in->number, &c, &address));
    if (!child_read(c, SHOWN_POSITIONS_VA, &offsets, sizeof offsets) || !offsets.is_held ||
        !child_read(c, address + offsets.is_held, &is_held, sizeof is_held) || !is_held)
        return E_NO_ENTRY;
    return child_read(c, address + offsets.value, &out->position, sizeof out->position) ? E_OK : E_NO_ENTRY;
}

err_t serve_directory(struct request *r, const struct process_directory_in *in, struct process_directory_out *out)
{
    const struct child *c;
    struct shown_files files;
    struct startup startup;
    if (in->slot != STARTUP_DIRECTORY && in->slot != STARTUP_TOP && in->slot != STARTUP_ROOT)
        return E_INVALID;
    TRY(find_files(r, in->pid, &c, &files));
    if (!child_read(c, STARTUP_VA, &startup, sizeof startup))
        return E_NOT_FOUND;
    if (!startup.handles[in->slot] || (in->slot == STARTUP_TOP && !(startup.fd_mask & STARTUP_HAS_TOP)))
        return E_OK;
    out->directory_give = true;
    return copy_handle(c, startup.handles[in->slot], &out->directory) ? E_NOT_FOUND : E_OK;
}

err_t serve_name_space(struct request *r, const struct process_name_space_in *in, struct process_name_space_out *out)
{
    const struct child *c;
    struct shown_files files;
    struct handle_info info = {0};
    handle_t its, copy;
    const err_t err = find_files(r, in->pid, &c, &files);
    if (err)
        return err;
    if (!child_read(c, STARTUP_VA + offsetof(struct startup, handles[STARTUP_NAMES]), &its, sizeof its) ||
        copy_handle(c, its, &copy))
        return E_NOT_FOUND;
    out->is_local = !os_handle_info(copy, &info) && !info.remote;
    os_handle_close(copy);
    return E_OK;
}

static bool find_mapping(const struct child *c, const struct shown_files *files, uint64_t address,
                         struct shown_mapping *out)
{
    struct shown_mappings all;
    if (!child_read(c, files->mappings, &all, sizeof all))
        return false;
    for (uint64_t low = 0, high = all.count; low < high;) {
        const uint64_t middle = low + (high - low) / 2;
        if (!child_read(c, all.address + middle * sizeof *out, out, sizeof *out))
            return false;
        if (address >= out->end)
            low = middle + 1;
        else if (address < out->start)
            high = middle;
        else
            return true;
    }
    return false;
}

err_t serve_region(struct request *r, const struct process_region_in *in, struct process_region_out *out)
{
    static struct region_info region;
    static struct shown_name name;
    const uint32_t head = offsetof(struct shown_name, path);
    const struct child *c;
    struct shown_files files;
    struct shown_mapping m;
    static_assert(sizeof region <= PROCESS_REGION_REGION_MAX && sizeof name <= PROCESS_REGION_NAME_MAX, "sizes");
    TRY(find_files(r, in->pid, &c, &files));
    if (os_control(c->process, OP_PROCESS_REGION, in->address, (uint64_t)&region, 0, 0).err)
        return E_NO_ENTRY;
    *out = (struct process_region_out){.region = &region, .region_length = sizeof region, .name = &name};
    if (find_mapping(c, &files, region.start, &m) && child_read(c, m.name, &name, head) &&
        name.path_bytes < sizeof name.path && child_read(c, m.name + head, name.path, name.path_bytes)) {
        out->offset = m.offset + (region.start - m.start);
        out->name_length = head + name.path_bytes;
    }
    return E_OK;
}
