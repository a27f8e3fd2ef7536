/* Reads and changes a file that is partly in memory and partly in blocks. */
#include "blocks.h"
#include "memory/memory.h"

#include <base/compare.h>
#include <base/try.h>

#define READ_AHEAD_BLOCKS 3u

static uint64_t piece_end(uint64_t offset, uint64_t end)
{
    return smaller(block_start(offset) + BLOCK_BYTES, end);
}

void spill_read_ahead(const struct memfs_node *node, uint64_t offset)
{
    for (uint64_t i = 1; offset % BLOCK_BYTES == 0 && i <= READ_AHEAD_BLOCKS; i++)
        block_prefetch(block_find(node, offset + i * BLOCK_BYTES));
}

err_t spill_read(struct memfs_node *node, uint64_t offset, void *to, uint32_t count, uint32_t *done_out)
{
    const uint64_t end = offset + smaller(count, excess(node->bytes, offset));
    err_t err = E_OK;
    for (uint64_t at = offset; !err && at < end; at = piece_end(at, end)) {
        struct block *b = block_find(node, at);
        uint8_t *piece = (uint8_t *)to + (at - offset);
        if (b)
            err = block_read(b, at, piece, piece_end(at, end) - at);
        else
            memfs_read(&memfs, node->content, at, piece, (uint32_t)(piece_end(at, end) - at));
    }
    if (!err && end > offset && block_start(end - 1) >= offset)
        spill_read_ahead(node, block_start(end - 1));
    *done_out = err ? 0 : (uint32_t)(end - offset);
    return err;
}

/* ---- writing ---- */

static bool is_hole(const struct memfs_node *node, uint64_t page)
{
    const struct block *b = block_find(node, page);
    return b ? page % BLOCK_BYTES >= b->bytes : page >= node->bytes || mapping_next_page(node, page) != page;
}

/* Where a write must end if it may fill so many holes. */
static uint64_t end_after_holes(const struct memfs_node *node, uint64_t offset, uint64_t end, uint64_t holes)
{
    if (holes > pages_for(end - offset))
        return end;
    for (uint64_t page = offset - offset % PAGE_BYTES; page < end; page += PAGE_BYTES)
        if (is_hole(node, page) && holes-- == 0)
            return page > offset ? page : offset;
    return end;
}

/* Afterwards each piece of the range has a dirty block, or belongs in memory. */
static err_t prepare(struct memfs_node *node, uint64_t offset, uint64_t end, bool wants_disk)
{
    node->clone = 0;
    if (!is_spilled(node) && node->memory && mapping_is_in_use(node))
        return E_OK;
    err_t err = E_OK;
    if (end > node->bytes && node->page_cache)
        err = page_cache_grow(node->page_cache, end);
    for (uint64_t at = offset; !err && at < end; at = piece_end(at, end)) {
        struct block *b = block_find(node, at);
        if (b)
            err = block_make_dirty(b);
        else if (node->page_cache)
            err = block_create(node, at);
        else if (wants_disk && end_after_holes(node, at, piece_end(at, end), 0) < piece_end(at, end))
            err = block_create(node, at) == E_AGAIN ? E_AGAIN : E_OK;
    }
    return err;
}

static err_t extend(struct memfs_node *node, struct block *b, uint64_t end)
{
    if (end > node->bytes && mapping_extend(node, end) != E_OK)
        return E_FULL;
    block_extend(b, end);
    node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    return E_OK;
}

/* Returns how much. */
static uint32_t write_prepared(const struct request *r, struct memfs_node *node, uint64_t offset, uint64_t end,
                               const uint8_t *from)
{
    uint64_t at = offset;
    for (uint32_t count = 0, written = 0; at < end && written == count; at += written, from += written) {
        struct block *b = block_find(node, at);
        count = (uint32_t)((node->blocks ? piece_end(at, end) : end) - at);
        if (!b) {
            (void)file_write_in_memory(r, node, at, from, count, &written);
        } else {
            written = extend(node, b, at + count) ? 0 : count;
            if (written)
                block_write(b, at, from, count);
        }
    }
    return (uint32_t)(at - offset);
}

static bool prefers_disk(const struct memfs_node *node)
{
    return area_wants_disk(node) || memfs_pages_left(&memfs, node->content) < 2 * BLOCK_PAGES;
}

err_t spill_write(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from, uint32_t count,
                  uint32_t *written_out)
{
    if (!count || offset >= MEMFS_FILE_MAX || count > MEMFS_FILE_MAX - offset)
        return file_write_in_memory(r, node, offset, from, count, written_out);
    if (offset != node->bytes || block_start(offset + count - 1) >= offset)
        area_note_writer(r, node);
    const uint64_t end = end_after_holes(node, offset, offset + count, area_pages_left(node));
    const bool wants_disk = prefers_disk(node);
    err_t err = E_OK;
    if (wants_disk || is_spilled(node))
        err = prepare(node, offset, end, wants_disk);
    *written_out = err ? 0 : write_prepared(r, node, offset, end, from);
    if (!err && !*written_out && !wants_disk) {
        err = prepare(node, offset, end, true);
        if (!err) /* the node is full */
            *written_out = write_prepared(r, node, offset, end, from);
    }
    return err || *written_out ? err : E_FULL;
}

err_t spill_fill(const struct request *r, struct memfs_node *node, uint64_t offset, uint64_t *end)
{
    area_note_writer(r, node);
    *end = piece_end(offset, *end);
    if (end_after_holes(node, offset, *end, area_pages_left(node)) < *end)
        return E_FULL;
    const err_t err = prepare(node, offset, *end, prefers_disk(node));
    struct block *b = block_find(node, offset);
    if (err)
        return err;
    if (!b)
        return E_NOT_FOUND;
    return extend(node, b, *end);
}

/* ---- freeing ---- */

err_t spill_punch(struct memfs_node *node, uint64_t offset, uint64_t end)
{
    node->clone = 0;
    for (uint64_t at = offset; at < end; at = piece_end(at, end)) {
        struct block *b = block_find(node, at);
        if (b && piece_end(at, end) - at < BLOCK_BYTES)
            TRY(block_make_dirty(b));
    }
    for (uint64_t at = offset; at < end; at = piece_end(at, end)) {
        struct block *b = block_find(node, at);
        if (b && piece_end(at, end) - at < BLOCK_BYTES)
            block_write(b, at, NULL, piece_end(at, end) - at);
        else if (b)
            block_drop(b);
    }
    disk_queue_send();
    return E_OK;
}

void spill_drop_from(struct memfs_node *node, uint64_t offset)
{
    for (uint32_t n = node->blocks, next; n; n = next) {
        next = blocks.at[n].next;
        if (block_offset(&blocks.at[n]) >= offset)
            block_drop(&blocks.at[n]);
    }
    disk_queue_send();
}

err_t spill_truncate(struct memfs_node *node, uint64_t bytes)
{
    const uint64_t kept = smaller(bytes, node->bytes);
    node->clone = 0;
    if (bytes <= node->bytes)
        spill_drop_from(node, bytes);
    struct block *last = block_find(node, kept);
    if (last)
        block_cut(last, kept);
    if (!node->page_cache)
        return E_OK;
    return (bytes <= node->bytes ? page_cache_resize : page_cache_grow)(node->page_cache, bytes);
}
