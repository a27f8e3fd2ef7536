/* file.msg for directories, and for files that were opened in the image.
 *
 * If such a file is copied into the layer later, its reads, size, times and locks are those of the copy. It keeps its
 * inode number, by which a checkpoint and a mapping know it. */
#include "layers/layer_events.h"

#include <base/try.h>
#include <stdckdint.h>
#include <string.h>

static struct object *file_of(const struct request *r)
{
    return worker_of(r)->object;
}

static bool is_directory(const struct object *file)
{
    return file->entry->attributes.kind == FILE_DIRECTORY;
}

/* ---- the copy in the layer ---- */

/* Sets file->copy if there is one. */
static err_t follow_copy(struct object *file)
{
    char path[STORED_PATH_BYTES];
    if (file->copy || !file->entry->stored || file->entry->attributes.kind != FILE_REGULAR)
        return E_OK;
    stored_path(file->layer, file->entry->stored, path);
    const uint32_t flags = file->flags & (OPEN_READ | OPEN_NAME_ONLY);
    return names_open(file->layer->names, DEADLINE_NEVER, flags, 0, path, &file->copy, NULL, NULL);
}

static err_t read_copy(const struct object *file, uint64_t offset, char *to, uint32_t wanted, uint32_t *count_out)
{
    for (*count_out = 0; *count_out < wanted;) {
        const uint32_t left = wanted - *count_out, part = left < FILE_READ_DATA_MAX ? left : FILE_READ_DATA_MAX;
        uint32_t count = 0;
        const err_t err =
            file_read(file->copy, DEADLINE_NEVER, offset + *count_out, part, to + *count_out, part, &count);
        *count_out += count;
        if (err || count < part)
            return err;
    }
    return E_OK;
}

static err_t present_attributes(struct object *file, struct file_attributes *out)
{
    uint8_t bytes[FILE_ATTRIBUTES_ATTRIBUTES_MAX];
    *out = file->entry->attributes;
    object_show_attributes(file, out);
    err_t err = follow_copy(file);
    if (err || !file->copy)
        return err;
    TRY(file_attributes(file->copy, DEADLINE_NEVER, bytes, sizeof bytes, NULL));
    memcpy(out, bytes, sizeof *out);
    out->device = file->entry->attributes.device;
    out->inode = file->entry->attributes.inode;
    return E_OK;
}

/* ---- bytes ---- */

static err_t read_to_scratch(struct request *r, uint64_t offset, uint64_t wanted, uint32_t *count_out)
{
    struct object *file = file_of(r);
    const struct erofs_data *data = &file->entry->data;
    if (is_directory(file) || !(file->flags & OPEN_READ))
        return is_directory(file) ? E_IS_DIRECTORY : E_ACCESS;
    if (offset == FILE_OFFSET_OWN)
        offset = file->position;
    TRY(follow_copy(file));
    if (file->copy)
        return read_copy(file, offset, worker_of(r)->scratch, (uint32_t)wanted, count_out);
    if (offset >= data->bytes)
        offset = data->bytes;
    *count_out = (uint32_t)(wanted < data->bytes - offset ? wanted : data->bytes - offset);
    events_of_object(file, *count_out ? IN_ACCESS : 0);
    return erofs_read(&file->layer->content->fs, data, offset, worker_of(r)->scratch, *count_out);
}

static err_t serve_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    uint32_t wanted = in->count < FILE_READ_DATA_MAX ? in->count : FILE_READ_DATA_MAX;
    err_t err = read_to_scratch(r, in->offset, wanted, &out->data_length);
    out->data = worker_of(r)->scratch;
    if (!err && in->offset == FILE_OFFSET_OWN)
        file_of(r)->position += out->data_length;
    return err;
}

static err_t serve_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    uint64_t wanted = in->data_length < IPC_LENT_MAX ? in->data_length : IPC_LENT_MAX;
    err_t err = read_to_scratch(r, in->offset, wanted, &out->count);
    if (!err)
        err = lent_write(r->reply, 0, worker_of(r)->scratch, out->count);
    if (!err && in->offset == FILE_OFFSET_OWN)
        file_of(r)->position += out->count;
    return err;
}

