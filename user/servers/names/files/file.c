/* Open files: the file service. */
#include "counters/counters.h"
#include "events/events.h"
#include "memory/memory.h"
#include "paths/paths.h"
#include "pipes/pipes.h"
#include "private.h"
#include "spill/spill.h"

#include <os/syscall.h>
#include <string.h>

static uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS);
}

static bool is_pipe(const struct open_file *file)
{
    return file->kind == OPEN_PIPE;
}

static bool has_blocks(const struct open_file *file)
{
    return file->kind == OPEN_MEMORY && memfs.nodes[file->index].blocks;
}

static bool is_directory(const struct open_file *file)
{
    return file->kind == OPEN_BUNDLE_LIST ||
           (file->kind == OPEN_MEMORY && memfs.nodes[file->index].kind == FILE_DIRECTORY);
}

/* The open file behind a request, if it may be used like that. */
static err_t file_for(struct request *r, uint32_t needs, struct open_file **out)
{
    *out = open_of_badge(r->badge);
    if (!*out)
        return E_BAD_HANDLE;
    return ((*out)->flags & needs) == needs ? E_OK : is_directory(*out) ? E_IS_DIRECTORY : E_ACCESS;
}

/* ---- reading ---- */

/* What kinds of files have in common: count bytes at offset, 0 at the end. */
static err_t read_at(const struct open_file *file, uint64_t offset, void *to, uint32_t count, uint32_t *done_out)
{
    *done_out = 0;
    if (is_directory(file))
        return E_IS_DIRECTORY;
    if (file->kind == OPEN_DEVICE)
        return devices_read(file, to, count, done_out);
    if (has_blocks(file))
        return spill_read(&memfs.nodes[file->index], offset, to, count, done_out);
    if (file->kind == OPEN_MEMORY) {
        *done_out = memfs_read(&memfs, file->index, offset, to, count);
    } else if (file->kind == OPEN_PART) {
        const struct bundle_part *part = &name_space.bundle->parts[file->index];
        uint64_t left = offset < part->bytes ? part->bytes - offset : 0;
        *done_out = count < left ? count : (uint32_t)left;
        memcpy(to, (const uint8_t *)bundle_tree_bytes(name_space.bundle, part) + offset, *done_out);
    }
    return E_OK;
}

static err_t read_moving(struct open_file *file, uint64_t offset, void *to, uint32_t count, uint32_t *done_out)
{
    bool own = offset == FILE_OFFSET_OWN;
    err_t err = read_at(file, own ? file->position : offset, to, count, done_out);
    if (!err && own)
        file->position += *done_out;
    if (*done_out)
        events_of_file(file, IN_ACCESS);
    return err;
}

static err_t file_handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_READ, &file);
    if (err)
        return err;
    if (is_pipe(file))
        return pipes_read(file, r, in, out);
    if (file->kind == OPEN_COUNTER)
        return counters_read(file, in->count, out);
    uint32_t count = in->count < FILE_READ_DATA_MAX ? in->count : FILE_READ_DATA_MAX;
    out->data = names_bulk;
    err = read_moving(file, in->offset, names_bulk, count, &out->data_length);
    return has_blocks(file) ? park_if_waiting(r, err) : err;
}

/* Runs of pages go straight from the pool to the caller. Each costs a system call, so a scattered rest is gathered. */
static err_t read_lent(const struct open_file *file, uint64_t offset, handle_t reply, uint32_t count,
                       uint32_t *done_out)
{
    enum { RUNS_MAX = 3 };
    uint32_t done = 0, rest = 0;
    err_t err = E_OK;
    for (int i = 0; file->kind == OPEN_MEMORY && !has_blocks(file) && !err && done < count && i < RUNS_MAX; i++) {
        uint32_t run = count - done;
        const void *from = memfs_peek(&memfs, file->index, offset + done, &run);
        err = lent_write(reply, done, from, run);
        done += run;
    }
    if (!err)
        err = read_at(file, offset + done, names_bulk, count - done, &rest);
    *done_out = done + rest;
    return err ? err : lent_write(reply, done, names_bulk, rest);
}

