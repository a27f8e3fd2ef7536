/* Lends open files. Each has a cache that shows one state of its contents, and never changes.
 *
 * The chunks have a cache already. So a block enters this one only when it is read for the second time, or if it is the
 * whole file. */
#include "files/lending/lending.h"

#include <abi/sizes.h>

#define BYTES_PER_FILE (64u << 10) /* of the server's memory */
#define FILES_MAX      (HANDLES_BOUND / 4)

struct lent_file {
    struct hash_link link; /* its hash is the id */
    struct list by_use, in_granted;
    uint64_t serial;
    struct inode inode; /* with a reference */
    handle_t cache;
    uint64_t read_end; /* the furthest that a message has read */
};

static struct lent_file *find(const struct fs *fs, uint64_t id)
{
    return HASH_ITEM(hash_find(&fs->lending->files, id), struct lent_file, link);
}

static void destroy(struct fs *fs, struct lent_file *lent)
{
    vfs_cache_destroy(lent->cache);
    hash_remove(&fs->lending->files, &lent->link);
    list_remove(&lent->by_use);
    list_remove(&lent->in_granted);
    value_drop(lent->inode.value);
    release(lent);
}

/* NULL if it gets no cache. */
static struct lent_file *create(struct fs *fs, const struct inode *inode)
{
    struct lending *lending = fs->lending;
    handle_t cache;
    if (lending->files.count > smaller(host_memory_bytes() / BYTES_PER_FILE, FILES_MAX))
        destroy(fs, container_of(lending->files_by_use.next, struct lent_file, by_use));
    if (vfs_cache_create(larger(inode->fields.bytes, 1), &cache) != E_OK)
        return NULL;
    struct lent_file *lent = allocate(sizeof *lent);
    *lent = (struct lent_file){.serial = ++lending->last_serial, .inode = *inode, .cache = cache};
    value_hold(inode->value);
    list_init(&lent->by_use);
    list_init(&lent->in_granted);
    hash_add(&lending->files, &lent->link, inode->value->id);
    return lent;
}

static void recall(struct lent_file *lent)
{
    vfs_cache_recall(lent->cache);
    list_remove(&lent->in_granted);
}

/* A cache outlasts changes that leave the contents alone. */
static struct lent_file *cache_for(struct fs *fs, const struct inode *inode)
{
    struct lent_file *lent = find(fs, inode->value->id);
    if (lent && lent->inode.value == inode->value)
        return lent;
    if (lent && !inode_has_contents_of(&lent->inode, inode)) {
        destroy(fs, lent);
        lent = NULL;
    }
    if (!lent)
        return create(fs, inode);
    if (!value_same(lent->inode.value, inode->value)) /* a grant whose lease has lapsed must not be prolonged */
        recall(lent);
    value_hold(inode->value);
    value_drop(lent->inode.value);
    lent->inode = *inode;
    return lent;
}

uint64_t lent_files_grant(struct opener *o, handle_t reply, struct file_attributes *attributes_out)
{
    const struct inode *inode = &o->file->inode;
    struct fs *fs = o->file->fs;
    if ((o->flags & (OPEN_READ | OPEN_WRITE | OPEN_DIRECT)) != OPEN_READ || inode->fields.header.type != FILE_REGULAR ||
        !lending_allows(fs, inode->value))
        return 0;
    struct lent_file *lent = cache_for(fs, inode);
    if (!lent)
        return 0;
    list_remove(&lent->by_use);
    list_append(&fs->lending->files_by_use, &lent->by_use);
    if (!list_linked(&lent->in_granted))
        list_append(&fs->lending->granted_files, &lent->in_granted);
    o->has_grant = true;
    *attributes_out = inode_attributes(inode);
    return vfs_cache_lend(lent->cache, reply, lending_rely_on(fs, inode->value));
}

/* Blocks. The chunks of a state never change, so the bytes are right for that cache whatever happens meanwhile. */
static void supply_block(struct fs *fs, const struct inode *inode, uint64_t serial, uint64_t start)
{
    const size_t bytes = smaller(inode->fields.bytes - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    const err_t err = inode_read_bytes(fs, inode, start, block, bytes);
    const struct lent_file *lent = find(fs, inode->value->id);
    if (!err && lent && lent->serial == serial)
        vfs_cache_supply(lent->cache, start, block, bytes);
    release(block);
}

void lent_files_note_read(const struct opener *o, uint64_t offset, uint32_t bytes)
{
    struct file *file = o->file;
    struct lent_file *lent = o->has_grant && offset != FILE_OFFSET_OWN && bytes ? find(file->fs, file->id) : NULL;
    if (!lent || !list_linked(&lent->in_granted))
        return;
    const struct inode inode = lent->inode;
    const uint64_t serial = lent->serial, end = smaller(offset + bytes, inode.fields.bytes);
    const bool is_wanted = offset < lent->read_end || inode.fields.bytes <= CHUNK_BYTES;
    lent->read_end = larger(lent->read_end, end);
    if (!is_wanted)
        return;
    value_hold(inode.value);
    for (uint64_t start = offset - offset % CHUNK_BYTES; start < end; start += CHUNK_BYTES) {
        supply_block(file->fs, &inode, serial, start);
        file->read_end = start + CHUNK_BYTES; /* where a sequential reader sends its next message */
    }
    value_drop(inode.value);
}

void lent_files_recall(struct fs *fs, uint64_t id)
{
    struct lent_file *lent = find(fs, id);
    if (lent && list_linked(&lent->in_granted))
        recall(lent);
}

void lent_files_recall_all(struct fs *fs)
{
    while (!list_empty(&fs->lending->granted_files))
        recall(container_of(fs->lending->granted_files.next, struct lent_file, in_granted));
}