/* The request's handle keeps the file's object. A copy in the layer or a watch recalls the grant. */
err_t serve_stand(struct request *r, const struct images_stand_in *in, struct images_stand_out *out)
{
    const struct layer *l = layer_of(r);
    struct object *file = object_hold(vfs_badge_of(r, in->file));
    if (!file)
        return E_NOT_SUPPORTED;
    const struct entry *e = file->layer == l ? file->entry : NULL;
    const bool may_stand =
        e && !is_directory(file) && file->flags & OPEN_READ && !e->stored && !file->copy && !l->space;
    if (may_stand)
        *out = (struct images_stand_out){e->data.run_at, e->data.run_bytes, e->data.bytes, file->position};
    object_release(file);
    return may_stand && !content_grant(l->content, r->reply) ? E_OK : E_NOT_SUPPORTED;
}

static err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    const struct object *file = file_of(r);
    const struct entry *e = file->entry;
    if (is_directory(file) || !e->data.bytes || r->remote || e->stored || file->copy)
        return E_NOT_SUPPORTED;
    if (in->flags & FILE_MAP_STORES || !(file->flags & OPEN_READ))
        return E_ACCESS;
    *out = (struct file_memory_out){.memory_give = true, .bytes = e->data.bytes};
    return content_memory(file->layer->content, (uint32_t)e->attributes.inode, &e->data, &out->memory);
}

static err_t serve_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    struct object *file = file_of(r);
    struct file_attributes a;
    const err_t err = present_attributes(file, &a);
    if (err)
        return err;
    const uint64_t bases[] = {0, file->position, file->copy ? a.bytes : file->entry->data.bytes};
    int64_t position;
    if (in->whence >= sizeof bases / sizeof *bases)
        return E_INVALID;
    if (ckd_add(&position, (int64_t)bases[in->whence], in->offset) || position < 0)
        return E_RANGE;
    file->position = out->position = (uint64_t)position;
    return E_OK;
}

static err_t refuse_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    return E_ACCESS;
}

static err_t refuse_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    return E_ACCESS;
}

static err_t refuse_truncate(struct request *r, const struct file_truncate_in *in, struct file_truncate_out *out)
{
    return E_ACCESS;
}

/* ---- directories ---- */

/* Each entry ends with `inode_bytes` of its inode number. */
static err_t list(struct request *r, uint32_t inode_bytes, uint64_t *position, uint32_t *used)
{
    const struct object *file = file_of(r);
    const struct entry *hint = NULL;
    struct erofs_entry e;
    err_t err = is_directory(file) ? E_OK : E_NOT_DIRECTORY;
    *used = 0;
    if (file->flags & OPEN_NAME_ONLY)
        return E_BAD_HANDLE;
    if (!err && !*position)
        err = shared_list(file->layer, file->entry);
    for (uint64_t next = *position; !err;) {
        err = entry_next(file->layer, file->entry, &next, &hint, &e);
        if (err)
            break;
        const uint32_t head[2] = {e.kind, (uint32_t)strlen(e.name)}, padded = (head[1] + 3) & ~3u;
        char *at = worker_of(r)->scratch + *used;
        if (*used + sizeof head + padded + inode_bytes > FILE_READDIR_ENTRIES_MAX)
            break;
        memcpy(at, head, sizeof head);
        strncpy(at + sizeof head, e.name, padded);
        memcpy(at + sizeof head + padded, &e.inode, inode_bytes);
        *used += (uint32_t)sizeof head + padded + inode_bytes;
        *position = next;
    }
    events_of_object(file, IN_ACCESS);
    return err == E_NO_ENTRY || *used ? E_OK : err;
}

static err_t serve_readdir(struct request *r, const struct file_readdir_in *in, struct file_readdir_out *out)
{
    *out = (struct file_readdir_out){.next = in->position, .entries = worker_of(r)->scratch};
    return list(r, 0, &out->next, &out->entries_length);
}

static err_t serve_list(struct request *r, const struct file_list_in *in, struct file_list_out *out)
{
    *out = (struct file_list_out){.next = in->position, .entries = worker_of(r)->scratch};
    return list(r, sizeof(uint64_t), &out->next, &out->entries_length);
}

static err_t serve_path(struct request *r, const struct file_path_in *in, struct file_path_out *out)
{
    const struct object *file = file_of(r);
    if (!is_directory(file))
        return E_NOT_DIRECTORY;
    out->path = entry_path(file->layer, file->entry, worker_of(r)->scratch);
    if (!out->path)
        return E_NO_ENTRY;
    out->path_length = (uint32_t)strlen(out->path);
    return E_OK;
}

