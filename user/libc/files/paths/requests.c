/* The message for each request. A path from a server's root goes by names.msg, which needs no handle, and which servers
 * of every release know. That never follows a final link. */
#include <idl/directory.h>
#include <idl/file.h>
#include <idl/names.h>
#include <os/syscall.h>
#include <string.h>

#include "route.h"

err_t path_send_open(handle_t server, const struct start *s, void *context)
{
    struct opening *o = context;
    if (s->directory)
        return directory_open_at(server, DEADLINE_NEVER, o->flags, o->mode, s->follow, s->path, s->directory,
                                 &o->handle, &o->kind, &o->bytes);
    const err_t err = names_open(server, DEADLINE_NEVER, o->flags, o->mode, s->path, &o->handle, &o->kind, &o->bytes);
    if (err || o->kind != FILE_SYMLINK || !s->follow)
        return err;
    os_handle_close(o->handle);
    o->handle = HANDLE_NONE;
    return E_SYMLINK;
}

err_t path_send_attributes(handle_t server, const struct start *s, void *context)
{
    uint8_t bytes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX] = {0};
    struct file_attributes *a = context;
    err_t err = s->directory ? directory_attributes_at(server, DEADLINE_NEVER, s->follow, s->path, s->directory, bytes,
                                                       sizeof bytes, NULL)
                             : names_attributes(server, DEADLINE_NEVER, s->path, bytes, sizeof bytes, NULL);
    memcpy(a, bytes, sizeof *a);
    if (err == E_BAD_SYSCALL && !s->directory) { /* release 0.1 */
        a->links = 1;
        err = names_stat(server, DEADLINE_NEVER, s->path, &a->kind, &a->mode, &a->bytes, &a->modified_ns, &a->inode);
    }
    if (err == E_NO_ENTRY && s->name && mount_binds_are_below(s->name)) {
        *a = (struct file_attributes){.kind = FILE_DIRECTORY, .mode = 0555, .links = 1};
        return E_OK;
    }
    return !err && s->follow && a->kind == FILE_SYMLINK ? E_SYMLINK : err;
}

err_t path_send_make(handle_t server, const struct start *s, void *context)
{
    const struct making *m = context;
    if (s->directory)
        return directory_make_at(server, DEADLINE_NEVER, m->kind, m->mode, m->target, s->path, s->directory,
                                 m->endpoint);
    if (m->kind == FILE_DIRECTORY)
        return names_mkdir(server, DEADLINE_NEVER, m->mode, s->path);
    if (m->kind == FILE_SYMLINK)
        return names_symlink(server, DEADLINE_NEVER, m->target, s->path);
    const err_t err = names_mknod(server, DEADLINE_NEVER, m->kind, m->mode, s->path, m->endpoint);
    return err == E_BAD_SYSCALL ? E_NOT_PERMITTED : err;
}

err_t path_send_readlink(handle_t server, const struct start *s, void *context)
{
    return s->directory ? directory_readlink_at(server, DEADLINE_NEVER, s->path, s->directory, context)
                        : names_readlink(server, DEADLINE_NEVER, s->path, context);
}

err_t path_send_remove(handle_t server, const struct start *s, void *context)
{
    const bool is_directory = *(bool *)context;
    return s->directory ? directory_remove_at(server, DEADLINE_NEVER, is_directory, s->path, s->directory)
                        : names_unlink(server, DEADLINE_NEVER, is_directory, s->path);
}

err_t path_send_change(handle_t server, const struct start *s, void *context)
{
    const struct file_change_in *c = context;
    if (s->directory)
        return directory_change_at(server, DEADLINE_NEVER, c->which, c->mode, c->user, c->group, c->accessed_ns,
                                   c->modified_ns, s->path, s->directory);
    return names_change(server, DEADLINE_NEVER, c->which, c->mode, c->user, c->group, c->accessed_ns, c->modified_ns,
                        s->path);
}

err_t path_send_rename(handle_t server, const struct start *s, void *context)
{
    const uint32_t flags = *(uint32_t *)context;
    const bool is_absolute = !s[0].directory && !s[1].directory;
    if (is_absolute && !flags)
        return names_rename(server, DEADLINE_NEVER, s[0].path, s[1].path);
    const err_t err = directory_rename_at(server, DEADLINE_NEVER, flags, s[0].path, s[1].path,
                                          start_handle(server, &s[0]), start_handle(server, &s[1]));
    return err == E_BAD_SYSCALL && is_absolute ? E_INVALID : err;
}

err_t path_send_link(handle_t server, const struct start *s, void *context)
{
    if (!s[0].directory && !s[1].directory && !s[0].follow)
        return names_link(server, DEADLINE_NEVER, s[0].path, s[1].path);
    return directory_link_at(server, DEADLINE_NEVER, s[0].follow, s[0].path, s[1].path, start_handle(server, &s[0]),
                             start_handle(server, &s[1]));
}
