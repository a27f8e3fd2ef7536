/* The message for each request. A path from a server's root goes by names.msg, which needs no handle. That
 * never follows a final link. */
#include <abi/directory.h>
#include <abi/roles.h>
#include <base/try.h>
#include <idl/directory_codec.h>
#include <idl/file.h>
#include <idl/file_codec.h>
#include <idl/lookups.h>
#include <idl/names.h>
#include <idl/names_codec.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/stat.h>

#include "known_paths.h"
#include "lookups.h"
#include "request_ids.h"

#define PATH_OF(s)    TEXT_FIELD(path, (s)->path)
#define PATH_AT_OF(s) PATH_OF(s), .directory = (s)->directory
#define CHANGE_OF(c)                                                                                                   \
    .which = (c)->which, .mode = (c)->mode, .user = (c)->user, .group = (c)->group, .accessed_ns = (c)->accessed_ns,   \
    .modified_ns = (c)->modified_ns
#define PAIR_OF(s) TEXT_FIELD(from, (s)[0].path), TEXT_FIELD(to, (s)[1].path)
#define PAIR_AT_OF(server, s)                                                                                          \
    PAIR_OF(s), .from_directory = start_handle(server, &(s)[0]), .to_directory = start_handle(server, &(s)[1])

/* Only an NFS client knows MODE_MASKED_SHIFT. */
static uint32_t mode_to_send(const struct start *s, uint32_t mode)
{
    return s->mount >= NET_FIRST ? mode : mode & 07777;
}

/* As names.open, an absolute path follows no final link. */
static err_t send_open_to_borrow(handle_t server, const struct start *s, struct opening *o)
{
    struct file_loan *loan = o->loan;
    TRY(lookups_open(server, DEADLINE_NEVER, s->directory && s->follow, s->path, s->directory, &o->handle, &o->kind,
                     &o->bytes, &loan->ticket, &loan->attributes, sizeof loan->attributes, NULL));
    if (o->kind == FILE_SYMLINK && s->follow) {
        os_handle_close(o->handle);
        o->handle = HANDLE_NONE;
        return E_SYMLINK;
    }
    loan->is_offered = o->kind == FILE_REGULAR;
    return E_OK;
}

err_t path_send_open(handle_t server, const struct start *s, void *context)
{
    struct opening *o = context;
    struct directory_open_at_out at;
    struct names_open_out named;
    err_t err;
    o->handle = HANDLE_NONE;
    if (o->loan && mount_is_shared(s->mount) && !s->ids)
        return send_open_to_borrow(server, s, o);
    if (s->directory) {
        err = SEND_REQUEST(directory_open_at, server, s->ids, &at, .flags = o->flags, .mode = mode_to_send(s, o->mode),
                           .follow = s->follow, PATH_AT_OF(s));
        if (!err)
            *o = (struct opening){o->flags, o->mode, at.kind, at.file, at.bytes, NULL};
        return err;
    }
    err = SEND_REQUEST(names_open, server, s->ids, &named, .flags = o->flags, .mode = mode_to_send(s, o->mode),
                       PATH_OF(s));
    if (err)
        return err;
    if (named.kind == FILE_SYMLINK && s->follow) {
        os_handle_close(named.file);
        return E_SYMLINK;
    }
    *o = (struct opening){o->flags, o->mode, named.kind, named.file, named.bytes, NULL};
    return E_OK;
}

err_t path_send_open_program(handle_t server, const struct start *s, void *context)
{
    struct opening *o = context;
    err_t err = path_send_open(server, s, o);
    if (err != E_ACCESS || o->flags != OPEN_READ)
        return err;
    o->flags |= OPEN_PROGRAM;
    err = path_send_open(server, s, o);
    o->flags = OPEN_READ;
    return err == E_INVALID ? E_ACCESS : err;
}

/* A server of another release may know fewer or more of the fields. */
static void take_attributes(struct file_attributes *a, const void *bytes, uint32_t length)
{
    if (length >= sizeof *a)
        __builtin_memcpy(a, bytes, sizeof *a);
    else
        memcpy(a, bytes, length);
}

/* No server has /dev/stdout and its like, but a link can lead there. Such a name cannot be used as a directory. */
__attribute__((noinline)) static err_t describe_descriptor(const char *absolute, struct file_attributes *a)
{
    const int fd = file_descriptor_named(absolute);
    struct open_file *file = fd >= 0 ? file_of(fd) : NULL;
    if (!file)
        return E_NO_ENTRY;
    const err_t err = handle_attributes(file->handle, DEADLINE_NEVER, a);
    file_release(file);
    return !err && a->kind == FILE_DIRECTORY ? E_NO_ENTRY : err;
}

