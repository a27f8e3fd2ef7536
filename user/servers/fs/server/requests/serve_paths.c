/* directory.msg and names.msg for paths under /data. */
#include "files/accounts/reserve.h"
#include "files/xattrs.h"
#include "heal/heal.h"
#include "quorum/garbage.h"
#include "server/name_space.h"
#include "server/requests/binds.h"

#include <abi/net_mounts.h>

#define BYTES_PER_FILE 512u /* roughly what an empty file takes in the index */

/* Sets *start and *text to the directory and the path in it. */
static err_t locate(const struct request *r, handle_t directory, const char **text, uint64_t *start, bool *is_confined)
{
    struct vfs_path path;
    TRY(vfs_path_of(r, directory, *text, false, &path));
    *start = path.start;
    *is_confined = path.is_confined;
    if (path.start == VFS_ROOT)
        return path_below_mount(*text, text);
    return E_OK;
}

static struct caller caller_of(const struct request *r)
{
    return (struct caller){.user = badge_user(r->badge), .ids = vfs_ids_of(r), .reply = {reply_wanted, r->reply}};
}

static err_t reader_of(const struct request *r, handle_t directory, const char **path, bool follows,
                       struct caller *caller)
{
    *caller = caller_of(r);
    caller->follows = follows;
    return locate(r, directory, path, &caller->start, &caller->is_confined);
}

static err_t writer_of(const struct request *r, handle_t directory, const char **path, bool follows,
                       struct caller *caller)
{
    TRY(reader_of(r, directory, path, follows, caller));
    return request_writer(r, true, &caller->writer);
}

static bool open_counts_as_change(uint32_t flags)
{
    return flags & (OPEN_CREATE | OPEN_TRUNCATE | OPEN_UNNAMED) && !(flags & OPEN_TASK_OUTPUT);
}

err_t request_look_up_at(const struct request *r, handle_t directory, const char *path, bool follows,
                         struct inode *inode)
{
    struct caller caller;
    TRY(reader_of(r, directory, &path, follows, &caller));
    return path_lookup(&the_fs, &caller, path, inode);
}

err_t request_look_up(const struct request *r, const char *absolute, struct inode *inode)
{
    return request_look_up_at(r, HANDLE_NONE, absolute, false, inode);
}

static err_t give_opened(struct opener *opener, handle_t *file_out)
{
    (void)events_after(E_OK, opener, IN_OPEN);
    if (opener->has_truncated)
        (void)events_after(E_OK, opener, IN_MODIFY);
    return badge_create(opener, file_out);
}

err_t request_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out,
                   uint64_t found, uint64_t *badge_out)
{
    const char *path = in->path;
    struct caller caller;
    struct opener opener;
    TRY(reader_of(r, in->directory, &path, in->follow, &caller));
    TRY(request_writer(r, open_counts_as_change(in->flags), &caller.writer));
    if (found) {
        caller.start = found;
        path = "";
    }
    TRY(bind_open(r, in->directory, &caller, path, in->flags, in->mode, &opener));
    out->kind = opener.file->inode.fields.header.type;
    out->bytes = file_size(opener.file, &opener.file->inode);
    out->file_give = true;
    if ((out->kind == FILE_PIPE || out->kind == FILE_SOCKET) && !(in->flags & OPEN_NAME_ONLY))
        return special_redirect(&opener, out);
    *badge_out = opener.id;
    return give_opened(&opener, &out->file);
}

static err_t on_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out)
{
    return request_open(r, in, out, 0, &(uint64_t){0});
}

static err_t on_reopen(struct request *r, const struct directory_reopen_in *in, struct directory_reopen_out *out)
{
    struct opener opener;
    const uint64_t badge = vfs_badge_of(r, in->opened);
    if (badge_hold(badge))
        return E_SYMLINK;
    const struct file *file = badge_opener(badge)->file;
    badge_release(badge); /* the request's handle keeps it */
    if (file->inode.fields.header.type != FILE_REGULAR)
        return E_NOT_SUPPORTED;
    struct caller caller = caller_of(r);
    caller.start = file->id;
    TRY(request_writer(r, open_counts_as_change(in->flags), &caller.writer));
    TRY(bind_open(r, in->opened, &caller, "", in->flags, 0, &opener));
    out->kind = FILE_REGULAR;
    out->bytes = file_size(opener.file, &opener.file->inode);
    out->file_give = true;
    return give_opened(&opener, &out->file);
}

