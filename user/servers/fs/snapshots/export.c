/* Compares a directory or a file in two snapshots. Ids are never reused, so equal ids mean an equal entry or chunk. */
#include "files/contents/patch.h"
#include "files/file.h"
#include "files/names/birth.h"
#include "files/names/directory.h"
#include "snapshots/transfer.h"

#define BLOCKS_PER_CALL 65536u

static void encode_marks(const struct inode *inode, struct array *to)
{
    struct marks marks = {inode->tenure.bytes > 0, inode->lock_count.bytes > 0, inode_tenure(inode), locks_count(inode),
                          (uint16_t)inode->xattrs.bytes};
    if (!marks.has_tenure && !marks.has_lock_count && !marks.xattrs_bytes)
        return;
    array_add(to, SLICE_OF(marks));
    array_add(to, inode->xattrs);
    EACH (const struct range_lock, lock, inode->locks) {
        if (lock_is_retained(lock) && to->bytes + sizeof *lock <= TRANSFER_MARKS_MAX)
            array_add(to, SLICE_OF(*lock));
    }
}

/* A snapshot shows later changes of locks, so it cannot tell whether those have changed. */
static bool may_differ(const struct inode *now, const struct inode *before)
{
    return now->lock_count.bytes || !slices_equal(now->value->payload, before->value->payload);
}

/* NULL unless the inode has an entry in the base. */
static err_t find_in_base(struct view *view, uint32_t base, const struct transfer_entry *e, struct inode **before)
{
    struct inode *inode;
    struct slot slot = {0};
    *before = NULL;
    err_t err = E_GONE;
    if (base)
        err = view_get_in(view, base, e->inode, &inode);
    if (!(e->flags & TRANSFER_IS_ADDED) && !err)
        *before = inode;
    if (!(e->flags & TRANSFER_IS_ADDED) || err)
        return err == E_GONE && e->flags & TRANSFER_IS_ADDED ? E_OK : err;
    EACH (const struct link, link, inode->links) {
        err = view_get_in(view, base, link->directory, &slot.directory);
        if (err == E_GONE)
            continue;
        TRY(err);
        TRY(directory_find_link(view, &(struct link){link->id, slot.directory->value->id, link->name_hash}, &slot));
        if (slot.entry)
            break;
    }
    *before = slot.entry ? inode : NULL;
    return E_OK;
}

static err_t add_described(struct view *view, struct comparison *c, struct transfer_entry e, const char *name,
                           const struct inode *inode)
{
    const struct inode_fields *f = &inode->fields;
    struct inode *before;
    struct array marks = {0};
    TRY(find_in_base(view, c->base, &e, &before));
    if (!before)
        e.flags |= TRANSFER_IS_NEW;
    else if (may_differ(inode, before))
        e.flags |= TRANSFER_IS_CHANGED;
    if (inode->links.bytes > sizeof(struct link))
        e.flags |= TRANSFER_IS_SHARED;
    e.bytes = e.kind == FILE_DIRECTORY ? 0 : f->bytes;
    e.accessed_ns = f->accessed_ns;
    e.modified_ns = f->modified_ns;
    e.changed_ns = f->changed_ns;
    e.user = f->user;
    e.group = f->group;
    e.mode = f->mode;
    if (!before && inode->data.bytes == e.bytes && !inode->patches.bytes && !f->chunks)
        e.data_bytes = (uint16_t)e.bytes;
    encode_marks(inode, &marks);
    e.marks_bytes = (uint16_t)marks.bytes;
    array_add(&c->rows, SLICE_OF(e));
    array_add(&c->rows, (struct slice){name, e.name_bytes});
    array_add(&c->rows, array_slice(&marks));
    array_add(&c->rows, (struct slice){inode->data.at, e.data_bytes});
    array_free(&marks);
    return E_OK;
}

static err_t add_entry(struct view *view, struct comparison *c, struct inode *before, const struct inode *shard,
                       const struct entry *entry)
{
    struct transfer_entry e = {c->inode, entry->link, entry->inode, .kind = entry->kind,
                               .name_bytes = entry->name_bytes};
    const struct slice name = {entry->name, entry->name_bytes};
    struct slot slot = {0};
    struct inode *inode;
    if (before)
        TRY(directory_find(view, before, name, &slot));
    e.flags = slot.entry && slot.entry->link == entry->link ? 0 : TRANSFER_IS_ADDED;
    if (!c->only_added) {
        err_t err = birth_get(view, shard, entry->inode, &inode);
        if (!err)
            err = add_described(view, c, e, entry->name, inode);
        c->has_unreadable = c->snapshot && (err == E_IO || err == E_CORRUPT || (err == E_GONE && view->uncached));
        if (!c->has_unreadable)
            return err;
        e.kind = 0;
    } else if (!c->snapshot && birth_inode(shard) == entry->inode) {
        /* The caller goes on by the id, and from that alone no server can complete a birth. */
        TRY(birth_get(view, shard, entry->inode, &inode));
    }
    if (e.flags || c->has_unreadable) {
        array_add(&c->rows, SLICE_OF(e));
        array_add(&c->rows, name);
    }
    return E_OK;
}

