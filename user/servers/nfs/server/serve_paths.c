/* directory.msg and names.msg. */
#include <abi/binds.h>
#include <abi/xattr.h>
#include <mounts/client.h>
#include <string.h>

#include "server.h"

static struct walk *walk_of(const struct request *r)
{
    struct walk *w = &worker_of(r)->walk;
    w->client.ids = vfs_ids_of(r);
    return w;
}

/* The request's handle keeps the file open. NULL: it is another server's. */
static struct opened *opened_of_badge(uint64_t badge)
{
    struct opened *o = opened_hold(badge);
    if (o)
        o->references--;
    return o;
}

err_t directory_of_badge(const struct request *r, uint64_t badge, uint64_t *id_out)
{
    const struct opened *o = opened_of_badge(badge);
    if (!o || !inode_is_directory(o->inode))
        return E_NOT_DIRECTORY;
    *id_out = id_of_inode(o->inode);
    worker_of(r)->bind |= o->flags & (OPEN_BIND_BITS | OPEN_TASK_OUTPUT);
    walk_of(r)->is_read_only |= (o->flags & OPEN_BIND_READ_ONLY) != 0;
    return E_OK;
}

/* E_SYMLINK: the caller knows a site path that the mount no longer has. */
static err_t strip_site_path(const struct request *r, struct vfs_path *path)
{
    if (strncmp(path->text, NET_DIRECTORY "/", sizeof NET_DIRECTORY) == 0)
        return E_NO_ENTRY;
    const char *rest = mount_client_below_site_path(path->text);
    if (!rest)
        return E_SYMLINK;
    path->text = rest;
    worker_of(r)->bind |= OPEN_BIND_SITE_PATH;
    return E_OK;
}

static err_t strip_mount(const struct request *r, struct vfs_path *path)
{
    const size_t bytes = strlen(mount_path);
    if (path->start != VFS_ROOT)
        return E_OK;
    if (strncmp(path->text, mount_path, bytes) != 0 || (path->text[bytes] && path->text[bytes] != '/'))
        return strip_site_path(r, path);
    path->text += bytes;
    return E_OK;
}

static err_t path_of(const struct request *r, handle_t directory, const char *text, bool follow, struct vfs_path *path)
{
    TRY(vfs_path_of(r, directory, text, follow, path));
    return strip_mount(r, path);
}

err_t opened_give(struct opened *o, handle_t *handle_out)
{
    if (!os_handle_mint(server_endpoint, o->id, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out))
        return E_OK;
    opened_release(o);
    return E_NO_MEMORY;
}

static err_t give_opened(struct request *r, struct inode *inode, uint32_t flags, handle_t *handle_out)
{
    struct opened *o = opened_create(inode, &walk_of(r)->client, (flags & ~OPEN_PROGRAM) | worker_of(r)->bind);
    if (!o)
        return E_NO_MEMORY;
    worker_of(r)->file = o;
    if (!(flags & OPEN_NAME_ONLY))
        events_of_use(inode, IN_OPEN);
    if (walk_of(r)->has_truncated)
        events_of_use(inode, IN_MODIFY);
    return opened_give(o, handle_out);
}

static uint32_t without_bind(const struct request *r, uint32_t flags)
{
    worker_of(r)->bind |= flags & (OPEN_BIND_BITS | OPEN_TASK_OUTPUT);
    walk_of(r)->is_read_only |= (flags & OPEN_BIND_READ_ONLY) != 0;
    return flags & ~(OPEN_BIND_BITS | OPEN_TASK_OUTPUT);
}