err_t directory_walk(struct request *r, struct vfs_path *path, uint64_t top, struct vfs_stop *stop_out)
{
    *stop_out = (struct vfs_stop){.kind = PATH_STOP_END, .head = request_scratch(r), .rest = path->text};
    stop_out->head[0] = 0;
    if (path->start == VFS_ROOT)
        TRY(path_below_mount(path->text, &path->text));
    const struct caller caller = caller_of(r);
    if (*path->text)
        return path_advance(&the_fs, &caller, path, top, stop_out);
    return E_OK;
}

err_t directory_handle(struct request *r, uint64_t id, handle_t *handle_out)
{
    struct caller caller = {.user = badge_user(r->badge), .start = id};
    struct opener opener;
    TRY(request_writer(r, false, &caller.writer));
    TRY(opener_open(&the_fs, &caller, "", OPEN_NAME_ONLY, 0, request_fence(r), &opener));
    return badge_create(&opener, handle_out);
}

static bool root_is_reachable(void)
{
    struct array nodes = {0};
    uint32_t up = 0;
    if (!the_fs.roster)
        return false;
    struct placement placement = roster_place(the_fs.roster, ROOT_INODE);
    host_nodes(&the_fs, &nodes);
    EACH (const struct node_state, node, nodes) {
        for (uint32_t i = 0; i < placement.count; i++)
            up |= (uint32_t)(node->up && node->node == placement.replicas[i].node) << i;
    }
    array_free(&nodes);
    return paxos_is_quorum(placement.config, up);
}

/* `ls -l /` neither creates the file system nor waits for a quorum. */
static err_t attributes_of(const struct request *r, handle_t directory, const char *path, bool follows,
                           struct file_attributes *attributes)
{
    struct caller caller;
    TRY(reader_of(r, directory, &path, follows, &caller));
    *attributes = (struct file_attributes){FILE_DIRECTORY, 0777, 1, .device = FILE_DEVICE_DATA, .inode = ROOT_INODE};
    if (!*path && !root_is_reachable())
        return E_OK;
    return path_describe(&the_fs, &caller, path, attributes);
}

static err_t on_attributes(struct request *r, const struct directory_attributes_at_in *in,
                           struct directory_attributes_at_out *out)
{
    *out = (struct directory_attributes_at_out){request_scratch(r), sizeof(struct file_attributes)};
    return attributes_of(r, in->directory, in->path, in->follow, request_scratch(r));
}

static err_t on_make(struct request *r, const struct directory_make_at_in *in, struct directory_make_at_out *out)
{
    const char *path = in->path;
    struct caller caller;
    TRY(vfs_check_make(in));
    TRY(bind_check_change(r, in->directory, path, false, E_EXISTS, E_READ_ONLY));
    TRY(writer_of(r, in->directory, &path, false, &caller));
    if (in->kind == FILE_PIPE || in->kind == FILE_SOCKET)
        return special_make(&caller, path, in);
    const struct slice target = in->kind == FILE_SYMLINK ? (struct slice){in->target, in->target_length} : NO_BYTES;
    return path_create(&the_fs, &caller, path, in->kind, in->mode, target, NULL);
}

static err_t on_remove(struct request *r, const struct directory_remove_at_in *in, struct directory_remove_at_out *out)
{
    const char *path = in->path;
    struct caller caller;
    TRY(writer_of(r, in->directory, &path, false, &caller));
    TRY(bind_check_change(r, in->directory, in->path, false, E_READ_ONLY, E_READ_ONLY));
    return path_remove(&the_fs, &caller, path, in->is_directory);
}

/* A journal has no record for an exchange. Programs fall back after EINVAL, as on Linux's NFS. */
static err_t on_rename(struct request *r, const struct directory_rename_at_in *in, struct directory_rename_at_out *out)
{
    const char *from = in->from, *to = in->to;
    struct caller caller;
    if (in->flags & ~(uint32_t)RENAME_FLAG_NO_REPLACE)
        return E_INVALID;
    TRY(bind_check_change(r, in->from_directory, from, false, E_READ_ONLY, E_READ_ONLY));
    TRY(bind_check_change(r, in->to_directory, to, false, E_READ_ONLY, E_READ_ONLY));
    TRY(writer_of(r, in->from_directory, &from, false, &caller));
    TRY(locate(r, in->to_directory, &to, &caller.to_start, &caller.to_is_confined));
    caller.keeps_target = in->flags != 0;
    return path_rename(&the_fs, &caller, from, to);
}