static err_t file_handle_read_bulk(struct request *r, const struct file_read_bulk_in *in,
                                   struct file_read_bulk_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_READ, &file);
    if (err)
        return err;
    if (is_pipe(file))
        return pipes_read_bulk(file, r, in->offset, in->data_length, &out->count);
    if (file->kind == OPEN_COUNTER)
        return E_INVALID;
    bool own = in->offset == FILE_OFFSET_OWN;
    err = read_lent(file, own ? file->position : in->offset, r->reply, (uint32_t)in->data_length, &out->count);
    if (!err && own)
        file->position += out->count;
    if (out->count)
        events_of_file(file, IN_ACCESS);
    return has_blocks(file) ? park_if_waiting(r, err) : err;
}

static err_t file_handle_peek(struct request *r, const struct file_peek_in *in, struct file_peek_out *out)
{
    struct open_file *file;
    const err_t err = file_for(r, OPEN_READ, &file);
    if (err)
        return err;
    return is_pipe(file) ? pipes_peek(file, r, in->data_length, &out->count) : E_NOT_SUPPORTED;
}

static err_t file_handle_capacity(struct request *r, const struct file_capacity_in *in, struct file_capacity_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    return file && is_pipe(file) ? pipes_resize(file, in->bytes, &out->capacity) : E_NOT_SUPPORTED;
}

static err_t file_handle_unread(struct request *r, const struct file_unread_in *in, struct file_unread_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_READ, &file);
    if (err)
        return err;
    if (!is_pipe(file))
        return E_NOT_SUPPORTED;
    return in->count <= in->data_length ? pipes_unread(file, r, in->count) : E_RANGE;
}

/* ---- writing ---- */

static err_t write_moving(struct request *r, struct open_file *file, uint64_t offset, const void *from, uint32_t count,
                          uint32_t *written_out)
{
    if (file->kind == OPEN_DEVICE) {
        *written_out = count;
        return devices_write(file);
    }
    if (file->kind != OPEN_MEMORY)
        return E_READ_ONLY;
    bool own = offset == FILE_OFFSET_OWN;
    if (own && file->flags & OPEN_APPEND)
        file->position = memfs.nodes[file->index].bytes;
    struct memfs_node *node = &memfs.nodes[file->index];
    offset = own ? file->position : offset;
    if (seals_forbid_stores(node) || seals_forbid_growth(node, offset + count))
        return E_NOT_PERMITTED;
    if (count)
        attributes_before_write(file->index, file->user);
    const err_t err = (node->area ? spill_write : file_write_in_memory)(r, node, offset, from, count, written_out);
    if (!err && own)
        file->position += *written_out;
    if (!err && *written_out)
        events_of_file(file, IN_MODIFY);
    return park_if_waiting(r, err);
}

static err_t file_handle_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_WRITE, &file);
    if (err)
        return err;
    if (is_pipe(file))
        return pipes_write(file, r, in, out);
    if (file->kind == OPEN_COUNTER)
        return counters_write(file, in, out);
    return write_moving(r, file, in->offset, in->data, in->data_length, &out->written);
}

static err_t file_handle_merge(struct request *r, const struct file_merge_in *in, struct file_merge_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_WRITE, &file);
    if (!err && (file->kind != OPEN_MEMORY || in->offset > INT64_MAX || in->data_length > 8 * in->mask_length))
        err = E_INVALID;
    for (uint32_t first = 0, end; !err && first < in->data_length; first = end + 1) {
        uint32_t written = 0;
        for (end = first; end < in->data_length && ((const uint8_t *)in->mask)[end / 8] >> end % 8 & 1;)
            end++;
        if (end > first && !(err = write_moving(r, file, in->offset + first, (const uint8_t *)in->data + first,
                                                end - first, &written)))
            err = written < end - first ? E_FULL : E_OK;
    }
    return err;
}

static err_t file_handle_write_bulk(struct request *r, const struct file_write_bulk_in *in,
                                    struct file_write_bulk_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_WRITE, &file);
    if (err)
        return err;
    if (is_pipe(file))
        return pipes_write_bulk(file, r, in->offset, in->data_length, &out->written);
    err = lent_read(r->reply, 0, names_bulk, in->data_length);
    return err ? err : write_moving(r, file, in->offset, names_bulk, (uint32_t)in->data_length, &out->written);
}

/* ---- the rest ---- */