static err_t serve_name(struct request *r, const struct file_name_in *in, struct file_name_out *out)
{
    const struct entry *e = file_of(r)->entry;
    const char *path = entry_path(layer_of(r), e, worker_of(r)->scratch);
    *out = (struct file_name_out){.device = FILE_DEVICE_IMAGE, .inode = e->attributes.inode, .path = path ? path : ""};
    out->path_length = (uint32_t)strlen(out->path);
    return E_OK;
}

/* ---- attributes and state ---- */

static err_t serve_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    struct file_attributes a;
    const err_t err = present_attributes(file_of(r), &a);
    *out = (struct file_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return err;
}

static err_t serve_attributes(struct request *r, const struct file_attributes_in *in, struct file_attributes_out *out)
{
    struct file_attributes a;
    const err_t err = present_attributes(file_of(r), &a);
    out->attributes_length = sizeof a;
    out->attributes = memcpy(worker_of(r)->scratch, &a, sizeof a);
    return err;
}

static err_t serve_change(struct request *r, const struct file_change_in *in, struct file_change_out *out)
{
    return events_change(layer_of(r), file_of(r)->entry, in->which, VFS_VALUES_OF(in), vfs_ids_of(r));
}

/* A layer has no slower copy to update. */
static err_t serve_sync(struct request *r, const struct file_sync_in *in, struct file_sync_out *out)
{
    return E_OK;
}

/* A request holds the layer's mutex, so it must not wait for the lock. */
static err_t lock_copy(const struct object *file, const struct file_lock_in *in)
{
    const err_t err = file_lock(file->copy, DEADLINE_NEVER, in->type, false, in->owner, in->first, in->last);
    return err == E_AGAIN && in->wait ? E_NOT_SUPPORTED : err;
}

/* Nobody can hold an exclusive lock on a file without a copy, so a shared one needs no record. */
static err_t serve_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out)
{
    TRY(follow_copy(file_of(r)));
    if (file_of(r)->copy)
        return lock_copy(file_of(r), in);
    return vfs_lock_type(in->type) == FILE_LOCK_SHARED || vfs_lock_type(in->type) == FILE_UNLOCKED ? E_OK
                                                                                                   : E_NOT_SUPPORTED;
}

static err_t serve_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out)
{
    struct object *file = file_of(r);
    const err_t err = follow_copy(file);
    out->held_type = FILE_UNLOCKED;
    if (err || !file->copy)
        return err;
    return file_lock_test(file->copy, DEADLINE_NEVER, in->type, in->owner, in->first, in->last, &out->held_type,
                          &out->held_owner, &out->held_first, &out->held_last);
}

static err_t serve_flags(struct request *r, const struct file_flags_in *in, struct file_flags_out *out)
{
    struct object *file = file_of(r);
    if (in->mask & ~(uint32_t)OPEN_APPEND)
        return E_INVALID;
    out->flags = file->flags = (file->flags & ~in->mask) | (in->value & in->mask);
    return E_OK;
}

static err_t serve_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    out->ready = in->events & (POLL_READABLE | POLL_WRITABLE);
    return E_OK;
}

static err_t no_terminal(struct request *r, const struct file_terminal_get_in *in, struct file_terminal_get_out *out)
{
    return E_NOT_SUPPORTED;
}

const struct file_server file_handlers = {.read = serve_read,
                                          .read_bulk = serve_read_bulk,
                                          .memory = serve_memory,
                                          .seek = serve_seek,
                                          .write = refuse_write,
                                          .write_bulk = refuse_write_bulk,
                                          .truncate = refuse_truncate,
                                          .readdir = serve_readdir,
                                          .list = serve_list,
                                          .path = serve_path,
                                          .name = serve_name,
                                          .stat = serve_stat,
                                          .attributes = serve_attributes,
                                          .change = serve_change,
                                          .xattr = xattrs_serve_file,
                                          .sync = serve_sync,
                                          .lock = serve_lock,
                                          .lock_test = serve_lock_test,
                                          .flags = serve_flags,
                                          .poll = serve_poll,
                                          .terminal_get = no_terminal};
