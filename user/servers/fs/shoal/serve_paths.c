/* names.msg for paths under /data. */
#include "files/paths.h"
#include "heal/heal.h"
#include "shoal/server.h"

#define BYTES_PER_FILE 512u /* roughly what an empty file takes in the index */

static err_t describe_in_view(void *view, const char *absolute, struct file_attributes *attributes)
{
    const char *path;
    TRY(path_below_mount(absolute, &path));
    return path_attributes_in(view, path, attributes);
}

static err_t permit(const struct caller *caller, struct view *view)
{
    return owners_check_request(caller->request, caller->user, (struct owners_tree){describe_in_view, view});
}

static struct caller caller_of(const struct request *r)
{
    return (struct caller){.user = badge_user(r->badge), .permit = permit, .request = &r->in};
}

static struct caller writer_of(const struct request *r)
{
    struct caller caller = caller_of(r);
    caller.writer = request_writer(r);
    return caller;
}

static err_t permit_search(const struct caller *caller, struct view *view)
{
    return owners_check_search(caller->request, caller->user, (struct owners_tree){describe_in_view, view});
}

err_t request_look_up(const struct request *r, const char *absolute, struct inode *inode)
{
    const char *path;
    struct caller caller = {.user = badge_user(r->badge), .permit = permit_search, .request = absolute};
    TRY(path_below_mount(absolute, &path));
    return path_lookup(&the_fs, &caller, path, inode);
}

static struct caller creator_of(const struct request *r, const char *absolute, uint32_t *mode)
{
    struct caller caller = writer_of(r);
    caller.owner = owners_of_new_file(caller.user, absolute, mode);
    return caller;
}

static err_t create(const struct request *r, const char *absolute, uint32_t kind, uint32_t mode, struct slice data)
{
    const char *path;
    struct caller caller = creator_of(r, absolute, &mode);
    TRY(path_below_mount(absolute, &path));
    return path_create(&the_fs, &caller, path, kind, mode, data, NULL);
}

static err_t on_open(struct request *r, const struct names_open_in *in, struct names_open_out *out)
{
    const char *path;
    struct opener opener;
    TRY(path_below_mount(in->path, &path));
    uint32_t mode = in->mode;
    struct caller caller = creator_of(r, in->path, &mode);
    TRY(opener_open(&the_fs, &caller, path, in->flags & ~OPEN_LINK_ITSELF, mode, request_fence(r), &opener));
    out->kind = opener.file->inode.fields.header.type;
    out->bytes = file_size(opener.file, &opener.file->inode);
    out->file_give = true;
    return badge_create(&opener, &out->file);
}

static bool root_is_reachable(void)
{
    struct array nodes = {0};
    uint32_t up = 0;
    if (!the_fs.ring)
        return false;
    struct placement placement = ring_place(the_fs.ring, ROOT_INODE);
    host_nodes(&the_fs, &nodes);
    EACH (const struct node_state, node, nodes) {
        for (uint32_t i = 0; i < placement.count; i++)
            up |= (uint32_t)(node->up && node->node == placement.replicas[i].node) << i;
    }
    array_free(&nodes);
    return paxos_is_quorum(placement.config, up);
}

/* `ls -l /` neither creates the file system nor waits for a quorum. */
static err_t attributes_of(const struct request *r, const char *absolute, struct file_attributes *attributes)
{
    const char *path;
    TRY(path_below_mount(absolute, &path));
    struct caller caller = caller_of(r);
    *attributes = (struct file_attributes){FILE_DIRECTORY, 0777, 1, .device = FILE_DEVICE_DATA, .inode = ROOT_INODE};
    return !*path && !root_is_reachable() ? E_OK : path_describe(&the_fs, &caller, path, attributes);
}

static err_t on_stat(struct request *r, const struct names_stat_in *in, struct names_stat_out *out)
{
    struct file_attributes a;
    TRY(attributes_of(r, in->path, &a));
    *out = (struct names_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return a.kind == FILE_SYMLINK ? E_SYMLINK : E_OK;
}

static err_t on_attributes(struct request *r, const struct names_attributes_in *in, struct names_attributes_out *out)
{
    *out = (struct names_attributes_out){request_scratch(r), sizeof(struct file_attributes)};
    return attributes_of(r, in->path, request_scratch(r));
}

static err_t on_unlink(struct request *r, const struct names_unlink_in *in, struct names_unlink_out *out)
{
    const char *path;
    TRY(path_below_mount(in->path, &path));
    struct caller caller = writer_of(r);
    return path_remove(&the_fs, &caller, path, in->directory);
}

static err_t on_mkdir(struct request *r, const struct names_mkdir_in *in, struct names_mkdir_out *out)
{
    return create(r, in->path, FILE_DIRECTORY, in->mode, NO_BYTES);
}

static err_t on_rename(struct request *r, const struct names_rename_in *in, struct names_rename_out *out)
{
    const char *from, *to;
    TRY(path_below_mount(in->from, &from));
    TRY(path_below_mount(in->to, &to));
    struct caller caller = writer_of(r);
    return path_rename(&the_fs, &caller, from, to);
}

static err_t on_link(struct request *r, const struct names_link_in *in, struct names_link_out *out)
{
    const char *from, *to;
    TRY(path_below_mount(in->from, &from));
    TRY(path_below_mount(in->to, &to));
    struct caller caller = writer_of(r);
    return path_link(&the_fs, &caller, from, to);
}

static err_t on_change(struct request *r, const struct names_change_in *in, struct names_change_out *out)
{
    const char *path;
    struct file_attributes values = {.mode = in->mode,
                                     .user = in->user,
                                     .group = in->group,
                                     .accessed_ns = in->accessed_ns,
                                     .modified_ns = in->modified_ns};
    TRY(path_below_mount(in->path, &path));
    struct caller caller = writer_of(r);
    return path_change(&the_fs, &caller, path, in->which, &values);
}

static err_t on_symlink(struct request *r, const struct names_symlink_in *in, struct names_symlink_out *out)
{
    struct slice target = {in->target, in->target_length};
    return target.bytes ? create(r, in->path, FILE_SYMLINK, 0777, target) : E_NO_ENTRY;
}

static err_t on_readlink(struct request *r, const struct names_readlink_in *in, struct names_readlink_out *out)
{
    struct inode inode;
    TRY(request_look_up(r, in->path, &inode));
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
    TRY(attributes_of(r, in->path, &attributes));
    reaper_flush(&the_fs);
    err_t err = inspect_status(&the_fs, &s, &rows);
    array_free(&rows);
    *out = (struct names_space_out){s.total_bytes, s.free_bytes, s.total_bytes / BYTES_PER_FILE,
                                    s.free_bytes / BYTES_PER_FILE, false};
    return attributes.kind == FILE_SYMLINK ? E_SYMLINK : err;
}

static err_t on_mknod(struct request *r, const struct names_mknod_in *in, struct names_mknod_out *out)
{
    return E_NOT_SUPPORTED;
}

const struct names_server path_handlers = {.open = on_open,
                                           .stat = on_stat,
                                           .attributes = on_attributes,
                                           .unlink = on_unlink,
                                           .mkdir = on_mkdir,
                                           .rename = on_rename,
                                           .link = on_link,
                                           .change = on_change,
                                           .symlink = on_symlink,
                                           .readlink = on_readlink,
                                           .space = on_space,
                                           .mknod = on_mknod};