static err_t file_handle_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, 0, &file);
    if (err)
        return err;
    struct file_attributes a = attributes_of_file(file);
    *out = (struct file_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return E_OK;
}

static err_t file_handle_attributes(struct request *r, const struct file_attributes_in *in,
                                    struct file_attributes_out *out)
{
    static struct file_attributes attributes;
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    attributes = file->kind == OPEN_MEMORY ? attributes_seen_by(file->user, file->index) : attributes_of_file(file);
    out->attributes = (const void *)&attributes;
    out->attributes_length = sizeof attributes;
    return E_OK;
}

static err_t file_handle_change(struct request *r, const struct file_change_in *in, struct file_change_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    if (file->kind == OPEN_PART || file->kind == OPEN_BUNDLE_LIST)
        return E_READ_ONLY;
    if (file->kind == OPEN_COUNTER)
        return E_INVALID;
    uint32_t node = is_pipe(file) ? pipes_node(file) : file->index;
    const err_t err = node == MEMFS_NONE
                          ? E_INVALID
                          : attributes_change(node, in->which, VFS_VALUES_OF(in), file->user, vfs_ids_of(r));
    if (!err)
        events_of_file(file, vfs_mask_of_change(in->which));
    return err;
}

/* Files in memory have no slower copy to update. */
static err_t file_handle_sync(struct request *r, const struct file_sync_in *in, struct file_sync_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    return is_pipe(file) || file->kind == OPEN_DEVICE || file->kind == OPEN_COUNTER ? E_INVALID : E_OK;
}

static err_t file_handle_flags(struct request *r, const struct file_flags_in *in, struct file_flags_out *out)
{
    struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    if (in->mask & ~(OPEN_APPEND | (is_pipe(file) ? OPEN_DIRECT : 0)))
        return E_INVALID;
    if (in->mask & in->value & OPEN_DIRECT && pipes_allow_packets(file))
        return E_NO_MEMORY;
    out->flags = file->flags = (uint16_t)((file->flags & ~in->mask) | (in->value & in->mask));
    if (is_pipe(file) && pipes_are_packets_allowed(file))
        out->flags |= OPEN_DIRECT;
    return E_OK;
}

static err_t file_handle_path(struct request *r, const struct file_path_in *in, struct file_path_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || !is_directory(file))
        return E_NOT_DIRECTORY;
    out->path = file->kind == OPEN_MEMORY ? memfs_path(&memfs, file->index, (char *)names_bulk) : file->path;
    if (!out->path)
        return E_NO_ENTRY;
    out->path_length = (uint32_t)strlen(out->path);
    return out->path_length > FILE_PATH_PATH_MAX ? E_TOO_LONG : E_OK;
}

static const char *path_of_file(const struct open_file *file)
{
    char *buffer = (char *)names_bulk;
    if (file->kind == OPEN_BUNDLE_LIST)
        return file->path;
    if (file->kind == OPEN_PART) {
        nodes_in_bundle(&name_space, nodes_of_part(&name_space, file->index), buffer);
        return buffer;
    }
    if (is_pipe(file))
        return pipes_node(file) == MEMFS_NONE ? NULL : memfs_path(&memfs, pipes_node(file), buffer);
    const struct memfs_node *name = file->kind == OPEN_MEMORY && file->name ? &memfs.nodes[file->name] : NULL;
    if (name && name->kind && name->linked && name->content == file->index) /* the hard link that was opened */
        return memfs_path(&memfs, file->name, buffer);
    return file->kind == OPEN_MEMORY || file->kind == OPEN_DEVICE ? memfs_path(&memfs, file->index, buffer) : NULL;
}

static err_t file_handle_name(struct request *r, const struct file_name_in *in, struct file_name_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    const struct file_attributes a = attributes_of_file(file);
    const char *path = path_of_file(file);
    *out = (struct file_name_out){.device = a.device, .inode = a.inode, .path = path ? path : ""};
    out->path_length = (uint32_t)strlen(out->path);
    return out->path_length > FILE_NAME_PATH_MAX ? E_TOO_LONG : E_OK;
}

static uint64_t file_bytes(const struct open_file *file)
{
    if (file->kind == OPEN_MEMORY)
        return memfs.nodes[file->index].bytes;
    return file->kind == OPEN_PART ? name_space.bundle->parts[file->index].bytes : 0;
}

