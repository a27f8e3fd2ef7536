#include "server/requests/binds.h"

#include <abi/net_mounts.h>

bool binds_are_used;

uint32_t bind_of(const struct request *r, handle_t start, const char *path)
{
    if (!binds_are_used || !start || path[0] == '/')
        return 0;
    const uint64_t badge = vfs_badge_of(r, start);
    if (badge_hold(badge))
        return 0;
    const uint32_t flags = badge_opener(badge)->flags;
    badge_release(badge);
    return flags & OPEN_BIND_BITS;
}

err_t bind_check_change(const struct request *r, handle_t directory, const char *path, bool follows, err_t if_found,
                        err_t if_missing)
{
    struct inode inode;
    if (!(bind_of(r, directory, path) & OPEN_BIND_READ_ONLY))
        return E_OK;
    const err_t err = request_look_up_at(r, directory, path, follows, &inode);
    if (err)
        return err == E_NO_ENTRY ? if_missing : err;
    value_drop(inode.value);
    return if_found;
}

static bool is_special(const struct opener *o)
{
    const uint32_t kind = o->file->inode.fields.header.type;
    return kind == FILE_PIPE || kind == FILE_SOCKET;
}

/* Named pipes and sockets store nothing, so they still open for writing. */
static err_t open_read_only(const struct request *r, const struct caller *caller, const char *path, uint32_t flags,
                            struct opener *o)
{
    const uint32_t harmless = flags & OPEN_UNNAMED ? OPEN_NAME_ONLY | OPEN_DIRECTORY
                                                   : flags & ~(uint32_t)(OPEN_CREATE | OPEN_EXCLUSIVE | OPEN_TRUNCATE);
    const err_t err = opener_open(&the_fs, caller, path, harmless, 0, request_fence(r), o);
    if (err)
        return err == E_NO_ENTRY && flags & OPEN_CREATE ? E_READ_ONLY : err;
    const bool must_be_new = flags & OPEN_CREATE && flags & OPEN_EXCLUSIVE;
    const bool changes = flags & (OPEN_WRITE | OPEN_APPEND | OPEN_TRUNCATE) && !is_special(o);
    if (!must_be_new && !changes)
        return E_OK;
    (void)opener_close(o);
    return must_be_new ? E_EXISTS : E_READ_ONLY;
}

/* Closes any other file. */
static err_t require_program(struct opener *o)
{
    char head[VFS_PROGRAM_HEAD_BYTES];
    uint32_t bytes = 0;
    err_t err = opener_read(o, 0, head, sizeof head, &bytes);
    if (!err)
        err = vfs_check_program(head, bytes);
    if (err)
        (void)opener_close(o);
    return err;
}

err_t bind_open(const struct request *r, handle_t start, const struct caller *caller, const char *path, uint32_t flags,
                uint32_t mode, struct opener *o)
{
    const uint32_t kept = OPEN_BIND_BITS | OPEN_TASK_OUTPUT;
    const uint32_t bind = (flags & kept) | (caller->start == VFS_ROOT ? 0 : bind_of(r, start, path));
    flags &= ~kept;
    TRY(badge_require_room(caller->user));
    TRY(bind & OPEN_BIND_READ_ONLY ? open_read_only(r, caller, path, flags, o)
                                   : opener_open(&the_fs, caller, path, flags, mode, request_fence(r), o));
    if (flags & OPEN_PROGRAM) {
        o->flags &= ~OPEN_PROGRAM;
        TRY(require_program(o));
    }
    if (!is_special(o) || flags & OPEN_NAME_ONLY) /* otherwise the name space gets the flags */
        o->flags |= bind;
    return E_OK;
}

err_t bind_serve_advance(struct request *r, const struct directory_advance_in *in, struct directory_advance_out *out)
{
    const uint32_t bind = bind_of(r, in->directory, in->path);
    TRY(vfs_serve_advance(r, in, out));
    if (bind && out->reached)
        badge_opener(vfs_badge_of(r, out->reached))->flags |= bind;
    return E_OK;
}
