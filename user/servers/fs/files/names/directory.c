/* Looks up, changes, splits, merges and lists directory shards.
 *
 * A directory's link count is not stored. It is counted in the inode or its eight shards, and is 1 if those have split
 * again.
 *
 * 1. A shard has either entries, ordered by hash, or SHARD_FANOUT children that divide its range of hashes.
 * 2. A split creates the children first, and then commits the parent. Until then they are garbage.
 * 3. A split or merge ends with E_CONFLICT, so that the caller's change begins again with the new shards. */
#include "files/names/directory.h"
#include "files/history/frozen.h"
#include "files/names/birth.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"

#define DEPTH_MAX        (HASH_BITS / SHARD_BITS)
#define LISTED_BYTES_MAX 3600u /* one more entry fits in the reply */

struct listing {
    uint64_t directory, position, next;
    struct array *entries;
    bool with_inodes;
};

static struct slice entry_slice(const struct entry *entry)
{
    return (struct slice){entry, sizeof *entry + entry->name_bytes};
}

const struct entry *directory_next_entry(const struct inode *shard, const struct entry *previous)
{
    size_t offset = previous ? (size_t)(previous->name + previous->name_bytes - (const char *)shard->data.at) : 0;
    struct slice rest = slice_from(shard->data, offset);
    return rest.bytes >= sizeof *previous && rest.bytes >= entry_slice(rest.at).bytes ? rest.at : NULL;
}

static uint32_t child_index(uint64_t hash, uint32_t depth)
{
    return (hash >> (HASH_BITS - SHARD_BITS * (depth + 1))) % SHARD_FANOUT;
}

static err_t descend(struct view *view, struct inode *directory, uint64_t hash, struct slot *slot)
{
    *slot = (struct slot){.directory = directory, .shard = directory, .hash = hash};
    for (; slot->shard->fields.children; slot->depth++) {
        if (slot->depth == DEPTH_MAX)
            return E_CORRUPT;
        TRY(view_get_in(view, directory->value->snapshot, slot->shard->fields.children + child_index(hash, slot->depth),
                        &slot->shard));
    }
    return E_OK;
}

/* The bytes of the name's entry, or an empty slice where it belongs. */
static struct slice locate(const struct slot *slot)
{
    for (const struct entry *e = directory_next_entry(slot->shard, NULL); e; e = directory_next_entry(slot->shard, e)) {
        if (e->hash > slot->hash)
            return (struct slice){e, 0};
        if (e->hash == slot->hash && e->name_bytes == slot->name.bytes &&
            !memcmp(e->name, slot->name.at, e->name_bytes))
            return entry_slice(e);
    }
    return (struct slice){(const char *)slot->shard->data.at + slot->shard->data.bytes, 0};
}

uint64_t directory_hash(uint64_t directory, struct slice name)
{
    return checksum(name, directory) >> (64 - HASH_BITS);
}

uint32_t directory_entry_snapshot(const struct inode *shard, const struct entry *entry)
{
    return shard->value->snapshot == CATALOG ? (uint32_t)entry->link : shard->value->snapshot;
}

err_t directory_find(struct view *view, struct inode *directory, struct slice name, struct slot *slot)
{
    if (name.bytes > NAME_BYTES_MAX)
        return E_TOO_LONG;
    TRY(descend(view, directory, directory_hash(value_register(directory->value), name), slot));
    slot->name = name;
    struct slice found = locate(slot);
    slot->entry = found.bytes ? found.at : NULL;
    return E_OK;
}

/* E_NO_ENTRY if the directory itself is gone. */
err_t directory_find_link(struct view *view, const struct link *link, struct slot *slot)
{
    struct inode *directory;
    TRY(view_get_named(view, link->directory, &directory));
    TRY(descend(view, directory, link->name_hash, slot));
    do
        slot->entry = directory_next_entry(slot->shard, slot->entry);
    while (slot->entry && slot->entry->link != link->id);
    return E_OK;
}