static err_t file_handle_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, 0, &file);
    if (err)
        return err;
    if (is_pipe(file))
        return E_PIPE;
    if (in->whence > 2)
        return E_INVALID;
    if (file->kind == OPEN_DEVICE)
        return E_OK;
    int64_t base = in->whence == 0 ? 0 : in->whence == 1 ? (int64_t)file->position : (int64_t)file_bytes(file);
    int64_t position;
    if (__builtin_add_overflow(base, in->offset, &position) || position < 0)
        return E_RANGE;
    file->position = out->position = (uint64_t)position;
    return E_OK;
}

static err_t file_handle_truncate(struct request *r, const struct file_truncate_in *in, struct file_truncate_out *out)
{
    struct open_file *file;
    err_t err = file_for(r, OPEN_WRITE, &file);
    if (err)
        return err;
    if (file->kind != OPEN_MEMORY)
        return E_INVALID;
    if (seals_forbid_length(&memfs.nodes[file->index], in->bytes))
        return E_NOT_PERMITTED;
    attributes_before_write(file->index, file->user);
    views_note_truncate(file->index, in->bytes);
    if (!(err = memfs_truncate(&memfs, file->index, in->bytes, now_ns())))
        events_of_file(file, IN_MODIFY);
    return err;
}

/* ---- directories ---- */

static err_t list(struct request *r, struct listing *l)
{
    struct open_file *file;
    err_t err = file_for(r, 0, &file);
    if (err)
        return err;
    if (!is_directory(file))
        return E_NOT_DIRECTORY;
    if (file->flags & OPEN_NAME_ONLY)
        return E_BAD_HANDLE;
    listing_fill(file, l);
    events_of_file(file, IN_ACCESS);
    return E_OK;
}

static err_t file_handle_readdir(struct request *r, const struct file_readdir_in *in, struct file_readdir_out *out)
{
    struct listing l = {.position = in->position};
    const err_t err = list(r, &l);
    *out = (struct file_readdir_out){.next = l.position, .entries = names_bulk, .entries_length = l.used};
    return err;
}

static err_t file_handle_list(struct request *r, const struct file_list_in *in, struct file_list_out *out)
{
    struct listing l = {.position = in->position, .with_inodes = true};
    const err_t err = list(r, &l);
    *out = (struct file_list_out){.next = l.position, .entries = names_bulk, .entries_length = l.used};
    return err;
}

static err_t no_terminal_get(struct request *r, const struct file_terminal_get_in *in,
                             struct file_terminal_get_out *out)
{
    return E_NOT_SUPPORTED;
}

static err_t no_terminal_set(struct request *r, const struct file_terminal_set_in *in,
                             struct file_terminal_set_out *out)
{
    return E_NOT_SUPPORTED;
}

static err_t no_terminal_owner(struct request *r, const struct file_terminal_owner_in *in,
                               struct file_terminal_owner_out *out)
{
    return E_NOT_SUPPORTED;
}

const struct file_server file_handlers = {.read = file_handle_read,
                                          .write = file_handle_write,
                                          .merge = file_handle_merge,
                                          .read_bulk = file_handle_read_bulk,
                                          .write_bulk = file_handle_write_bulk,
                                          .stat = file_handle_stat,
                                          .seek = file_handle_seek,
                                          .truncate = file_handle_truncate,
                                          .allocate = allocate_serve,
                                          .xattr = xattrs_serve_file,
                                          .readdir = file_handle_readdir,
                                          .list = file_handle_list,
                                          .terminal_get = no_terminal_get,
                                          .terminal_set = no_terminal_set,
                                          .terminal_owner = no_terminal_owner,
                                          .poll = polls_poll,
                                          .watch = polls_watch,
                                          .timer = counters_timer,
                                          .attributes = file_handle_attributes,
                                          .change = file_handle_change,
                                          .sync = file_handle_sync,
                                          .lock = locks_set,
                                          .lock_test = locks_test,
                                          .flags = file_handle_flags,
                                          .path = file_handle_path,
                                          .name = file_handle_name,
                                          .unread = file_handle_unread,
                                          .peek = file_handle_peek,
                                          .capacity = file_handle_capacity,
                                          .memory = mapping_serve};
