/* Restores inodes and entries under the ids that they had, since checkpoints, journals and programs remember those.
 *
 * 1. The roster reserves those ids first, so no server gives one out.
 * 2. An inode and its first entry are one transaction. The collector would otherwise take the link of a failed try for
 *    garbage, and drop that of the next.
 * 3. For the same reason, the caller gives each place of an inode another link id.
 * 4. Only the caller changes the directories, and it moves none into itself.
 *
 * A repeated restore uses the same ids again, so the reaper and the collector check once more before they delete a
 * restored link or chunk. */
#include "files/file.h"
#include "files/names/links.h"
#include "files/names/paths.h"
#include "heal/heal.h"
#include "quorum/ids.h"
#include "snapshots/transfer.h"

#include <abi/xattr.h>

#define BATCH_MAX 16u /* inodes in one transaction */

struct creation {
    const struct transfer_entry *entries[BATCH_MAX];
    struct value *registers[BATCH_MAX];
    struct link links[BATCH_MAX];
    struct inode *shards[BATCH_MAX];
    size_t count, done, shard_count;
};

static struct slice name_of(const struct transfer_entry *e)
{
    return (struct slice){transfer_name(e), e->name_bytes};
}

static bool is_valid(struct slice bytes, bool needs_name)
{
    const struct transfer_entry *e = bytes.at;
    if (bytes.bytes < sizeof *e || bytes.bytes < transfer_entry_bytes(e))
        return false;
    const char *name = transfer_name(e);
    const bool is_dots = e->name_bytes <= 2 && memcmp(name, "..", e->name_bytes) == 0;
    if (needs_name && (is_dots || !e->link || memchr(name, '/', e->name_bytes) || memchr(name, 0, e->name_bytes)))
        return false;
    return e->kind && e->kind < RECORD_SHARD && e->marks_bytes <= TRANSFER_MARKS_MAX && e->bytes <= FILE_BYTES_MAX &&
           e->data_bytes <= (e->kind == FILE_DIRECTORY ? 0 : TRANSFER_DATA_MAX);
}

/* The inode then borrows from the entry. */
static void set_attributes(struct inode *inode, const struct transfer_entry *e)
{
    const struct slice bytes = {transfer_name(e) + e->name_bytes, e->marks_bytes};
    const struct marks *marks = bytes.bytes >= sizeof *marks ? bytes.at : NULL;
    inode->fields.mode = e->mode & 07777;
    inode->fields.user = e->user;
    inode->fields.group = e->group;
    inode->fields.accessed_ns = e->accessed_ns;
    inode->fields.modified_ns = e->modified_ns;
    inode->fields.changed_ns = e->changed_ns;
    inode->tenure = marks && marks->has_tenure ? SLICE_OF(marks->tenure) : NO_BYTES;
    inode->lock_count = marks && marks->has_lock_count ? SLICE_OF(marks->lock_count) : NO_BYTES;
    inode->xattrs = slice_from(bytes, sizeof *marks);
    inode->xattrs.bytes = marks ? smaller(inode->xattrs.bytes, smaller(marks->xattrs_bytes, XATTR_SET_MAX)) : 0;
    inode->locks = slice_from(bytes, sizeof *marks + inode->xattrs.bytes);
}

static err_t find_free_slot(struct view *view, const struct transfer_entry *e, struct slot *slot)
{
    struct inode *directory;
    TRY(view_get_named(view, e->directory, &directory));
    if (directory->fields.header.type != FILE_DIRECTORY)
        return E_INVALID;
    TRY(directory_find(view, directory, name_of(e), slot));
    return slot->entry ? E_EXISTS : E_OK;
}

/* ---- new inodes ---- */

/* An interrupted restore can leave an inode that has no entry. */
static err_t require_unused(struct fs *fs, struct value **value)
{
    const uint64_t id = (*value)->id;
    for (struct retry retry = retry_for(PATIENCE); (*value)->payload.bytes;) {
        struct value *now;
        if (!retry_again(&retry))
            return E_EXISTS;
        (void)collect_register(fs, *value);
        reaper_flush(fs);
        TRY(record_read(fs, id, &now));
        value_drop(*value);
        *value = now;
    }
    return E_OK;
}

static err_t write_batch(struct view *view, const struct creation *c)
{
    struct record_write writes[2 * BATCH_MAX];
    size_t count = 0;
    ASSERT(c->done && c->done <= BATCH_MAX && c->shard_count <= c->done);
    for (size_t i = 0; i < c->shard_count; i++)
        writes[count++] = (struct record_write){c->shards[i]->value, inode_encode(c->shards[i])};
    for (size_t i = 0; i < c->done; i++) {
        const struct transfer_entry *e = c->entries[i];
        struct inode inode = inode_new(e->kind, 0);
        set_attributes(&inode, e);
        inode.links = SLICE_OF(c->links[i]);
        inode.data = (struct slice){(const char *)e + transfer_data_offset(e), e->data_bytes};
        inode.fields.bytes = e->data_bytes;
        if (e->kind == FILE_REGULAR)
            inode.arbiter = SLICE_OF(view->fs->runs->own);
        writes[count++] = (struct record_write){c->registers[i], inode_encode(&inode)};
    }
    const err_t err = records_swap(view->fs, (struct slice){writes, count * sizeof *writes},
                                   (struct conditions){.growth = true, .lease = view->lease});
    view->committed = err != E_CONFLICT;
    while (count)
        buffer_drop(writes[--count].payload);
    return err;
}