static err_t create_children(struct fs *fs, const struct slot *slot, uint64_t first)
{
    ASSERT(!slot->shard->fields.children && slot->depth < DEPTH_MAX);
    const struct entry *e = directory_next_entry(slot->shard, NULL);
    struct buffer *encoded[SHARD_FANOUT];
    struct swap swaps[SHARD_FANOUT];
    for (uint32_t i = 0; i < SHARD_FANOUT; i++) {
        struct inode child = inode_new(RECORD_SHARD, 0);
        child.fields.parent = slot->shard->value->id;
        child.data.at = e;
        for (; e && child_index(e->hash, slot->depth) == i; e = directory_next_entry(slot->shard, e))
            child.data.bytes += entry_slice(e).bytes;
        encoded[i] = inode_encode(&child);
        swaps[i] = (struct swap){.id = first + i, .payload = buffer_slice(encoded[i]), .conditions = {.growth = true}};
    }
    register_swap_many(fs, swaps, SHARD_FANOUT);
    err_t err = E_OK;
    for (uint32_t i = 0; i < SHARD_FANOUT; i++) {
        if (!err)
            err = swaps[i].err;
        value_drop(swaps[i].result);
        buffer_drop(encoded[i]);
    }
    return err;
}

err_t directory_make_room(struct view *view, const struct slot *slot)
{
    TRY(fs_reserve_ids(view->fs));
    if (slot->entry || slot->shard->data.bytes <= INLINE_BYTES_MAX)
        return E_OK;
    if (slot->depth == DEPTH_MAX)
        return E_FULL;
    TRY(birth_end(view, slot->shard));
    TRY(view_validate(view));
    TRY(view_queue_for(view, slot->shard));
    uint64_t first = fs_take_ids(view->fs, SHARD_FANOUT);
    err_t err = create_children(view->fs, slot, first);
    if (!err) {
        slot->shard->fields.children = first;
        slot->shard->data = NO_BYTES;
        view_mark_changed(slot->shard);
        err = view_commit(view);
    }
    for (uint32_t i = 0; i < SHARD_FANOUT && !view->committed; i++)
        reaper_add(view->fs, (struct garbage){GARBAGE_REGISTER, first + i, 0});
    if (err)
        return err;
    return E_CONFLICT;
}

/* Merges one set of empty shards into its parent at a time, until the directory is a single register. */
err_t directory_require_empty(struct view *view, struct inode *directory)
{
    struct inode *children[SHARD_FANOUT];
    if (!directory->fields.children)
        return directory->data.bytes ? E_NOT_EMPTY : E_OK;
    for (uint32_t i = 0; i < SHARD_FANOUT; i++) {
        TRY(view_get(view, directory->fields.children + i, &children[i]));
        TRY(directory_require_empty(view, children[i]));
    }
    for (uint32_t i = 0; i < SHARD_FANOUT; i++)
        view_delete(children[i]);
    directory->fields.children = 0;
    view_mark_changed(directory);
    TRY(view_commit(view));
    return E_CONFLICT;
}

static void replace(struct view *view, const struct slot *slot, struct slice entry)
{
    ASSERT(!slot->shard->fields.children);
    if (slot->entry && slot->entry->inode == birth_inode(slot->shard))
        slot->shard->birth = NO_BYTES;
    view_splice(view, &slot->shard->data, locate(slot), entry);
    view_mark_changed(slot->shard);
    if (slot->shard == slot->directory)
        inode_mark_modified(slot->directory);
    else
        view_touch_later(slot->directory);
}

struct link directory_set(struct view *view, const struct slot *slot, uint64_t inode, uint32_t kind, uint64_t link)
{
    ASSERT(slot->name.bytes <= NAME_BYTES_MAX);
    struct entry head = {slot->hash, inode, link, (uint8_t)kind, (uint8_t)slot->name.bytes};
    struct buffer *entry = buffer_join(SLICE_OF(head), slot->name);
    replace(view, slot, buffer_slice(entry));
    buffer_drop(entry);
    return (struct link){head.link, slot->directory->value->id, slot->hash};
}

void directory_remove(struct view *view, const struct slot *slot)
{
    replace(view, slot, NO_BYTES);
}

static uint32_t count_subdirectories(const struct inode *shard)
{
    uint32_t count = 0;
    for (const struct entry *e = directory_next_entry(shard, NULL); e; e = directory_next_entry(shard, e))
        if (e->kind == FILE_DIRECTORY && !(e->link & LINK_HIDDEN))
            count++;
    return count;
}

/* Takes the value. False if its entries are not in it. */
static bool add_subdirectories(struct fs *fs, struct value *value, uint32_t *count)
{
    struct inode shard;
    uint64_t id = value->id;
    if (record_type(value) == RECORD_INTENT) {
        value_drop(value);
        if (record_read(fs, id, &value) != E_OK)
            return false;
    }
    bool is_leaf = inode_decode(value, &shard) == E_OK && !shard.fields.children;
    *count += is_leaf ? count_subdirectories(&shard) : 0;
    value_drop(value);
    return is_leaf;
}