static err_t on_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out)
{
    struct vfs_path path;
    struct inode *inode;
    TRY(path_of(r, in->directory, in->path, in->follow, &path));
    TRY(paths_open(walk_of(r), &path, without_bind(r, in->flags), in->mode, &inode));
    *out = (struct directory_open_at_out){
        .file_give = true, .kind = kind_of_type(inode->attributes.type), .bytes = inode->bytes};
    if (out->kind == FILE_PIPE && !(in->flags & OPEN_NAME_ONLY))
        return E_NODE_BOUND; /* the caller itself must wait for the other end */
    if (out->kind == FILE_SOCKET && !(in->flags & OPEN_NAME_ONLY))
        return special_open_socket(walk_of(r), inode, &out->file);
    return give_opened(r, inode, in->flags, &out->file);
}

static err_t on_reopen(struct request *r, const struct directory_reopen_in *in, struct directory_reopen_out *out)
{
    const struct opened *o = opened_of_badge(vfs_badge_of(r, in->opened));
    if (!o)
        return E_SYMLINK;
    if (o->inode->attributes.type != NF3REG)
        return E_NOT_SUPPORTED;
    TRY(paths_reopen(walk_of(r), o->inode, without_bind(r, in->flags | (o->flags & OPEN_BIND_BITS))));
    *out = (struct directory_reopen_out){.file_give = true, .kind = FILE_REGULAR, .bytes = o->inode->bytes};
    return give_opened(r, o->inode, in->flags, &out->file);
}

err_t directory_walk(struct request *r, struct vfs_path *path, uint64_t top, struct vfs_stop *stop_out)
{
    *stop_out = (struct vfs_stop){.kind = PATH_STOP_END, .head = worker_of(r)->scratch, .rest = path->text};
    stop_out->head[0] = 0;
    TRY(strip_mount(r, path));
    if (*path->text)
        return paths_advance(walk_of(r), path, top, stop_out);
    return E_OK;
}

err_t directory_handle(struct request *r, uint64_t id, handle_t *handle_out)
{
    return give_opened(r, inode_of_id(id), OPEN_NAME_ONLY, handle_out);
}

static err_t on_attributes(struct request *r, const struct directory_attributes_at_in *in,
                           struct directory_attributes_at_out *out)
{
    struct vfs_path path;
    void *attributes = worker_of(r)->scratch;
    TRY(path_of(r, in->directory, in->path, in->follow, &path));
    *out = (struct directory_attributes_at_out){attributes, sizeof(struct file_attributes)};
    return paths_describe(walk_of(r), &path, attributes);
}

static err_t on_make(struct request *r, const struct directory_make_at_in *in, struct directory_make_at_out *out)
{
    struct vfs_path path;
    TRY(vfs_check_make(in));
    TRY(path_of(r, in->directory, in->path, false, &path));
    if (in->kind == FILE_SOCKET && in->endpoint)
        return special_bind(walk_of(r), &path, in->mode, in->endpoint);
    return paths_make(walk_of(r), &path, in->kind, in->mode, in->target);
}

static err_t on_remove(struct request *r, const struct directory_remove_at_in *in, struct directory_remove_at_out *out)
{
    struct vfs_path path;
    TRY(path_of(r, in->directory, in->path, false, &path));
    return paths_remove(walk_of(r), &path, in->is_directory);
}

static err_t on_rename(struct request *r, const struct directory_rename_at_in *in, struct directory_rename_at_out *out)
{
    struct vfs_path from, to;
    TRY(path_of(r, in->from_directory, in->from, false, &from));
    TRY(path_of(r, in->to_directory, in->to, false, &to));
    return paths_rename(walk_of(r), &from, &to, in->flags);
}

static err_t on_link(struct request *r, const struct directory_link_at_in *in, struct directory_link_at_out *out)
{
    struct vfs_path from, to;
    TRY(path_of(r, in->from_directory, in->from, in->follow, &from));
    const bool leaves_read_only = worker_of(r)->bind & OPEN_BIND_READ_ONLY;
    TRY(path_of(r, in->to_directory, in->to, false, &to));
    if (leaves_read_only)
        return E_CROSS_DEVICE;
    return paths_link(walk_of(r), &from, &to);
}

