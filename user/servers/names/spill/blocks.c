#include "blocks.h"

#include "memory/memory.h"

#include <abi/mounts.h>
#include <abi/sizes.h>
#include <base/assert.h>
#include <base/compare.h>
#include <os/memory.h>
#include <os/startup.h>

#define SPILLED_PER_RAM 16u /* the table then takes 1.5 % of memory */
#define DIRTY_SHARE     128u
#define DIRTY_BYTES_MIN (512u << 10)
#define DIRTY_BYTES_MAX (1u << 30)

struct blocks blocks;
static uint8_t buffer[BLOCK_BYTES];

void blocks_init(uint64_t ram_bytes)
{
    blocks.limit = (uint32_t)(smaller(ram_bytes * SPILLED_PER_RAM, MEMORY_BYTES_BOUND) / BLOCK_BYTES) - 1;
    blocks.dirty_max = (uint32_t)(smaller(DIRTY_BYTES_MIN + ram_bytes / DIRTY_SHARE, DIRTY_BYTES_MAX) / BLOCK_BYTES);
    blocks.by_offset.bucket_count = blocks.limit / 3 | 1;
    blocks.end = blocks.used = 1;
}

static bool make_tables(void)
{
    struct hash_table *t = &blocks.by_offset;
    return (blocks.at || !os_pages(blocks.limit * sizeof *blocks.at, (void **)&blocks.at)) &&
           (t->buckets || !os_pages(t->bucket_count * sizeof(struct hash_link *), (void **)&t->buckets)) &&
           (blocks.cache || !os_cache_create(os_budget(), blocks.limit * BLOCK_BYTES, MEMORY_FILE, &blocks.cache));
}

static uint64_t key_of(const struct memfs_node *node, uint64_t offset)
{
    return (uint64_t)node->content << 32 | offset / BLOCK_BYTES;
}

static struct memfs_node *node_of(const struct block *b)
{
    ASSERT(!b->is_dropped);
    return &memfs.nodes[b->link.hash >> 32];
}

struct block *block_find(const struct memfs_node *node, uint64_t offset)
{
    return node->blocks ? HASH_ITEM(hash_find(&blocks.by_offset, key_of(node, offset)), struct block, link) : NULL;
}

static void set_bytes(struct block *b, uint64_t bytes)
{
    struct memfs_node *node = node_of(b);
    const uint64_t growth = pages_for(bytes) - pages_for(b->bytes);
    node->spilled_pages += (uint32_t)growth;
    area_account(node->area)->spilled_pages += b->is_borrowed ? 0 : growth;
    b->bytes = (uint32_t)bytes;
}

static struct block *take_block(const struct memfs_node *node, uint64_t offset)
{
    ASSERT(blocks.used < blocks.limit);
    struct block *b = &blocks.at[blocks.first_free ? blocks.first_free : blocks.end++];
    blocks.first_free = b->next_queued;
    blocks.used++;
    blocks.unplaced++;
    *b = (struct block){.link.hash = key_of(node, offset), .next = node->blocks};
    return b;
}

static void add_to_file(struct block *b, uint64_t bytes)
{
    struct memfs_node *node = node_of(b);
    hash_insert(&blocks.by_offset, &b->link, b->link.hash);
    node->blocks = blocks.at[b->next].previous = block_number(b);
    if (!b->is_borrowed)
        area_account(node->area)->blocks++;
    set_bytes(b, bytes);
}

/* ---- shared places ---- */

static void share_place(struct block *b, struct block *copy)
{
    ASSERT(!b->is_dirty && b->place.store && !copy->place.store);
    copy->place = b->place;
    copy->has_failed = b->has_failed;
    copy->is_borrowed = true;
    copy->next_sharer = b->next_sharer ? b->next_sharer : block_number(b);
    b->next_sharer = block_number(copy);
    blocks.unplaced--;
    blocks.borrowed++;
}

static void count_in_area(struct block *b)
{
    struct area *area = area_account(node_of(b)->area);
    ASSERT(b->is_borrowed);
    b->is_borrowed = false;
    blocks.borrowed--;
    area->blocks++;
    area->spilled_pages += pages_for(b->bytes);
}

static void leave_shared_place(struct block *b)
{
    if (!b->next_sharer)
        return;
    struct block *before = b;
    while (before->next_sharer != block_number(b))
        before = &blocks.at[before->next_sharer];
    before->next_sharer = b->next_sharer == block_number(before) ? 0 : b->next_sharer;
    count_in_area(b->is_borrowed ? b : before);
    b->next_sharer = 0;
    b->place.store = 0;
    blocks.unplaced++;
}

/* ---- its pages ---- */

struct cached {
    handle_t cache;
    uint64_t at;
};

static struct cached cached_in(const struct block *b, handle_t page_cache)
{
    if (page_cache)
        return (struct cached){page_cache, MOUNT_MEMORY_OFFSET + block_offset(b)};
    return (struct cached){blocks.cache, block_number(b) * BLOCK_BYTES};
}