static err_t on_link(struct request *r, const struct directory_link_at_in *in, struct directory_link_at_out *out)
{
    const char *from = in->from, *to = in->to;
    struct caller caller;
    TRY(bind_check_change(r, in->to_directory, to, false, E_EXISTS, E_READ_ONLY));
    TRY(bind_check_change(r, in->from_directory, from, in->follow, E_CROSS_DEVICE, E_NO_ENTRY));
    TRY(writer_of(r, in->from_directory, &from, in->follow, &caller));
    TRY(locate(r, in->to_directory, &to, &caller.to_start, &caller.to_is_confined));
    return path_link(&the_fs, &caller, from, to);
}

static err_t on_link_file(struct request *r, const struct directory_link_file_in *in,
                          struct directory_link_file_out *out)
{
    const char *to = in->path;
    const uint64_t badge = vfs_badge_of(r, in->file);
    struct caller caller = caller_of(r);
    TRY(request_writer(r, true, &caller.writer));
    TRY(bind_check_change(r, in->directory, to, false, E_EXISTS, E_READ_ONLY));
    if (bind_of(r, in->file, "") & OPEN_BIND_READ_ONLY)
        return E_CROSS_DEVICE;
    TRY(locate(r, in->directory, &to, &caller.to_start, &caller.to_is_confined));
    if (badge_hold(badge) != E_OK)
        return path_link_inode(&the_fs, &caller, 0, 0, to);
    const err_t err = opener_link(badge_opener(badge), &caller, to);
    badge_release(badge);
    return err;
}

static err_t on_xattr(struct request *r, const struct directory_xattr_at_in *in, struct directory_xattr_at_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, badge_user(r->badge), request_scratch(r));
    const char *path = in->path;
    struct caller caller;
    TRY(reader_of(r, in->directory, &path, in->follow, &caller));
    TRY(path_xattr(&the_fs, &caller, path, &call));
    *out = (struct directory_xattr_at_out){call.result, call.result_bytes};
    return E_OK;
}

static err_t on_change(struct request *r, const struct directory_change_at_in *in, struct directory_change_at_out *out)
{
    const char *path = in->path;
    struct caller caller;
    TRY(writer_of(r, in->directory, &path, false, &caller));
    TRY(bind_check_change(r, in->directory, in->path, !(in->which & CHANGE_LINK), E_READ_ONLY, E_NO_ENTRY));
    return path_change(&the_fs, &caller, path, in->which, &VFS_VALUES_OF(in));
}

static err_t on_readlink(struct request *r, const struct directory_readlink_at_in *in,
                         struct directory_readlink_at_out *out)
{
    struct inode inode;
    TRY(request_look_up_at(r, in->directory, in->path, false, &inode));
    out->target = memcpy(request_scratch(r), inode.data.at, inode.data.bytes);
    out->target_length = (uint32_t)inode.data.bytes;
    value_drop(inode.value);
    return inode.fields.header.type == FILE_SYMLINK ? E_OK : E_INVALID;
}

static err_t on_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    struct file_attributes attributes;
    struct fs_status s;
    struct array rows = {0};
    TRY(volume_open(&the_fs));
    TRY(attributes_of(r, HANDLE_NONE, in->path, false, &attributes));
    reaper_flush(&the_fs);
    err_t err = inspect_status(&the_fs, &s, &rows);
    array_free(&rows);
    if (badge_user(r->badge))
        s.free_bytes = reserve_deduct(s.free_bytes, s.total_bytes);
    *out = (struct names_space_out){s.total_bytes, s.free_bytes, s.total_bytes / BYTES_PER_FILE,
                                    s.free_bytes / BYTES_PER_FILE, false};
    return attributes.kind == FILE_SYMLINK ? E_SYMLINK : err;
}

const struct directory_server directory_handlers = {.open_at = on_open,
                                                    .reopen = on_reopen,
                                                    .attributes_at = on_attributes,
                                                    .make_at = on_make,
                                                    .remove_at = on_remove,
                                                    .rename_at = on_rename,
                                                    .link_at = on_link,
                                                    .link_file = on_link_file,
                                                    .xattr_at = on_xattr,
                                                    .change_at = on_change,
                                                    .readlink_at = on_readlink,
                                                    .advance = bind_serve_advance};

const struct names_server path_handlers = {VFS_NAMES_HANDLERS, .space = on_space};
