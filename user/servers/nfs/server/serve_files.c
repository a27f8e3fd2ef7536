/* file.msg. */
#include <abi/binds.h>
#include <abi/xattr.h>
#include <base/compare.h>
#include <mounts/client.h>
#include <string.h>
#include <vfs/locks.h>

#include "server.h"

static struct opened *file_of(const struct request *r)
{
    return worker_of(r)->file;
}

static struct client client_of(const struct request *r)
{
    return (struct client){file_of(r)->who, file_of(r)->user, vfs_ids_of(r)};
}

static err_t check_opened(const struct request *r)
{
    return file_of(r)->flags & OPEN_NAME_ONLY ? E_BAD_HANDLE : E_OK;
}

static err_t begin_change(struct request *r)
{
    if (file_of(r)->flags & OPEN_BIND_READ_ONLY || the_record->flags & NET_MOUNT_READ_ONLY)
        return E_READ_ONLY;
    return reach_change_file(r);
}

/* ---- bytes ---- */

static err_t on_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    out->data = worker_of(r)->scratch;
    return opened_read(file_of(r), in->offset, worker_of(r)->scratch, (uint32_t)smaller(in->count, FILE_READ_DATA_MAX),
                       &out->data_length);
}

static err_t on_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    char *data = worker_of(r)->scratch;
    TRY(opened_read(file_of(r), in->offset, data, (uint32_t)smaller(in->data_length, IPC_LENT_MAX), &out->count));
    return lent_write(r->reply, 0, data, out->count);
}

static err_t write_bytes(struct request *r, uint64_t offset, const void *from, uint32_t bytes, uint32_t *count_out)
{
    TRY(reach_write(r, offset));
    TRY(opened_write(file_of(r), offset, from, bytes, count_out));
    file_of(r)->own_bytes += *count_out;
    return E_OK;
}

static err_t on_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    return write_bytes(r, in->offset, in->data, in->data_length, &out->written);
}

static err_t on_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    const uint32_t bytes = (uint32_t)smaller(in->data_length, IPC_LENT_MAX);
    TRY(lent_read(r->reply, 0, worker_of(r)->scratch, bytes));
    return write_bytes(r, in->offset, worker_of(r)->scratch, bytes, &out->written);
}

static err_t on_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    return opened_seek(file_of(r), in->offset, in->whence, &out->position);
}

static err_t on_truncate(struct request *r, const struct file_truncate_in *in, struct file_truncate_out *out)
{
    TRY(reach_change_file(r));
    return opened_truncate(file_of(r), in->bytes);
}

static err_t on_sync(struct request *r, const struct file_sync_in *in, struct file_sync_out *out)
{
    return opened_sync(file_of(r));
}

static err_t on_allocate(struct request *r, const struct file_allocate_in *in, struct file_allocate_out *out)
{
    return E_NOT_SUPPORTED;
}

/* ---- directories ---- */

/* With the file's mutex. Each entry ends with `inode_bytes` of its inode number. */
static err_t pack_entries(struct opened *o, uint32_t inode_bytes, char *to, uint32_t *bytes, uint64_t *position)
{
    const struct listed *entries;
    uint32_t count;
    TRY(listing_read(&o->listing, o->inode, o->who, *position, &entries, &count));
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t head[] = {entries[i].kind, (uint32_t)strlen(entries[i].name)}, padded = (head[1] + 3) & ~3u;
        if (*bytes + sizeof head + padded + inode_bytes > FILE_LIST_ENTRIES_MAX)
            break;
        memcpy(to + *bytes, head, sizeof head);
        strncpy(to + *bytes + sizeof head, entries[i].name, padded);
        memcpy(to + *bytes + sizeof head + padded, &entries[i].inode, inode_bytes);
        *bytes += sizeof head + padded + inode_bytes;
        *position = entries[i].cookie;
    }
    return E_OK;
}

static err_t list(struct request *r, uint32_t inode_bytes, uint32_t *bytes_out, uint64_t *position)
{
    struct opened *o = file_of(r);
    TRY(check_opened(r));
    TRY(inode_is_directory(o->inode) ? mutex_lock(&o->mutex) : E_NOT_DIRECTORY);
    *bytes_out = 0;
    const err_t err = pack_entries(o, inode_bytes, worker_of(r)->scratch, bytes_out, position);
    mutex_unlock(&o->mutex);
    if (!err)
        events_of_use(o->inode, IN_ACCESS);
    return err;
}

static err_t on_readdir(struct request *r, const struct file_readdir_in *in, struct file_readdir_out *out)
{
    *out = (struct file_readdir_out){.next = in->position, .entries = worker_of(r)->scratch};
    return list(r, 0, &out->entries_length, &out->next);
}

static err_t on_list(struct request *r, const struct file_list_in *in, struct file_list_out *out)
{
    *out = (struct file_list_out){.next = in->position, .entries = worker_of(r)->scratch};
    return list(r, sizeof(uint64_t), &out->entries_length, &out->next);
}