/* Stops at an entry whose shard must split first. */
static err_t add_entries(struct view *view, struct creation *c)
{
    for (c->done = c->shard_count = 0; c->done < c->count; c->done++) {
        const struct transfer_entry *e = c->entries[c->done];
        struct slot slot;
        TRY(find_free_slot(view, e, &slot));
        if (c->done && slot.shard->data.bytes > INLINE_BYTES_MAX)
            break;
        TRY(directory_make_room(view, &slot));
        c->links[c->done] = directory_set(view, &slot, e->inode, e->kind, e->link);
        size_t at = 0;
        while (at < c->shard_count && c->shards[at] != slot.shard)
            at++;
        c->shards[at] = slot.shard;
        if (at == c->shard_count)
            c->shard_count++;
    }
    return E_OK;
}

static err_t create_step(struct view *view, void *context)
{
    struct creation *c = context;
    uint64_t ids[BATCH_MAX];
    TRY(add_entries(view, c));
    for (size_t i = 0; i < c->done; i++)
        ids[i] = c->entries[i]->inode;
    err_t err = register_read_many(view->fs, ids, c->done, c->registers);
    for (size_t i = 0; i < c->done && !err; i++)
        err = require_unused(view->fs, &c->registers[i]);
    if (!err)
        err = write_batch(view, c);
    for (size_t i = 0; i < c->done; i++)
        value_drop(c->registers[i]);
    return err;
}

static bool is_in_batch(const struct creation *c, uint64_t inode)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->entries[i]->inode == inode)
            return true;
    return false;
}

err_t import_create(struct fs *fs, struct slice entries)
{
    while (entries.bytes) {
        struct creation c = {0};
        for (struct slice rest = entries; rest.bytes && c.count < BATCH_MAX;) {
            const struct transfer_entry *e = rest.at;
            if (!is_valid(rest, true) || !fs_is_restored_id(fs, e->inode))
                return E_INVALID;
            if (is_in_batch(&c, e->directory) || is_in_batch(&c, e->inode))
                break;
            c.entries[c.count++] = e;
            rest = slice_from(rest, transfer_entry_bytes(e));
        }
        TRY(view_run(fs, create_step, &c));
        for (size_t i = 0; i < c.done; i++)
            entries = slice_from(entries, transfer_entry_bytes(entries.at));
        reaper_throttle(fs);
    }
    return E_OK;
}

/* ---- changes ---- */

static err_t link_step(struct view *view, void *context)
{
    const struct transfer_entry *e = context;
    struct slot from = {0}, to;
    struct inode *inode;
    TRY(view_get_named(view, e->inode, &inode));
    TRY(find_free_slot(view, e, &to));
    TRY(directory_make_room(view, &to));
    if (inode->fields.header.type != FILE_DIRECTORY)
        return links_commit(view, &to, inode, 0, e->link);
    TRY(inode->links.bytes ? directory_find_link(view, inode->links.at, &from) : E_INVALID);
    if (!from.entry)
        return E_GONE;
    from.name = (struct slice){from.entry->name, from.entry->name_bytes};
    directory_remove(view, &from);
    return links_commit(view, &to, inode, from.entry->link, e->link);
}

static err_t unlink_entry(struct fs *fs, const struct transfer_entry *e, uint64_t trash)
{
    char name[NAME_BYTES_MAX + 1] = "";
    const struct hidden_name in_trash = hidden_name_of(e->link);
    memcpy(name, transfer_name(e), e->name_bytes);
    const err_t err =
        entry_move(fs, (struct writer){0}, &(struct entry_move){e->directory, e->link, 0, name, trash, in_trash.text});
    return err == E_BUSY ? E_OK : err;
}

static err_t try_set(struct file *file, void *context)
{
    struct inode next = file->inode;
    set_attributes(&next, context);
    return file_swap(file, &next, HOUSEKEEPING);
}

static err_t set_inode(struct fs *fs, const struct transfer_entry *e)
{
    struct file *file;
    TRY(file_acquire_id(fs, e->inode, &file));
    mutex_lock(&file->mutex);
    const bool resizes = file->inode.fields.header.type == FILE_REGULAR && file->inode.fields.bytes != e->bytes;
    err_t err = E_OK;
    if (resizes)
        err = file_resize(file, e->bytes, (struct origin){0});
    if (!err)
        err = file_retry(file, try_set, (void *)e);
    mutex_unlock(&file->mutex);
    file_put(file);
    return err;
}

err_t import_change(struct fs *fs, enum transfer_change change, struct slice entry, uint64_t trash)
{
    if (!is_valid(entry, change != TRANSFER_SET))
        return E_INVALID;
    switch (change) {
    case TRANSFER_LINK:
        return view_run(fs, link_step, (void *)entry.at);
    case TRANSFER_UNLINK:
        return unlink_entry(fs, entry.at, trash);
    case TRANSFER_SET:
        return set_inode(fs, entry.at);
    default:
        return E_INVALID;
    }
}
