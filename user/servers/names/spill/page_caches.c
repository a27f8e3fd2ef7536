/* Mappings of files that may spill. A file that fits returns to memory. A larger one moves wholly to blocks.
 *
 * For shared mappings, such a file gets a *page cache* of its own. A small file gets one too if a mapping reaches far
 * beyond its end. Private mappings get the unchanging page cache of a *clone*, which is a file without a name that
 * shares the places on disk. They all have the same clone until the file changes.
 *
 * A page cache holds its file, because a mapping needs the blocks after the last name and descriptor have gone. Nothing
 * reports the end of a mapping, so a timer looks for page caches without users. */
#include "blocks.h"
#include "memory/memory.h"
#include "tasks/tasks.h"

#include <abi/mounts.h>
#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>
#include <pager/cache_table.h>
#include <pager/fault_loop.h>

#define PAGER_STACK_BYTES 16384u
#define FETCHED_BLOCKS    8u

struct page_cache {
    struct cache_entry entry;
    struct memfs_node *node;
    struct memfs_node *origin; /* of a clone, or NULL. It may be another file by now */
    /* A fault names no task, so a disk error counts for the file's first user and for the last one to map it. */
    uint64_t creator, mapper;
    struct page_cache *next_free;
};

static struct cache_table page_caches;
static struct page_cache *pool, *first_free;

/* ---- faults ---- */

/* Only the main thread may touch files. */
static err_t forward_fault(struct fault_loop *loop, const struct page_fault *f)
{
    return scratch_fault(names.endpoint, DEADLINE_NEVER, f->memory, f->offset, f->stores);
}

static err_t start_thread(void (*run)(void *), void *argument)
{
    struct os_thread *thread;
    return os_thread_create(run, argument, PAGER_STACK_BYTES, PRIORITY_NORMAL, &thread);
}

static err_t supply(struct memfs_node *node, uint64_t offset, bool stores)
{
    struct block *b = block_find(node, offset);
    uint8_t byte;
    if (!stores) {
        err_t err;
        if (b)
            err = block_read(b, offset, &byte, 1);
        else
            err = block_show_hole(node, offset);
        if (!err)
            spill_read_ahead(node, offset);
        return err;
    }
    node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    if (b)
        return block_make_dirty(b);
    if (!area_pages_left(node))
        return E_FULL;
    return block_create(node, offset);
}

err_t page_caches_fault(struct request *r, const struct scratch_fault_in *in, struct scratch_fault_out *out)
{
    const uint64_t offset = in->offset - MOUNT_MEMORY_OFFSET;
    const struct page_cache *cache = cache_table_find(&page_caches, in->memory);
    if (!cache || offset >= cache->node->bytes)
        return E_IO;
    const err_t err = park_if_waiting(r, supply(cache->node, offset, in->stores));
    if (err == E_IO) {
        disk_errors_note(cache->creator);
        disk_errors_note(cache->mapper);
    }
    return err;
}

/* ---- opening and closing ---- */