static struct cached cached_of(const struct block *b)
{
    return cached_in(b, node_of(b)->page_cache);
}

/* False: mappings have stored to some pages, which stay pinned. */
static bool unpin(struct cached c)
{
    for (uint64_t at = c.at; at < c.at + BLOCK_BYTES; at += PAGE_BYTES)
        if (os_cache_unpin(c.cache, at) == E_BUSY)
            return false;
    return true;
}

/* The kernel searches on beyond the block, and so may clean the pages of another. */
static void take_stores(const struct block *b)
{
    const struct cached c = cached_of(b);
    for (uint64_t at = c.at, end = c.at + BLOCK_BYTES; c.cache != blocks.cache && at < end;) {
        const uint64_t run = os_control(c.cache, OP_MEMORY_TAKE_DIRTY, at, end - at, 0, 0).value;
        if (!run)
            return;
        at = DIRTY_OFFSET(run) + DIRTY_BYTES(run);
        for (uint64_t page = DIRTY_OFFSET(run); page < at; page += PAGE_BYTES) {
            struct block *stored = block_find(node_of(b), page - MOUNT_MEMORY_OFFSET);
            if (stored)
                stored->has_changed = true;
        }
    }
}

static void evict(const struct block *b, bool is_pinned)
{
    const struct cached c = cached_of(b);
    while (is_pinned && !unpin(c))
        take_stores(b);
    os_cache_evict(c.cache, c.at, c.at + BLOCK_BYTES);
}

static err_t pin_buffer(const struct block *b)
{
    const struct cached c = cached_of(b);
    if (os_cache_supply(c.cache, c.at, buffer, BLOCK_BYTES, true) == E_OK)
        return E_OK;
    evict(b, true);
    return E_FULL;
}

static void note_dirty(struct block *b)
{
    if (node_of(b)->page_cache)
        set_bytes(b, BLOCK_BYTES);
    b->is_dirty = true;
    blocks.dirty++;
    disk_queue_add(b);
    disk_queue_send();
}

/* ---- for files ---- */

/* Before a block becomes dirty that has no place of its own. */
static err_t admit_unplaced(const struct memfs_node *node)
{
    uint64_t left;
    err_t err = area_blocks_left(node, &left);
    if (!err && (!left || !make_tables()))
        err = E_FULL;
    if (!err)
        err = disk_queue_admit_dirty();
    return !err || err == E_AGAIN ? err : E_FULL;
}

err_t block_create(struct memfs_node *node, uint64_t offset)
{
    const err_t err = admit_unplaced(node);
    if (err)
        return err;
    ASSERT(node->area && !block_find(node, offset));
    struct block *b = take_block(node, offset);
    const uint32_t bytes = memfs_read(&memfs, node->content, block_start(offset), buffer, BLOCK_BYTES);
    memset(buffer + bytes, 0, BLOCK_BYTES - bytes);
    if (pin_buffer(b) != E_OK) {
        block_free(b);
        return E_FULL;
    }
    mapping_recall_grants(node);
    add_to_file(b, bytes);
    note_dirty(b);
    return E_OK;
}

err_t block_read(struct block *b, uint64_t offset, void *to, uint64_t count)
{
    const struct cached c = cached_of(b);
    if (b->has_failed)
        return E_IO;
    const err_t err = os_cache_read(c.cache, c.at + offset % BLOCK_BYTES, to, count);
    if (err != E_NOT_FOUND)
        return err ? E_IO : E_OK;
    ASSERT(!b->is_dirty && b->place.store);
    if (!b->is_loading) {
        b->is_loading = true;
        disk_queue_add(b);
        disk_queue_send();
    }
    return E_AGAIN;
}

void block_prefetch(struct block *b)
{
    uint8_t byte;
    if (b && !b->is_dirty && !b->is_loading)
        (void)block_read(b, 0, &byte, 1);
}

err_t block_make_dirty(struct block *b)
{
    if (b->is_dirty)
        return E_OK;
    err_t err = E_AGAIN;
    if (!b->is_loading)
        err = disk_queue_admit_dirty();
    if (!err && b->next_sharer) {
        if (area_pages_left(node_of(b)))
            err = admit_unplaced(node_of(b));
        else
            err = E_FULL;
    }
    if (!err)
        err = block_read(b, 0, buffer, BLOCK_BYTES);
    if (!err)
        err = pin_buffer(b);
    if (err)
        return err;
    leave_shared_place(b);
    note_dirty(b);
    return E_OK;
}

void block_write(struct block *b, uint64_t offset, const void *from, uint64_t count)
{
    const struct cached c = cached_of(b);
    uint64_t done;
    ASSERT(b->is_dirty && offset % BLOCK_BYTES + count <= BLOCK_BYTES);
    const err_t err = os_memory_rw(c.cache, c.at + offset % BLOCK_BYTES, from ? (void *)from : memset(buffer, 0, count),
                                   count, IPC_LEND_OUT, &done);
    ASSERT(!err && done == count);
    b->has_changed = true;
}

