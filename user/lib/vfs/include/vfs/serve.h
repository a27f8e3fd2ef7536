/* What the file servers share in serving paths. A server implements directory.msg, and gets names.msg from it. */
#pragma once

#include <idl/directory.h>
#include <idl/names.h>
#include <os/serve.h>
#include <vfs/vfs.h>

/* Each server defines these. For names.msg a request's directories are HANDLE_NONE. */
extern const struct directory_server directory_handlers;
/* The id of the open directory that has the badge. E_NOT_DIRECTORY. E_SYMLINK: it is no file of this file system. */
err_t directory_of_badge(const struct request *r, uint64_t badge, uint64_t *id_out);
/* vfs_advance, with a head that lasts until the answer. */
err_t directory_walk(struct request *r, struct vfs_path *path, uint64_t top, struct vfs_stop *stop_out);
/* Opens a directory with OPEN_NAME_ONLY. */
err_t directory_handle(struct request *r, uint64_t id, handle_t *handle_out);

/* Marks a request whose ids lie behind its inline bytes. The kernel delivers no tag with this bit. */
#define VFS_TAG_HAS_IDS (1ull << 48)

err_t vfs_dispatch_with_ids(const struct service *service, struct request *r);

/* Calls the service's handler, also for a request that carries ids. */
static inline err_t vfs_dispatch(const struct service *service, struct request *r)
{
    return r->in.tag & FILE_IDS_OP ? vfs_dispatch_with_ids(service, r) : service->dispatch(service->handlers, r);
}

/* In a handler: the request's ids, or NULL. They end with the request. */
static inline const struct file_ids *vfs_ids_of(const struct request *r)
{
    return r->in.tag & VFS_TAG_HAS_IDS ? (const void *)(r->in.bytes + TAG_BYTES(r->in.tag)) : NULL;
}

/* The badge of a handle to this server; 0 for any other. */
uint64_t vfs_badge_of(const struct request *r, handle_t file);
/* The path that a request names. */
err_t vfs_path_of(const struct request *r, handle_t directory, const char *text, bool follow,
                  struct vfs_path *path_out);

/* The attributes that a request of file.msg, names.msg or directory.msg sets. */
#define VFS_VALUES_OF(in)                                                                                              \
    ((struct file_attributes){.mode = (in)->mode,                                                                      \
                              .user = (in)->user,                                                                      \
                              .group = (in)->group,                                                                    \
                              .accessed_ns = (in)->accessed_ns,                                                        \
                              .modified_ns = (in)->modified_ns})

/* Whether directory.make_at asks for a kind that it can make. */
err_t vfs_check_make(const struct directory_make_at_in *in);

err_t vfs_serve_advance(struct request *r, const struct directory_advance_in *in, struct directory_advance_out *out);
err_t vfs_names_open(struct request *r, const struct names_open_in *in, struct names_open_out *out);
err_t vfs_names_stat(struct request *r, const struct names_stat_in *in, struct names_stat_out *out);
err_t vfs_names_attributes(struct request *r, const struct names_attributes_in *in, struct names_attributes_out *out);
err_t vfs_names_mkdir(struct request *r, const struct names_mkdir_in *in, struct names_mkdir_out *out);
err_t vfs_names_symlink(struct request *r, const struct names_symlink_in *in, struct names_symlink_out *out);
err_t vfs_names_mknod(struct request *r, const struct names_mknod_in *in, struct names_mknod_out *out);
err_t vfs_names_unlink(struct request *r, const struct names_unlink_in *in, struct names_unlink_out *out);
err_t vfs_names_rename(struct request *r, const struct names_rename_in *in, struct names_rename_out *out);
err_t vfs_names_link(struct request *r, const struct names_link_in *in, struct names_link_out *out);
err_t vfs_names_change(struct request *r, const struct names_change_in *in, struct names_change_out *out);
err_t vfs_names_readlink(struct request *r, const struct names_readlink_in *in, struct names_readlink_out *out);

/* For the initializer of a struct names_server. */
#define VFS_NAMES_HANDLERS                                                                                             \
    .open = vfs_names_open, .stat = vfs_names_stat, .attributes = vfs_names_attributes, .mkdir = vfs_names_mkdir,      \
    .symlink = vfs_names_symlink, .mknod = vfs_names_mknod, .unlink = vfs_names_unlink, .rename = vfs_names_rename,    \
    .link = vfs_names_link, .change = vfs_names_change, .readlink = vfs_names_readlink