err_t page_cache_grow(handle_t page_cache, uint64_t file_bytes)
{
    struct memory_info info = {0};
    os_control(page_cache, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    if (info.bytes < MOUNT_MEMORY_OFFSET + file_bytes)
        return page_cache_resize(page_cache, file_bytes);
    return E_OK;
}

static uint64_t page_cache_bytes(uint64_t file_bytes)
{
    return MOUNT_MEMORY_OFFSET + block_start(file_bytes + BLOCK_BYTES - 1);
}

err_t page_cache_resize(handle_t page_cache, uint64_t file_bytes)
{
    return os_control(page_cache, OP_MEMORY_RESIZE, page_cache_bytes(file_bytes), 0, 0, 0).err ? E_FULL : E_OK;
}

static err_t cover_with_blocks(struct memfs_node *node)
{
    for (;;) {
        uint64_t at = node->covered * BLOCK_BYTES;
        if (at < node->bytes)
            at = mapping_next_page(node, at);
        if (at >= node->bytes)
            break;
        if (!block_find(node, at))
            TRY(block_create(node, at));
        node->covered = (uint32_t)(at / BLOCK_BYTES) + 1;
    }
    node->covered = 0;
    return E_OK;
}

err_t spill_cover(struct memfs_node *node)
{
    TRY(cover_with_blocks(node));
    return cover_with_blocks(node); /* the first pass may have waited while others wrote */
}

static bool can_add_page_cache(void)
{
    static struct fault_loop loop = {.serve = forward_fault, .start_thread = start_thread};
    const uint32_t limit = names.memories_max / 2; /* each takes a handle */
    return cache_table_count(&page_caches) < limit && (pool || !os_pages(limit * sizeof *pool, (void **)&pool)) &&
           !fault_loop_start(&loop, os_budget());
}

static err_t prepare_page_cache(struct memfs_node *node)
{
    err_t err = E_FULL;
    if (can_add_page_cache())
        err = spill_cover(node);
    if (err || node->page_cache)
        return err;
    spill_drop_from(node, node->bytes);
    if (node->memory)
        mapping_ops.close(node);
    memfs_free_pages(&memfs, node->content);
    return E_OK;
}

/* It takes over a hold on the node. */
static struct page_cache *list_page_cache(struct memfs_node *node, struct memfs_node *origin)
{
    struct page_cache *cache = first_free ? first_free : &pool[cache_table_count(&page_caches)];
    ASSERT(node->page_cache && !node->memory && !node->page_count);
    first_free = cache->next_free;
    *cache = (struct page_cache){.node = node, .origin = origin, .creator = (origin ? origin : node)->users.first};
    cache_table_add(&page_caches, &cache->entry, node->page_cache, node->content);
    names_alarm_by(os_deadline_ms(REVIEW_MS));
    return cache;
}

static void close_page_cache(struct page_cache *cache)
{
    struct memfs_node *node = cache->node;
    const handle_t page_cache = node->page_cache;
    if (cache->origin)
        spill_drop_from(node, 0);
    if (cache->origin && cache->origin->clone == node->content)
        cache->origin->clone = 0;
    if (blocks_change_cache(node, HANDLE_NONE))
        return;
    os_handle_close(page_cache);
    cache_table_remove(&page_caches, &cache->entry);
    cache->next_free = first_free;
    first_free = cache;
    memfs_release(&memfs, node->content);
}

static err_t open_page_cache(struct memfs_node *node)
{
    handle_t page_cache;
    uint64_t blocks_left;
    TRY(area_blocks_left(node, &blocks_left));
    if (!blocks_left && !node->blocks)
        return E_FULL;
    TRY(prepare_page_cache(node));
    if (os_cache_create(os_budget(), PAGE_BYTES, MEMORY_FILE, &page_cache))
        return E_FULL;
    if (page_cache_resize(page_cache, node->bytes) || blocks_change_cache(node, page_cache)) {
        os_handle_close(page_cache);
        return E_FULL;
    }
    node->clone = 0;
    memfs_hold(&memfs, node->content);
    list_page_cache(node, NULL);
    return E_OK;
}

/* Its copies of dirty blocks may take the area beyond its limit, once. */
static err_t open_clone(struct memfs_node *node, handle_t *page_cache_out)
{
    const struct area *area = area_account(node->area);
    uint32_t n;
    if (area->limit_pages && area->spilled_pages > area->limit_pages)
        return E_FULL;
    TRY(prepare_page_cache(node));
    TRY(disk_queue_admit_dirty());
    TRY(memfs_create_unnamed(&memfs, node->content, 0, node->user, 0, &n));
    struct memfs_node *clone = &memfs.nodes[n];
    if (os_cache_create(os_budget(), page_cache_bytes(node->bytes), 0, &clone->page_cache)) {
        memfs_release(&memfs, n);
        return E_FULL;
    }
    clone->bytes = node->bytes;
    struct page_cache *cache = list_page_cache(clone, node);
    err_t err = blocks_clone(node, clone);
    if (err) {
        close_page_cache(cache);
        return err;
    }
    node->clone = node->page_cache || !node->blocks ? 0 : n; /* otherwise nothing reports a change */
    *page_cache_out = clone->page_cache;
    return E_OK;
}

static void close_if_unused(void *page_cache, bool is_unused)
{
    if (is_unused)
        close_page_cache(page_cache);
}

/* Programs' timers bring the server here too, at any rate. */
void page_caches_review(void)
{
    static uint64_t due_at;
    if (!cache_table_count(&page_caches))
        return;
    if (os_deadline_ms(0) >= due_at) {
        due_at = os_deadline_ms(REVIEW_MS);
        cache_table_sweep(&page_caches, os_deadline_ms(0), 0, close_if_unused);
    }
    names_alarm_by(due_at);
}

/* ---- returning to memory ---- */

static err_t fetch_block(struct memfs_node *node, struct block *b)
{
    const uint32_t count = (uint32_t)smaller(b->bytes, excess(node->bytes, block_offset(b)));
    err_t err = E_OK;
    if (count)
        err = block_read(b, 0, names_bulk, count);
    for (uint32_t i = 0, n = b->next; err == E_AGAIN && n && i < FETCHED_BLOCKS; i++, n = blocks.at[n].next)
        block_prefetch(&blocks.at[n]);
    if (err)
        return err;
    if (mapping_ops.write(node, block_offset(b), names_bulk, count) != count)
        return E_FULL;
    block_drop(b);
    return E_OK;
}

static err_t fetch_all(const struct request *r, struct memfs_node *node)
{
    tasks_before_write(r, node->content, (uint64_t)node->spilled_pages * PAGE_BYTES);
    err_t err = E_FULL;
    if (node->spilled_pages <= memfs_pages_left(&memfs, node->content))
        err = mapping_give_memory(node);
    node->covered = node->clone = 0;
    while (!err && node->blocks)
        err = fetch_block(node, &blocks.at[node->blocks]);
    disk_queue_send();
    return err;
}

static bool needs_page_cache(const struct memfs_node *node, uint64_t bytes)
{
    const struct area *area = area_account(node->area);
    uint64_t left = memfs_pages_left(&memfs, node->content);
    if (area->reserved_pages)
        left = smaller(left, excess(area->reserved_pages, area->memory_pages));
    return excess(pages_for(bytes), node->quota.pages) > left / 2 && !(node->memory && mapping_is_in_use(node));
}

/* E_FULL from these two: the file gets no page cache. */
static err_t page_cache_for_shared(struct memfs_node *node, uint64_t end, handle_t *page_cache_out)
{
    const uint64_t reach = end > node->bytes ? end : node->bytes;
    err_t err = E_OK;
    if (!node->page_cache) {
        if (needs_page_cache(node, reach))
            err = open_page_cache(node);
        else
            err = E_FULL;
    }
    *page_cache_out = node->page_cache;
    return err;
}

static err_t page_cache_for_private(struct memfs_node *node, uint64_t length, handle_t *page_cache_out)
{
    if (node->clone && memfs.nodes[node->clone].bytes == node->bytes) {
        *page_cache_out = memfs.nodes[node->clone].page_cache;
        return E_OK;
    }
    const bool is_large =
        is_spilled(node) && needs_page_cache(node, node->page_cache ? smaller(length, node->bytes) : node->bytes);
    err_t err = E_FULL;
    if (is_large)
        err = open_clone(node, page_cache_out);
    const bool prefers_copy = node->page_cache || (is_large && pages_for(length) < node->spilled_pages / 2);
    return err == E_FULL && prefers_copy ? E_BUSY : err;
}

static void note_mapper(const struct request *r, handle_t page_cache)
{
    struct handle_info info;
    struct page_cache *cache = os_handle_info(page_cache, &info) ? NULL : cache_table_find(&page_caches, info.serial);
    if (cache)
        cache->mapper = users_of_request(r);
}

err_t spill_before_mapping(const struct request *r, struct memfs_node *node, const struct file_memory_in *in,
                           handle_t *page_cache_out)
{
    const uint64_t length = smaller(in->length, MEMFS_FILE_MAX), end = smaller(in->first, MEMFS_FILE_MAX) + length;
    area_note_writer(r, node);
    if (!node->page_cache && mapped_make_way(node) == E_AGAIN)
        return E_AGAIN;
    err_t err;
    if (in->flags & FILE_MAP_SHARED)
        err = page_cache_for_shared(node, end, page_cache_out);
    else
        err = page_cache_for_private(node, length, page_cache_out);
    if (!err)
        note_mapper(r, *page_cache_out);
    if (err != E_FULL)
        return err;
    if (node->blocks)
        return fetch_all(r, node);
    return E_OK;
}
