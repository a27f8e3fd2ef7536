/* Requests for paths that end in /proc or /sys, or at an open file to which a link there has led. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/directory_codec.h>
#include <idl/file.h>
#include <os/service.h>
#include <os/syscall.h>
#include <shoal/files.h>
#include <string.h>

#include "request_ids.h"

#define FOREIGN_FILE_MS 3000u

const struct proc_mount *shoal_proc_mount;

uint64_t shoal_linked_deadline(const struct linked_file *file)
{
    return file->descriptor < 0 ? os_deadline_ms(FOREIGN_FILE_MS) : DEADLINE_NEVER;
}

err_t shoal_linked_attributes(const struct linked_file *file, struct file_attributes *attributes_out)
{
    const err_t err = handle_attributes(file->handle, shoal_linked_deadline(file), attributes_out);
    return err && err != E_TIMED_OUT ? E_IO : err;
}

void shoal_fd_forbid_writes(int fd)
{
    struct open_file *file = file_of(fd);
    if (!file)
        return;
    file->flags &= ~O_ACCMODE;
    file_release(file);
}

static err_t send_to_file(const struct start *s, path_request *request, void *context)
{
    if (request == path_send_attributes)
        return shoal_linked_attributes(s->file, context);
    if (request != path_send_change)
        return E_NOT_SUPPORTED;
    if (s->file->descriptor < 0) /* the change would have the rights of whoever has opened it */
        return E_NOT_PERMITTED;
    return handle_change(s->directory, s->ids, context);
}

err_t proc_mount_send(const struct start *s, path_request *request, void *context)
{
    struct file_attributes unused;
    if (request == path_open_file || request == path_enter_directory)
        return request(HANDLE_NONE, s, context);
    if (s->mount == OPEN_FILE)
        return send_to_file(s, request, context);
    if (request == path_send_readlink)
        return shoal_proc_mount->readlink(s->path, context);
    const err_t err =
        shoal_proc_mount->attributes(s->path, s->follow, request == path_send_attributes ? context : &unused);
    if (err || request == path_send_attributes)
        return err;
    if (request == path_send_make)
        return E_EXISTS;
    const bool changes = request == path_send_change || request == path_send_remove || request == path_send_rename ||
                         request == path_send_link;
    return changes ? E_NOT_PERMITTED : E_NOT_SUPPORTED;
}

/* ---- opening an open file anew ---- */

static err_t request_reopen(handle_t server, const struct start *s, void *context)
{
    struct opening *o = context;
    struct directory_reopen_out out;
    const err_t err =
        SEND_REQUEST(directory_reopen, server, s->ids, &out,
                     .flags = o->flags & ~(uint32_t)(OPEN_CREATE | OPEN_EXCLUSIVE), .opened = s->directory);
    if (!err)
        *o = (struct opening){o->flags, o->mode, out.kind, out.file, out.bytes, NULL};
    return err;
}

static bool allows(int open_for, uint32_t wanted)
{
    const int access = open_for & O_ACCMODE;
    if (wanted & OPEN_NAME_ONLY)
        return true;
    return (open_for & (O_PATH | O_EXEC)) != O_PATH && !(wanted & OPEN_READ && access == O_WRONLY) &&
           !(wanted & OPEN_WRITE && access == O_RDONLY);
}

err_t linked_file_open(const struct linked_file *file, const struct request_ids *ids, struct opening *o,
                       uint32_t *device_out)
{
    struct file_attributes a;
    const bool is_own = file->descriptor >= 0;
    TRY(shoal_linked_attributes(file, &a));
    *device_out = a.device;
    if (a.kind == FILE_DIRECTORY && !is_own)
        return E_ACCESS;
    if (a.kind != FILE_DIRECTORY && o->flags & (OPEN_DIRECTORY | OPEN_UNNAMED))
        return E_NOT_DIRECTORY;
    err_t err;
    if (a.kind == FILE_REGULAR) {
        struct start s = {.mount = mount_of(file->handle), .directory = file->handle, .path = "", .ids = ids};
        if (s.mount == UNKNOWN_MOUNT)
            err = E_SYMLINK;
        else
            err = mount_send(&s, request_reopen, o);
        if (err == E_SYMLINK) {
            s.mount = OTHER_ROOT;
            err = mount_send(&s, request_reopen, o);
        }
        if (err != E_SYMLINK && err != E_BAD_SYSCALL && err != E_ACCESS)
            return err;
        o->handle = HANDLE_NONE;
        if (!is_own || !allows(file->flags, o->flags))
            return E_ACCESS;
        o->kind = a.kind;
        if (file->flags & O_PATH)
            return os_handle_dup(file->handle, RIGHTS_ALL, &o->handle);
        return E_OK;
    }
    if (a.kind != FILE_PIPE && a.kind != FILE_TERMINAL && a.kind != FILE_ENDPOINT)
        return is_own ? E_OK : E_NO_DEVICE;
    if (!allows(file->flags, o->flags))
        return is_own ? E_OK : E_ACCESS;
    o->kind = a.kind;
    return os_handle_dup(file->handle, RIGHTS_ALL, &o->handle); /* these have no position */
}