static err_t give_path(struct request *r, const char **path_out, uint32_t *bytes_out)
{
    char *path = worker_of(r)->scratch;
    if ((file_of(r)->flags & OPEN_BIND_SITE_PATH) != OPEN_BIND_SITE_PATH || !*mount_client_site_path(path))
        strcpy(path, mount_path);
    const err_t err = names_append_path(file_of(r)->inode, path, FILE_PATH_PATH_MAX + 1);
    *path_out = err ? "" : path;
    *bytes_out = (uint32_t)strlen(*path_out);
    return err;
}

static err_t on_path(struct request *r, const struct file_path_in *in, struct file_path_out *out)
{
    if (!inode_is_directory(file_of(r)->inode))
        return E_NOT_DIRECTORY;
    return give_path(r, &out->path, &out->path_length);
}

static err_t on_name(struct request *r, const struct file_name_in *in, struct file_name_out *out)
{
    const fattr3 *a = &file_of(r)->inode->attributes;
    *out = (struct file_name_out){.device = the_mount.device, .inode = inode_number_of(a->fsid, a->fileid)};
    const err_t err = give_path(r, &out->path, &out->path_length);
    return err == E_NO_ENTRY ? E_OK : err;
}

/* ---- attributes and state ---- */

static err_t on_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    struct file_attributes a;
    const struct client client = client_of(r);
    TRY(file_describe(file_of(r)->inode, &client, &a));
    *out = (struct file_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return E_OK;
}

static err_t on_attributes(struct request *r, const struct file_attributes_in *in, struct file_attributes_out *out)
{
    const struct client client = client_of(r);
    void *attributes = worker_of(r)->scratch;
    *out = (struct file_attributes_out){attributes, sizeof(struct file_attributes)};
    return file_describe(file_of(r)->inode, &client, attributes);
}

static err_t on_change(struct request *r, const struct file_change_in *in, struct file_change_out *out)
{
    const struct client client = client_of(r);
    TRY(begin_change(r));
    return file_change_attributes(file_of(r)->inode, &client, in->which, VFS_VALUES_OF(in));
}

static err_t on_xattr(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, file_of(r)->user, worker_of(r)->scratch);
    if (vfs_xattr_changes(in->action))
        TRY(begin_change(r));
    TRY(acls_xattr(file_of(r)->inode, file_of(r)->who, &call));
    *out = (struct file_xattr_out){call.result, call.result_bytes};
    return E_OK;
}

static err_t on_flags(struct request *r, const struct file_flags_in *in, struct file_flags_out *out)
{
    struct opened *o = file_of(r);
    uint32_t mask = in->mask & (OPEN_APPEND | OPEN_DIRECT);
    if (inode_is_directory(o->inode))
        mask |= in->mask & OPEN_TASK_OUTPUT;
    out->flags = o->flags = (o->flags & ~mask) | (in->value & mask);
    return E_OK;
}

static err_t on_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    out->ready = in->events & (POLL_READABLE | POLL_WRITABLE);
    return E_OK;
}

static err_t on_terminal_get(struct request *r, const struct file_terminal_get_in *in,
                             struct file_terminal_get_out *out)
{
    return E_NOT_SUPPORTED;
}

/* ---- locks ---- */

static err_t check_lock(const struct request *r, const struct vfs_lock *lock)
{
    TRY(check_opened(r));
    return lock->type > FILE_LOCK_EXCLUSIVE || lock->first > lock->last ? E_INVALID : E_OK;
}

static err_t on_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out)
{
    const struct vfs_lock lock = {
        .owner = in->owner, .first = in->first, .last = in->last, .type = vfs_lock_type(in->type)};
    TRY(check_lock(r, &lock));
    return locks_set(file_of(r), lock, in->wait);
}

static err_t on_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out)
{
    struct vfs_lock lock = {.owner = in->owner, .first = in->first, .last = in->last, .type = vfs_lock_type(in->type)};
    TRY(check_lock(r, &lock));
    TRY(locks_test(file_of(r), &lock));
    *out = (struct file_lock_test_out){lock.type, lock.owner, lock.first, lock.last};
    return E_OK;
}

const struct file_server file_handlers = {.read = on_read,
                                          .read_bulk = on_read_bulk,
                                          .write = on_write,
                                          .write_bulk = on_write_bulk,
                                          .seek = on_seek,
                                          .truncate = on_truncate,
                                          .sync = on_sync,
                                          .allocate = on_allocate,
                                          .memory = serve_memory,
                                          .readdir = on_readdir,
                                          .list = on_list,
                                          .path = on_path,
                                          .name = on_name,
                                          .stat = on_stat,
                                          .attributes = on_attributes,
                                          .change = on_change,
                                          .xattr = on_xattr,
                                          .flags = on_flags,
                                          .poll = on_poll,
                                          .terminal_get = on_terminal_get,
                                          .lock = on_lock,
                                          .lock_test = on_lock_test};
