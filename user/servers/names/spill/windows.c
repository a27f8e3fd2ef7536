/* Mappings of files that may spill. A file that fits returns to memory. For shared mappings, a larger one moves wholly
 * to blocks, and gets a cache of its own, its *window*.
 *
 * A window holds its file, because a mapping needs the blocks after the last name and descriptor have gone. Nothing
 * reports the end of a mapping, so a timer looks for windows without users. */
#include "blocks.h"

#include <abi/mounts.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>

#define WINDOWS_MAX       1024u
#define PAGERS            8u
#define PAGER_STACK_BYTES 16384u
#define FETCHED_BLOCKS    8u

static struct window {
    uint64_t serial;
    struct memfs_node *node;
} windows[WINDOWS_MAX];
static uint32_t window_count, pagers;

/* ---- faults ---- */

static void pager_thread(void *unused)
{
    struct page_fault f = {0};
    for (bool has_failed = false; os_next_fault(os_budget(), &f, has_failed) == E_OK;)
        has_failed = scratch_fault(names.endpoint, DEADLINE_NEVER, f.memory, f.offset, f.stores) != E_OK;
    os_panic("names: cannot wait for page faults");
}

static err_t supply(struct memfs_node *node, uint64_t offset, bool stores)
{
    struct block *b = block_find(node, offset);
    uint8_t byte;
    if (!stores) {
        const err_t err = b ? block_read(b, offset, &byte, 1) : block_show_hole(node, offset);
        if (!err)
            spill_read_ahead(node, offset);
        return err;
    }
    node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    if (b)
        return block_make_dirty(b);
    return area_pages_left(node) ? block_create(node, offset) : E_FULL;
}

err_t windows_fault(struct request *r, const struct scratch_fault_in *in, struct scratch_fault_out *out)
{
    const uint64_t offset = in->offset - MOUNT_MEMORY_OFFSET;
    for (const struct window *w = windows; w < windows + window_count; w++)
        if (w->serial == in->memory && offset < w->node->bytes)
            return park_if_waiting(r, supply(w->node, offset, in->stores));
    return E_IO;
}

/* ---- opening and closing ---- */

err_t window_grow(handle_t window, uint64_t file_bytes)
{
    struct memory_info info = {0};
    os_control(window, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    return info.bytes < MOUNT_MEMORY_OFFSET + file_bytes ? window_resize(window, file_bytes) : E_OK;
}

err_t window_resize(handle_t window, uint64_t file_bytes)
{
    const uint64_t bytes = MOUNT_MEMORY_OFFSET + block_start(file_bytes + BLOCK_BYTES - 1);
    return os_control(window, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err ? E_FULL : E_OK;
}

static err_t cover_with_blocks(struct memfs_node *node)
{
    for (uint64_t at;
         (at = node->covered * BLOCK_BYTES) < node->bytes && (at = mapping_next_page(node, at)) < node->bytes;) {
        const err_t err = block_find(node, at) ? E_OK : block_create(node, at);
        if (err)
            return err;
        node->covered = (uint32_t)(at / BLOCK_BYTES) + 1;
    }
    node->covered = 0;
    return E_OK;
}

err_t spill_cover(struct memfs_node *node)
{
    const err_t err = cover_with_blocks(node);
    return err ? err : cover_with_blocks(node); /* the first pass may have waited while others wrote */
}

static err_t open_window(struct memfs_node *node)
{
    struct os_thread *thread;
    struct handle_info info;
    handle_t window;
    while (pagers < PAGERS && !os_thread_create(pager_thread, NULL, PAGER_STACK_BYTES, PRIORITY_NORMAL, &thread))
        pagers++;
    err_t err = pagers && window_count < WINDOWS_MAX ? spill_cover(node) : E_FULL;
    if (err)
        return err;
    spill_drop_from(node, node->bytes);
    if (os_cache_create(os_budget(), PAGE_BYTES, MEMORY_FILE, &window))
        return E_FULL;
    if (os_handle_info(window, &info) || window_resize(window, node->bytes) || blocks_change_cache(node, window)) {
        os_handle_close(window);
        return E_FULL;
    }
    if (node->memory)
        mapping_ops.close(node);
    memfs_free_pages(&names.fs, node->content);
    memfs_hold(&names.fs, node->content);
    windows[window_count++] = (struct window){info.serial, node};
    counters_alarm_by(os_deadline_ms(REVIEW_MS));
    return E_OK;
}

void windows_review(void)
{
    for (uint32_t i = window_count; i-- > 0;) {
        struct memfs_node *node = windows[i].node;
        const handle_t window = node->window;
        if (os_control(window, OP_MEMORY_USERS, 0, 0, 0, 0).value || blocks_change_cache(node, HANDLE_NONE))
            continue;
        os_handle_close(window);
        windows[i] = windows[--window_count];
        memfs_release(&names.fs, node->content);
    }
    if (window_count)
        counters_alarm_by(os_deadline_ms(REVIEW_MS));
}

/* ---- returning to memory ---- */

static err_t fetch_block(struct memfs_node *node, struct block *b)
{
    const uint32_t count = (uint32_t)least(b->bytes, excess(node->bytes, block_offset(b)));
    const err_t err = count ? block_read(b, 0, names_bulk, count) : E_OK;
    for (uint32_t i = 0, n = b->next; err == E_AGAIN && n && i < FETCHED_BLOCKS; i++, n = blocks.at[n].next)
        block_prefetch(&blocks.at[n]);
    if (err || mapping_ops.write(node, block_offset(b), names_bulk, count) != count)
        return err ? err : E_FULL;
    block_drop(b);
    return E_OK;
}

static err_t fetch_all(const struct request *r, struct memfs_node *node)
{
    tasks_before_write(r, node->content, (uint64_t)node->spilled_pages * PAGE_BYTES);
    err_t err = node->spilled_pages > memfs_pages_left(&names.fs, node->content) ? E_FULL : mapping_give_memory(node);
    node->covered = 0;
    while (!err && node->blocks)
        err = fetch_block(node, &blocks.at[node->blocks]);
    orders_send();
    return err;
}

static bool needs_window(const struct memfs_node *node)
{
    const struct area *area = area_account(node->area);
    uint64_t left = memfs_pages_left(&names.fs, node->content);
    if (area->reserved_pages)
        left = least(left, excess(area->reserved_pages, area->memory_pages));
    return excess(pages_for(node->bytes), node->quota.pages) > left / 2 && !node->widened &&
           !(node->memory && mapping_is_in_use(node));
}

err_t spill_before_mapping(const struct request *r, struct memfs_node *node, bool shared, uint64_t bytes)
{
    uint64_t blocks_left = 0;
    area_note_writer(r, node);
    if (node->window)
        return shared ? E_OK : E_BUSY;
    if (mapped_make_way(node) == E_AGAIN)
        return E_AGAIN;
    if (!shared && pages_for(bytes) < node->spilled_pages / 2 && needs_window(node))
        return E_BUSY;
    if (shared && needs_window(node)) {
        err_t err = area_blocks_left(node, &blocks_left);
        if (err || ((blocks_left || node->blocks) && (err = open_window(node)) != E_FULL))
            return err;
    }
    return node->blocks ? fetch_all(r, node) : E_OK;
}
