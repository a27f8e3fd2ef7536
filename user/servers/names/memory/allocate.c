/* file.allocate. Each function takes one step, and sets *next to the offset at which the caller continues. */
#include "events/events.h"
#include "files/files.h"
#include "private.h"
#include "spill/spill.h"
#include "tasks/tasks.h"

#include <base/compare.h>
#include <base/try.h>
#include <os/syscall.h>
#include <vfs/allocate.h>

static const uint8_t zeros[PAGE_BYTES];

static err_t check_space(const struct request *r, uint32_t n, const struct vfs_allocation *a)
{
    const struct file_attributes file = attributes_of_node(n);
    const uint64_t need = vfs_allocation_need(a, &file);
    tasks_before_write(r, n, need);
    struct names_space_out space = {.free_bytes = (uint64_t)memfs_pages_left(&memfs, n) * PAGE_BYTES};
    err_t err = E_OK;
    if (memfs.nodes[n].area)
        err = spill_space(&memfs.nodes[n], &space);
    return !err && need / PAGE_BYTES > space.free_bytes / PAGE_BYTES ? E_FULL : err;
}

static err_t fill_pool(struct memfs_node *node, uint64_t first, uint64_t end)
{
    const uint32_t pages_before = node->page_count;
    for (uint64_t at = first; at < end; at += PAGE_BYTES) {
        uint8_t byte = 0;
        memfs_read(&memfs, node->content, at, &byte, 1);
        if (!memfs_write_pages(&memfs, node->content, at, &byte, 1))
            return E_FULL;
    }
    mapping_note_growth(node, pages_before);
    return E_OK;
}

static err_t fill(const struct request *r, struct memfs_node *node, uint64_t offset, uint64_t end, uint64_t *next)
{
    const uint64_t first = offset - offset % PAGE_BYTES, old_bytes = node->bytes;
    *next = smaller(end, first + VFS_ALLOCATE_STEP);
    err_t err = E_NOT_FOUND;
    if (node->area)
        err = spill_fill(r, node, offset, next);
    if (err != E_NOT_FOUND)
        return err;
    end = *next;
    if (end > old_bytes)
        err = memfs_truncate(&memfs, node->content, end, node->modified_ns);
    else
        err = E_OK;
    if (!err) {
        if (node->memory)
            err = mapping_fill(node, first, (uint32_t)(end - first));
        else
            err = fill_pool(node, first, end);
    }
    if (err && node->bytes > old_bytes)
        memfs_truncate(&memfs, node->content, old_bytes, node->modified_ns);
    return err;
}

/* A Memory cannot free pages in its middle. So a file that stays in one only gets zeros. */
static err_t punch(struct memfs_node *node, uint64_t offset, uint64_t end, uint64_t *next)
{
    if (node->memory && end - offset >= PAGE_BYTES)
        mapping_try_pool(node);
    for (uint32_t i = 0, written; i < VFS_ALLOCATE_STEP / PAGE_BYTES && offset < end; i++) {
        const uint64_t page = mapping_next_page(node, offset - offset % PAGE_BYTES);
        if (page >= end)
            return E_OK;
        const uint64_t from = page > offset ? page : offset;
        *next = offset = smaller(page + PAGE_BYTES, end);
        if (!node->memory && from == page && offset >= smaller(page + PAGE_BYTES, node->bytes))
            memfs_free_page(&memfs, node->content, page);
        else if (memfs_write(&memfs, node->content, from, zeros, (uint32_t)(offset - from), node->modified_ns,
                             &written))
            return E_FULL;
    }
    return E_OK;
}

static err_t punch_spilled(struct memfs_node *node, uint64_t offset, uint64_t end, uint64_t *next)
{
    *next = smaller(end, offset - offset % VFS_ALLOCATE_STEP + VFS_ALLOCATE_STEP);
    TRY(spill_punch(node, offset, *next));
    return punch(node, offset, *next, &end);
}

err_t allocate_serve(struct request *r, const struct file_allocate_in *in, struct file_allocate_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    const struct vfs_allocation a = {in->action, in->offset, in->offset + in->bytes};
    if (!file || file->kind != OPEN_MEMORY || !(file->flags & OPEN_WRITE))
        return E_ACCESS;
    struct memfs_node *node = &memfs.nodes[file->index];
    const uint64_t end = vfs_allocation_end(&a, node->bytes);
    uint64_t next = a.end;
    err_t err = vfs_check_allocation(&a, MEMFS_FILE_MAX);
    out->done = in->bytes;
    if (err)
        return err;
    if (a.action == ALLOCATE_CHECK)
        return park_if_waiting(r, check_space(r, file->index, &a));
    const bool is_sealed = a.action == ALLOCATE_PUNCH ? seals_forbid_stores(node) : seals_forbid_growth(node, a.end);
    if (is_sealed)
        return E_NOT_PERMITTED;
    attributes_before_write(file->index, file->user);
    node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    if (a.offset < end && a.action == ALLOCATE_PUNCH)
        err = (node->blocks ? punch_spilled : punch)(node, a.offset, end, &next);
    else if (a.offset < end)
        err = fill(r, node, a.offset, end, &next);
    if (err == E_AGAIN)
        return park(r);
    events_of_file(file, IN_MODIFY);
    out->done = next - a.offset;
    return err;
}