err_t path_send_attributes(handle_t server, const struct start *s, void *context)
{
    struct file_attributes *a = context;
    struct directory_attributes_at_out at;
    struct names_attributes_out named;
    err_t err;
    *a = (struct file_attributes){0};
    if (s->directory) {
        err = SEND_REQUEST(directory_attributes_at, server, s->ids, &at, .follow = s->follow, PATH_AT_OF(s));
        if (!err)
            take_attributes(a, at.attributes, at.attributes_length);
    } else {
        if (mount_is_shared(s->mount))
            err = libc_shared_attributes(server, s, a);
        else
            err = libc_known_attributes(s, a);
        if (err == E_NOT_SUPPORTED) {
            err = SEND_REQUEST(names_attributes, server, s->ids, &named, PATH_OF(s));
            if (!err)
                take_attributes(a, named.attributes, named.attributes_length);
        }
    }
    if (err == E_NO_ENTRY && s->name && mount_binds_are_below(s->name)) {
        *a = (struct file_attributes){.kind = FILE_DIRECTORY, .mode = 0555, .links = 1};
        return E_OK;
    }
    if (err == E_NO_ENTRY && s->follow && !s->directory)
        return describe_descriptor(s->path, a);
    return !err && s->follow && a->kind == FILE_SYMLINK ? E_SYMLINK : err;
}

err_t path_send_make(handle_t server, const struct start *s, void *context)
{
    const struct making *m = context;
    if (s->directory)
        return SEND_ORDER(directory_make_at, server, s->ids, .kind = m->kind, .mode = mode_to_send(s, m->mode),
                          TEXT_FIELD(target, m->target), PATH_AT_OF(s), .endpoint = m->endpoint);
    if (m->kind == FILE_DIRECTORY)
        return SEND_ORDER(names_mkdir, server, s->ids, .mode = mode_to_send(s, m->mode), PATH_OF(s));
    if (m->kind == FILE_SYMLINK)
        return SEND_ORDER(names_symlink, server, s->ids, TEXT_FIELD(target, m->target), PATH_OF(s));
    return SEND_ORDER(names_mknod, server, s->ids, .kind = m->kind, .mode = mode_to_send(s, m->mode), PATH_OF(s),
                      .endpoint = m->endpoint);
}

err_t path_send_readlink(handle_t server, const struct start *s, void *context)
{
    struct directory_readlink_at_out at;
    struct names_readlink_out named;
    err_t err;
    if (s->directory) {
        err = SEND_REQUEST(directory_readlink_at, server, s->ids, &at, PATH_AT_OF(s));
        if (!err)
            stub_take_string(context, at.target, at.target_length);
        return err;
    }
    err = SEND_REQUEST(names_readlink, server, s->ids, &named, PATH_OF(s));
    if (!err)
        stub_take_string(context, named.target, named.target_length);
    return err;
}

err_t path_send_remove(handle_t server, const struct start *s, void *context)
{
    const bool is_directory = *(bool *)context;
    if (s->directory)
        return SEND_ORDER(directory_remove_at, server, s->ids, .is_directory = is_directory, PATH_AT_OF(s));
    return SEND_ORDER(names_unlink, server, s->ids, .directory = is_directory, PATH_OF(s));
}

err_t path_send_change(handle_t server, const struct start *s, void *context)
{
    const struct file_change_in *c = context;
    if (s->directory)
        return SEND_ORDER(directory_change_at, server, s->ids, CHANGE_OF(c), PATH_AT_OF(s));
    return SEND_ORDER(names_change, server, s->ids, CHANGE_OF(c), PATH_OF(s));
}

err_t handle_change(handle_t file, const struct request_ids *ids, const struct file_change_in *c)
{
    const err_t err = SEND_ORDER(file_change, file, ids, CHANGE_OF(c));
    return err == E_BAD_SYSCALL ? E_INVALID : err;
}

err_t path_send_rename(handle_t server, const struct start *s, void *context)
{
    const uint32_t flags = *(uint32_t *)context;
    if (!s[0].directory && !s[1].directory && !flags)
        return SEND_ORDER(names_rename, server, s->ids, PAIR_OF(s));
    return SEND_ORDER(directory_rename_at, server, s->ids, .flags = flags, PAIR_AT_OF(server, s));
}

err_t path_send_link(handle_t server, const struct start *s, void *context)
{
    if (!s[0].directory && !s[1].directory && !s[0].follow)
        return SEND_ORDER(names_link, server, s->ids, PAIR_OF(s));
    return SEND_ORDER(directory_link_at, server, s->ids, .follow = s[0].follow, PAIR_AT_OF(server, s));
}