static err_t entries_step(struct view *view, void *context)
{
    const size_t entry_bytes_max =
        sizeof(struct transfer_entry) + NAME_BYTES_MAX + TRANSFER_MARKS_MAX + TRANSFER_DATA_MAX;
    struct comparison *c = context;
    struct inode *directory, *shard, *before = NULL;
    c->rows.bytes = 0;
    c->has_unreadable = false;
    TRY(view_get_in(view, c->snapshot, c->inode ? c->inode : ROOT_INODE, &directory));
    if (directory->fields.header.type != FILE_DIRECTORY || c->rows_bytes_max < entry_bytes_max)
        return E_INVALID;
    if (!c->inode) {
        const struct transfer_entry root = {
            .inode = ROOT_INODE, .kind = FILE_DIRECTORY, .flags = c->base ? 0 : TRANSFER_IS_ADDED};
        return add_described(view, c, root, "", directory);
    }
    err_t err = E_OK;
    if (c->base)
        err = view_get_in(view, c->base, c->inode, &before);
    TRY(err == E_GONE ? E_OK : err);
    TRY(directory_shard_at(view, directory->value->id, c->position, &shard, &c->next));
    c->next %= DIRECTORY_END;
    for (const struct entry *e = directory_next_entry(shard, NULL); e; e = directory_next_entry(shard, e)) {
        if (c->has_unreadable || c->rows.bytes + entry_bytes_max > c->rows_bytes_max) {
            c->next = e->hash;
            break;
        }
        if (e->hash >= c->position)
            TRY(add_entry(view, c, before, shard, e));
    }
    return E_OK;
}

err_t export_entries(struct fs *fs, struct comparison *c)
{
    return view_run(fs, entries_step, c);
}

/* Whether the register itself has data of the block. */
static bool is_inline(const struct inode *inode, uint64_t index)
{
    struct slice patches = inode->patches, data;
    for (uint64_t at; patches_next(&patches, &at, &data);)
        if (at / CHUNK_BYTES == index)
            return true;
    return index == 0 && inode->data.bytes;
}

static void add_extent(struct array *rows, struct transfer_extent extent)
{
    struct transfer_extent *all = rows->at;
    const size_t count = rows->bytes / sizeof extent;
    if (count && all[count - 1].offset + all[count - 1].bytes == extent.offset)
        all[count - 1].bytes += extent.bytes;
    else
        array_add(rows, SLICE_OF(extent));
}

/* Advances past the next block that either has. */
static err_t compare_block(struct comparison *c, const struct file *now, const struct file *before)
{
    const uint64_t bytes = now->inode.fields.bytes;
    uint64_t index = c->next / CHUNK_BYTES, old_index = index, id, old_id;
    TRY(blocks_skip_holes(now, &index));
    TRY(blocks_skip_holes(before, &old_index));
    c->next = smaller(bytes, smaller(smaller(index, old_index), bytes / CHUNK_BYTES + 1) * CHUNK_BYTES);
    c->is_cut = old_index < index && c->next < bytes;
    if (c->is_cut || c->next == bytes)
        return E_OK;
    TRY(tree_find(now->fs, &now->inode, 0, index, &id));
    TRY(tree_find(now->fs, &before->inode, 0, index, &old_id));
    const struct transfer_extent block = {c->next, smaller(CHUNK_BYTES, bytes - c->next)};
    if (id != old_id || is_inline(&now->inode, index) || is_inline(&before->inode, index))
        add_extent(&c->rows, block);
    c->next += block.bytes;
    return E_OK;
}

static err_t extents_step(struct view *view, void *context)
{
    struct comparison *c = context;
    struct inode empty = inode_new(FILE_REGULAR, 0), *now, *before = &empty;
    TRY(view_get_in(view, c->snapshot, c->inode, &now));
    if (c->base)
        TRY(view_get_in(view, c->base, c->inode, &before));
    const struct file files[] = {{.fs = view->fs, .inode = *now}, {.fs = view->fs, .inode = *before}};
    c->rows.bytes = 0;
    c->next = c->position;
    for (uint32_t i = 0;
         i < BLOCKS_PER_CALL && c->next < now->fields.bytes && !c->is_cut && c->rows.bytes < c->rows_bytes_max; i++)
        TRY(compare_block(c, &files[0], &files[1]));
    return E_OK;
}

err_t export_extents(struct fs *fs, struct comparison *c)
{
    err_t err = E_INVALID;
    if (c->snapshot)
        err = view_run(fs, extents_step, c);
    return err == E_NOT_FOUND ? E_IO : err;
}
