/* Turns requests into paths, and names.msg into directory.msg. */
#include <os/syscall.h>
#include <vfs/serve.h>

#include "private.h"

static bool is_own(const struct request *r, handle_t handle, struct handle_info *given)
{
    struct handle_info own;
    return !os_handle_info(handle, given) && !os_handle_info(r->server->endpoint, &own) && !given->remote &&
           given->serial == own.serial && given->rights & RIGHT_CALL;
}

uint64_t vfs_badge_of(const struct request *r, handle_t file)
{
    struct handle_info given;
    return is_own(r, file, &given) ? given.badge : 0;
}

err_t vfs_path_of(const struct request *r, handle_t directory, const char *text, bool follow, struct vfs_path *path_out)
{
    struct handle_info given;
    *path_out = (struct vfs_path){.start = VFS_ROOT, .text = text, .follow = follow};
    if (text[0] == '/')
        return E_OK;
    if (!directory)
        return E_INVALID;
    if (!text[0])
        return E_NO_ENTRY;
    if (!is_own(r, directory, &given))
        return E_SYMLINK;
    path_out->is_confined = !(given.rights & RIGHT_DUP);
    return directory_of_badge(r, given.badge, &path_out->start);
}

err_t vfs_serve_advance(struct request *r, const struct directory_advance_in *in, struct directory_advance_out *out)
{
    struct vfs_path path, top = {.start = VFS_ROOT};
    struct vfs_stop stop;
    TRY(vfs_path_of(r, in->directory, in->path, in->follow, &path));
    if (in->top)
        TRY(vfs_path_of(r, in->top, ".", false, &top));
    TRY(directory_walk(r, &path, top.start, &stop));
    *out = (struct directory_advance_out){.stop = stop.kind,
                                          .consumed = (uint32_t)(stop.rest - in->path),
                                          .head = stop.head,
                                          .head_length = (uint32_t)__builtin_strlen(stop.head),
                                          .reached_give = true};
    if (out->head_length > DIRECTORY_ADVANCE_HEAD_MAX)
        return E_TOO_LONG;
    if (stop.has_directory)
        return directory_handle(r, stop.directory, &out->reached);
    return E_OK;
}

err_t vfs_check_make(const struct directory_make_at_in *in)
{
    if (in->kind == FILE_SYMLINK)
        return in->target[0] ? E_OK : E_NO_ENTRY;
    return in->kind == FILE_DIRECTORY || in->kind == FILE_PIPE || in->kind == FILE_SOCKET ? E_OK : E_INVALID;
}

err_t vfs_names_open(struct request *r, const struct names_open_in *in, struct names_open_out *out)
{
    struct directory_open_at_out opened = {0};
    const err_t err = directory_handlers.open_at(
        r, &(struct directory_open_at_in){.flags = in->flags, .mode = in->mode, .path = in->path}, &opened);
    *out = (struct names_open_out){
        .file = opened.file, .file_give = opened.file_give, .kind = opened.kind, .bytes = opened.bytes};
    return err;
}

err_t vfs_names_attributes(struct request *r, const struct names_attributes_in *in, struct names_attributes_out *out)
{
    struct directory_attributes_at_out found = {0};
    const err_t err =
        directory_handlers.attributes_at(r, &(struct directory_attributes_at_in){.path = in->path}, &found);
    *out = (struct names_attributes_out){found.attributes, found.attributes_length};
    return err;
}

err_t vfs_names_stat(struct request *r, const struct names_stat_in *in, struct names_stat_out *out)
{
    struct directory_attributes_at_out found = {0};
    TRY(directory_handlers.attributes_at(r, &(struct directory_attributes_at_in){.path = in->path}, &found));
    const struct file_attributes *a = (const void *)found.attributes;
    *out = (struct names_stat_out){a->kind, a->mode, a->bytes, a->modified_ns, a->inode};
    return a->kind == FILE_SYMLINK ? E_SYMLINK : E_OK;
}

static err_t make(struct request *r, struct directory_make_at_in in)
{
    return directory_handlers.make_at(r, &in, &(struct directory_make_at_out){0});
}

err_t vfs_names_mkdir(struct request *r, const struct names_mkdir_in *in, struct names_mkdir_out *out)
{
    return make(r, (struct directory_make_at_in){.kind = FILE_DIRECTORY, .mode = in->mode, .path = in->path});
}

err_t vfs_names_symlink(struct request *r, const struct names_symlink_in *in, struct names_symlink_out *out)
{
    return make(r,
                (struct directory_make_at_in){
                    .kind = FILE_SYMLINK, .target = in->target, .target_length = in->target_length, .path = in->path});
}

err_t vfs_names_mknod(struct request *r, const struct names_mknod_in *in, struct names_mknod_out *out)
{
    if (in->kind != FILE_PIPE && in->kind != FILE_SOCKET)
        return E_INVALID;
    return make(r, (struct directory_make_at_in){
                       .kind = in->kind, .mode = in->mode, .path = in->path, .endpoint = in->endpoint});
}

err_t vfs_names_unlink(struct request *r, const struct names_unlink_in *in, struct names_unlink_out *out)
{
    const struct directory_remove_at_in request = {.is_directory = in->directory != 0, .path = in->path};
    return directory_handlers.remove_at(r, &request, &(struct directory_remove_at_out){0});
}

err_t vfs_names_rename(struct request *r, const struct names_rename_in *in, struct names_rename_out *out)
{
    const struct directory_rename_at_in request = {.from = in->from, .to = in->to};
    return directory_handlers.rename_at(r, &request, &(struct directory_rename_at_out){0});
}

err_t vfs_names_link(struct request *r, const struct names_link_in *in, struct names_link_out *out)
{
    const struct directory_link_at_in request = {.from = in->from, .to = in->to};
    return directory_handlers.link_at(r, &request, &(struct directory_link_at_out){0});
}

err_t vfs_names_change(struct request *r, const struct names_change_in *in, struct names_change_out *out)
{
    const struct directory_change_at_in request = {.which = in->which,
                                                   .mode = in->mode,
                                                   .user = in->user,
                                                   .group = in->group,
                                                   .accessed_ns = in->accessed_ns,
                                                   .modified_ns = in->modified_ns,
                                                   .path = in->path};
    return directory_handlers.change_at(r, &request, &(struct directory_change_at_out){0});
}

err_t vfs_names_readlink(struct request *r, const struct names_readlink_in *in, struct names_readlink_out *out)
{
    struct directory_readlink_at_out found = {0};
    const err_t err = directory_handlers.readlink_at(r, &(struct directory_readlink_at_in){.path = in->path}, &found);
    *out = (struct names_readlink_out){found.target, found.target_length};
    return err;
}