void block_extend(struct block *b, uint64_t end)
{
    ASSERT(b->is_dirty && end - block_offset(b) <= BLOCK_BYTES);
    if (end - block_offset(b) > b->bytes)
        set_bytes(b, end - block_offset(b));
    b->has_changed = true;
}

void block_cut(struct block *b, uint64_t end)
{
    const uint64_t bytes = end - block_offset(b);
    if (bytes >= b->bytes)
        return;
    if (b->is_dirty)
        block_write(b, end, NULL, b->bytes - bytes);
    else
        evict(b, false);
    if (!b->is_dirty || !node_of(b)->page_cache)
        set_bytes(b, bytes);
}

void block_drop(struct block *b)
{
    struct memfs_node *node = node_of(b);
    evict(b, b->is_dirty);
    leave_shared_place(b);
    set_bytes(b, 0);
    area_account(node->area)->blocks--;
    hash_remove(&blocks.by_offset, &b->link);
    *(b->previous ? &blocks.at[b->previous].next : &node->blocks) = b->next;
    blocks.at[b->next].previous = b->previous;
    b->is_dropped = true;
    if (!b->is_dirty && !b->is_loading)
        disk_queue_add(b);
}

/* ---- for page caches ---- */

/* Neither cache is mapped. Only the block cache outlasts the file's use of it. */
err_t blocks_change_cache(struct memfs_node *node, handle_t page_cache)
{
    err_t err = E_OK;
    for (uint32_t n = node->blocks; n && !err; n = blocks.at[n].next) {
        struct block *b = &blocks.at[n];
        const struct cached to = cached_in(b, page_cache);
        if (b->is_dirty) {
            err = block_read(b, 0, buffer, BLOCK_BYTES);
            if (!err) {
                block_extend(b, block_offset(b) + BLOCK_BYTES);
                err = os_cache_supply(to.cache, to.at, buffer, BLOCK_BYTES, true);
            }
        }
    }
    if (!err)
        node->page_cache = page_cache;
    for (uint32_t n = node->blocks; n && node->page_cache; n = blocks.at[n].next) {
        const struct cached common = cached_in(&blocks.at[n], HANDLE_NONE);
        if (blocks.at[n].is_dirty)
            (void)unpin(common);
        os_cache_evict(common.cache, common.at, common.at + BLOCK_BYTES);
    }
    return err;
}

/* Dirty blocks are copied, so up to twice as many as permitted are dirty afterwards. */
err_t blocks_clone(const struct memfs_node *node, struct memfs_node *clone)
{
    for (uint32_t n = node->blocks; n; n = blocks.at[n].next) {
        if (blocks.used == blocks.limit)
            return E_FULL;
        struct block *b = &blocks.at[n], *copy = take_block(clone, block_offset(b));
        if (!b->is_dirty) {
            share_place(b, copy);
        } else if (block_read(b, 0, buffer, BLOCK_BYTES) || pin_buffer(copy)) {
            block_free(copy);
            return E_FULL;
        }
        add_to_file(copy, b->bytes);
        if (b->is_dirty)
            note_dirty(copy);
    }
    return E_OK;
}

err_t block_show_hole(const struct memfs_node *node, uint64_t offset)
{
    memset(buffer, 0, BLOCK_BYTES);
    return os_cache_supply(node->page_cache, MOUNT_MEMORY_OFFSET + block_start(offset), buffer, BLOCK_BYTES, false);
}

/* ---- for the disk queue ---- */

void block_copy_out(struct block *b, void *data)
{
    take_stores(b);
    b->has_changed = false;
    const err_t err = block_read(b, 0, data, BLOCK_BYTES);
    ASSERT(!err);
}

err_t block_loaded(struct block *b, uint8_t *data)
{
    const struct cached c = cached_of(b);
    ASSERT(b->bytes <= b->place.bytes);
    memset(data + b->bytes, 0, BLOCK_BYTES - b->bytes);
    return os_cache_supply(c.cache, c.at, data, BLOCK_BYTES, false);
}

/* Pages that were unpinned before a store was noticed are pinned again, from what the disk got. */
bool block_written(struct block *b, handle_t lent)
{
    if (b->has_changed || unpin(cached_of(b)))
        return !b->has_changed;
    b->has_failed = lent_read(lent, 0, buffer, BLOCK_BYTES) || pin_buffer(b);
    if (b->has_failed)
        evict(b, true);
    return b->has_failed;
}

void block_free(struct block *b)
{
    if (!b->place.store)
        blocks.unplaced--;
    blocks.used--;
    *b = (struct block){.next_queued = blocks.first_free};
    blocks.first_free = block_number(b);
}
