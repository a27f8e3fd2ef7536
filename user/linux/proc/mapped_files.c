/* Which file each mapping shows, which the kernel does not know. A file keeps the name that it had when it was mapped.
 * Without memory for the record, a mapping has no name. Everything is under the runtime's lock. */
#include <idl/file.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>

#include "proc.h"

#define NAME_HEAD offsetof(struct shown_name, path)

struct counted_name {
    uint64_t users;
    char name[]; /* a struct shown_name, up to its terminator */
};

struct shown_mappings mapped_files;
static size_t capacity;
/* A loader maps one open file several times in a row. */
static handle_t last_file;
static uint64_t last_name;

static struct shown_mapping *mapping(size_t index)
{
    return (struct shown_mapping *)mapped_files.address + index;
}

static struct counted_name *counted(uint64_t name)
{
    return (struct counted_name *)name - 1;
}

static void release(uint64_t name)
{
    if (name && --counted(name)->users == 0)
        free(counted(name));
}

/* The first mapping that ends above the address. */
static size_t index_above(uint64_t address)
{
    size_t low = 0;
    for (size_t high = mapped_files.count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (mapping(middle)->end <= address)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The part of a mapping from the address on. Its name is 0 if there is none. */
static struct shown_mapping part_from(uint64_t address)
{
    const size_t index = index_above(address);
    if (index == mapped_files.count || mapping(index)->start > address)
        return (struct shown_mapping){0};
    const struct shown_mapping *m = mapping(index);
    return (struct shown_mapping){address, m->end, m->offset + (address - m->start), m->name};
}

static void insert(struct shown_mapping m)
{
    if (mapped_files.count == capacity) {
        void *more = realloc(mapping(0), (2 * capacity + 16) * sizeof m);
        if (!more)
            return;
        mapped_files.address = (uint64_t)more;
        capacity = 2 * capacity + 16;
    }
    const size_t index = index_above(m.start);
    memmove(mapping(index + 1), mapping(index), (mapped_files.count++ - index) * sizeof m);
    *mapping(index) = m;
    counted(m.name)->users++;
}

static void cut(uint64_t start, uint64_t end)
{
    size_t first = index_above(start);
    if (first == mapped_files.count || mapping(first)->start >= end)
        return;
    const struct shown_mapping tail = part_from(end);
    if (mapping(first)->start < start) {
        const bool splits = mapping(first)->end > end;
        mapping(first++)->end = start;
        if (splits)
            insert(tail);
    }
    size_t after = first;
    for (; after < mapped_files.count && mapping(after)->end <= end; after++)
        release(mapping(after)->name);
    if (after < mapped_files.count && mapping(after)->start < end)
        *mapping(after) = tail;
    memmove(mapping(first), mapping(after), (mapped_files.count - after) * sizeof tail);
    mapped_files.count -= after - first;
}

/* Blocks. Returns 0 or a name with one user. */
static uint64_t ask_name(handle_t file)
{
    struct shown_name name;
    if (file_name(file, DEADLINE_NEVER, &name.device, &name.inode, name.path))
        return 0;
    name.path_bytes = (uint32_t)strlen(name.path);
    struct counted_name *copy = malloc(sizeof *copy + NAME_HEAD + name.path_bytes + 1);
    if (!copy)
        return 0;
    copy->users = 1;
    return (uint64_t)memcpy(copy->name, &name, NAME_HEAD + name.path_bytes + 1);
}

void mapped_files_set(uint64_t start, uint64_t bytes, int fd, uint64_t offset)
{
    const handle_t file = fd < 0 ? HANDLE_NONE : shoal_fd_handle(fd);
    runtime_lock();
    if (file && file != last_file) {
        runtime_unlock();
        const uint64_t name = ask_name(file);
        runtime_lock();
        release(last_name);
        last_name = name;
        last_file = file;
    }
    cut(start, start + page_up(bytes));
    if (file && last_name)
        insert((struct shown_mapping){start, start + page_up(bytes), offset, last_name});
    runtime_unlock();
}

void mapped_files_move(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes)
{
    runtime_lock();
    const struct shown_mapping m = part_from(from);
    if (m.name)
        counted(m.name)->users++;
    cut(from, from + page_up(bytes));
    cut(to, to + page_up(new_bytes));
    if (m.name)
        insert((struct shown_mapping){to, to + page_up(new_bytes), m.offset, m.name});
    release(m.name);
    runtime_unlock();
}

void mapped_file_at(uint64_t address, uint64_t *offset_out, struct shown_name *name_out)
{
    runtime_lock();
    const struct shown_mapping m = part_from(address);
    *offset_out = m.offset;
    if (m.name)
        memcpy(name_out, (const void *)m.name, NAME_HEAD + strlen((const char *)m.name + NAME_HEAD) + 1);
    runtime_unlock();
}