static bool is_known_split(struct fs *fs, uint64_t id)
{
    struct inode shard;
    struct value *cached = register_cached(fs, id);
    bool is_split = cached && inode_decode(cached, &shard) == E_OK && shard.fields.children;
    value_drop(cached);
    return is_split;
}

/* A stored count would make every mkdir in a split directory a transaction on its inode, which all lookups read. */
uint32_t directory_count_links(struct fs *fs, const struct inode *directory)
{
    uint64_t ids[SHARD_FANOUT];
    struct value *values[SHARD_FANOUT] = {0};
    uint32_t links = 2;
    if (!directory->fields.children)
        return links + count_subdirectories(directory);
    if (directory->value->snapshot)
        return 1;
    for (uint32_t i = 0; i < SHARD_FANOUT; i++) {
        ids[i] = directory->fields.children + i;
        if (is_known_split(fs, ids[i]))
            return 1;
    }
    bool is_counted = register_read_leased(fs, ids, SHARD_FANOUT, values) == E_OK;
    for (uint32_t i = 0; i < SHARD_FANOUT; i++) {
        if (is_counted)
            is_counted = add_subdirectories(fs, values[i], &links);
        else
            value_drop(values[i]);
    }
    return is_counted ? links : 1;
}

err_t directory_shard_at(struct view *view, uint64_t directory, uint64_t position, struct inode **shard, uint64_t *next)
{
    struct inode *inode;
    struct slot slot;
    *shard = NULL;
    *next = DIRECTORY_END;
    const err_t err = view_get_named(view, directory, &inode);
    if (err) /* a directory is empty when it is removed, but not when its snapshot is */
        return err == E_NO_ENTRY && !id_is_alias(directory) ? E_OK : err;
    TRY(descend(view, inode, position, &slot));
    *shard = slot.shard;
    *next = (position | ((1ull << (HASH_BITS - SHARD_BITS * slot.depth)) - 1)) + 1;
    return E_OK;
}

static err_t copy_shard(struct view *view, void *context)
{
    struct listing *l = context;
    struct inode *shard;
    l->entries->bytes = 0;
    TRY(directory_shard_at(view, l->directory, l->position, &shard, &l->next));
    if (shard)
        array_add(l->entries, shard->data);
    return E_OK;
}

err_t directory_visit(struct fs *fs, uint64_t directory, err_t (*visit)(const struct entry *, void *), void *context)
{
    struct array entries = {0};
    err_t err = E_OK;
    for (struct listing l = {directory, .entries = &entries}; !err && l.position < DIRECTORY_END; l.position = l.next) {
        err = view_run(fs, copy_shard, &l);
        const struct inode copy = {.data = array_slice(&entries)};
        for (const struct entry *e = NULL; !err;) {
            e = directory_next_entry(&copy, e);
            if (!e)
                break;
            err = visit(e, context);
        }
    }
    array_free(&entries);
    return err;
}

/* A whole shard fits in one reply, because a listed entry is smaller than a stored one. The list of snapshots
 * can be longer. */
static err_t list_shard(struct view *view, void *context)
{
    struct listing *l = context;
    struct inode *shard;
    l->entries->bytes = 0;
    TRY(directory_shard_at(view, l->directory, l->position, &shard, &l->next));
    for (const struct entry *e = NULL; shard;) {
        e = directory_next_entry(shard, e);
        if (!e)
            break;
        uint32_t head[2] = {e->kind, e->name_bytes};
        uint64_t inode = alias_of(directory_entry_snapshot(shard, e), e->inode);
        if (l->entries->bytes > LISTED_BYTES_MAX) {
            l->next = e->hash;
            break;
        }
        if (e->hash >= l->position && !(e->link & LINK_HIDDEN)) {
            array_add(l->entries, SLICE_OF(head));
            array_add(l->entries, (struct slice){e->name, e->name_bytes});
            array_grow(l->entries, (l->entries->bytes + 3) & ~3ull);
            if (l->with_inodes)
                array_add(l->entries, SLICE_OF(inode));
        }
    }
    return E_OK;
}

err_t directory_list(struct fs *fs, uint64_t directory, bool with_inodes, uint64_t *position, struct array *entries)
{
    while (!entries->bytes && *position < DIRECTORY_END) {
        struct listing listing = {directory, *position, 0, entries, with_inodes};
        const err_t err = view_run(fs, list_shard, &listing);
        TRY(err == E_NO_ENTRY ? E_IO : err); /* glibc takes ENOENT for the end */
        *position = listing.next;
    }
    return E_OK;
}
