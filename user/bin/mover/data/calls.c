/* Small helpers for calls to the file server. */
#include <abi/roles.h>
#include <abi/transfer.h>
#include <base/assert.h>
#include <base/vector.h>
#include <stdarg.h>
#include <string.h>

#include "data.h"

void *grow(void *items, size_t item_bytes, size_t count)
{
    items = vector_block_with_room(items, item_bytes, count, 1, resize);
    ASSERT(items);
    memset((char *)items + count * item_bytes, 0, item_bytes);
    return items;
}

void log_note(const char *format, ...)
{
    char line[DATA_PATH_BYTES + 256] = "job: ";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line + strlen(line), sizeof line - strlen(line) - 1, format, arguments);
    va_end(arguments);
    const size_t length = strlen(line);
    line[length] = '\n';
    (void)file_write(server_for(TO_ERRORS, OWNER_ADMIN), DEADLINE_NEVER, FILE_OFFSET_OWN, line, (uint32_t)length + 1,
                     NULL);
}

static bool shares_journal(void)
{
    return mover.members && mover.journaled;
}

uint64_t data_task(void)
{
    return shares_journal() ? task_first_member(mover.task) : mover.task;
}

uint64_t journal_mark(uint64_t number)
{
    return number && shares_journal() ? number | JOURNAL_OF_JOB : number;
}

uint64_t data_volume(void)
{
    uint64_t volume;
    must(recovery_volume(DATA_CALL, mover.authority, &volume), "reach " STORE_MOUNT);
    return volume;
}

bool data_has_ids_of(uint64_t volume)
{
    const uint64_t own = data_volume();
    uint64_t origin = 0;
    bool is_listed = false;
    struct file_attributes a;
    handle_t file;
    if (volume == own)
        return true;
    const err_t err = names_open(DATA_CALL, OPEN_READ, 0, STORE_MOUNT TRANSFER_ORIGINS, &file, NULL, NULL);
    if (err == E_NO_ENTRY)
        return false;
    must(err, "read " STORE_MOUNT TRANSFER_ORIGINS);
    must(file_attributes(file, DEADLINE_NEVER, &a, sizeof a, NULL), "read " STORE_MOUNT TRANSFER_ORIGINS);
    for (uint64_t at = 0; at + sizeof origin <= a.bytes; at += sizeof origin) {
        data_read(file, at, &origin, sizeof origin, "read " STORE_MOUNT TRANSFER_ORIGINS);
        is_listed |= origin == volume;
    }
    os_handle_close(file);
    return is_listed && origin == own;
}

bool data_describe(uint64_t inode, bool with_path, struct data_inode *out)
{
    const err_t err = recovery_describe(DATA_CALL, inode, with_path, mover.authority, out, sizeof *out, NULL);
    must(err == E_NO_ENTRY ? E_OK : err, "look at a file in " STORE_MOUNT);
    return !err;
}

err_t data_attributes(const char *path, struct file_attributes *out)
{
    return names_attributes(DATA_CALL, path, out, sizeof *out, NULL);
}

uint64_t data_directory(const char *path, uint32_t mode)
{
    struct file_attributes a;
    const err_t err = names_mkdir(DATA_CALL, mode, path);
    must(err == E_EXISTS ? E_OK : err, "create a directory in " STORE_ROOT);
    must(data_attributes(path, &a), "create a directory in " STORE_ROOT);
    return a.inode;
}

void data_read(handle_t file, uint64_t offset, void *to, size_t bytes, const char *what)
{
    uint32_t count;
    for (size_t done = 0; done < bytes; done += count) {
        const uint32_t wanted = bytes - done < FILE_READ_DATA_MAX ? (uint32_t)(bytes - done) : FILE_READ_DATA_MAX;
        must(file_read(file, DEADLINE_NEVER, offset + done, wanted, (char *)to + done, wanted, &count), what);
        must(count ? E_OK : E_IO, what);
    }
}

err_t data_write(handle_t file, uint64_t offset, const void *from, size_t bytes)
{
    err_t err = E_OK;
    uint32_t count = 0;
    for (size_t done = 0; !err && done < bytes; done += count) {
        const uint32_t given = bytes - done < FILE_WRITE_DATA_MAX ? (uint32_t)(bytes - done) : FILE_WRITE_DATA_MAX;
        err = file_write(file, DEADLINE_NEVER, offset + done, (const char *)from + done, given, &count);
        if (!err && !count)
            err = E_IO;
    }
    return err;
}

void data_list(handle_t directory, bool (*visit)(const char *name, uint64_t inode, void *context), void *context)
{
    uint8_t entries[FILE_LIST_ENTRIES_MAX];
    uint32_t bytes;
    for (uint64_t position = 0;;) {
        must(file_list(directory, DEADLINE_NEVER, position, &position, entries, sizeof entries, &bytes),
             "list a directory in " STORE_MOUNT);
        if (!bytes)
            return;
        for (const uint8_t *at = entries; at < entries + bytes;) {
            char name[NAME_BYTES] = "";
            uint32_t head[2]; /* its kind, and the length of its name */
            uint64_t inode;
            memcpy(head, at, sizeof head);
            ASSERT(head[1] < sizeof name);
            memcpy(name, at + sizeof head, head[1]);
            at += sizeof head + ((head[1] + 3) & ~3u);
            memcpy(&inode, at, sizeof inode);
            at += sizeof inode;
            if (!visit(name, inode, context))
                return;
        }
    }
}