static err_t on_link_file(struct request *r, const struct directory_link_file_in *in,
                          struct directory_link_file_out *out)
{
    const struct opened *o = opened_of_badge(vfs_badge_of(r, in->file));
    struct vfs_path to;
    TRY(path_of(r, in->directory, in->path, false, &to));
    return paths_link_file(walk_of(r), o && !(o->flags & OPEN_BIND_READ_ONLY) ? o : NULL, &to);
}

static err_t on_change(struct request *r, const struct directory_change_at_in *in, struct directory_change_at_out *out)
{
    struct vfs_path path;
    TRY(path_of(r, in->directory, in->path, !(in->which & CHANGE_LINK), &path));
    return paths_change(walk_of(r), &path, in->which, VFS_VALUES_OF(in));
}

static err_t on_readlink(struct request *r, const struct directory_readlink_at_in *in,
                         struct directory_readlink_at_out *out)
{
    struct vfs_path path;
    char *target = worker_of(r)->scratch;
    TRY(path_of(r, in->directory, in->path, false, &path));
    TRY(paths_read_link(walk_of(r), &path, target));
    *out = (struct directory_readlink_at_out){target, (uint32_t)strlen(target)};
    return E_OK;
}

static err_t on_xattr(struct request *r, const struct directory_xattr_at_in *in, struct directory_xattr_at_out *out)
{
    struct vfs_path path;
    struct inode *inode;
    TRY(path_of(r, in->directory, in->path, in->follow, &path));
    TRY(paths_find(walk_of(r), &path, &inode));
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, walk_of(r)->client.user, worker_of(r)->scratch);
    if (vfs_xattr_changes(in->action))
        return E_INVALID;
    TRY(acls_xattr(inode, walk_of(r)->client.who, &call));
    *out = (struct directory_xattr_at_out){call.result, call.result_bytes};
    return E_OK;
}

static err_t on_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    SCOPED_CALL call = NULL;
    struct walk *w = walk_of(r);
    struct vfs_path path;
    struct inode *inode;
    FSSTAT3res result;
    TRY(path_of(r, HANDLE_NONE, in->path, true, &path));
    TRY(paths_find(w, &path, &inode));
    TRY(inode_call(inode, w->client.who, &nfs_FSSTAT, &(FSSTAT3args){handle_of(inode)}, &call, &result));
    const FSSTAT3resok *ok = &result.FSSTAT3res_u.resok;
    *out = (struct names_space_out){ok->tbytes, ok->abytes, ok->tfiles, ok->afiles, w->is_read_only};
    return E_OK;
}

static err_t on_find(struct request *r, const struct special_find_at_in *in, struct special_find_at_out *out)
{
    struct vfs_path path;
    struct inode *inode;
    TRY(path_of(r, in->directory, in->path, in->follow, &path));
    TRY(paths_find(walk_of(r), &path, &inode));
    if (inode->attributes.type != NF3FIFO)
        return E_NODE_BOUND;
    out->proxy_give = true;
    return special_proxy_of(walk_of(r), inode, &out->proxy);
}

static err_t on_watch(struct request *r, const struct inotify_watch_at_in *in, struct inotify_watch_at_out *out)
{
    struct vfs_path path;
    struct inode *inode;
    TRY(path_of(r, in->directory, in->path, in->follow, &path));
    TRY(paths_find(walk_of(r), &path, &inode));
    return watches_add(walk_of(r), inode, in, &out->watch);
}

static err_t on_resume(struct request *r, const struct inotify_resume_in *in, struct inotify_resume_out *out)
{
    if (r->badge)
        return E_NO_RIGHT;
    pages_recall_all();
    return watches_load();
}

const struct special_server special_handlers = {.find_at = on_find};
const struct inotify_server inotify_handlers = {.watch_at = on_watch, .resume = on_resume};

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
                                                    .advance = vfs_serve_advance};

const struct names_server path_handlers = {VFS_NAMES_HANDLERS, .space = on_space};
