/* file.memory. At its first mapping a file's contents move from the page pool into a Memory of their own, which read
 * and write use from then on. A file that grows large is *promoted* to one too, for direct_read.c. That Memory is in
 * one of two states:
 *   - shared: given out for MAP_SHARED. Every change to the file shows in it.
 *   - not shared: given out for private mappings and program text, which must not change. If anybody still uses it,
 *     the file continues in a copy before it changes or is shared. A clone is such a user, and has no pages in its
 *     quota until it has a copy of its own.
 *
 * A large file stays in the pool if large files have half of the entries for mapped files, or if 1/32 of /tmp is free
 * space between small files. When only that space is left, a growing file returns to the pool. If it is mapped or
 * larger than that space, it finds the file system full. */
#include "files/files.h"
#include "paths/paths.h"
#include "private.h"
#include "spill/spill.h"
#include "tasks/tasks.h"

#include <abi/mounts.h>
#include <abi/paging.h>
#include <base/assert.h>
#include <os/memory.h>
#include <os/shares.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pager/cache_table.h>
#include <string.h>

#define CLONE_RIGHTS (MAPPER_RIGHTS | RIGHT_WRITE | RIGHT_MANAGE)
#define LARGE_PAGES  64u

static const uint8_t zeros[PAGE_BYTES];
static uint32_t memory_count;   /* when an owner's share is used up, unused ones move back to the pool */
static uint32_t promoted_count; /* at most half of those */

bool mapping_is_in_use(const struct memfs_node *node)
{
    return node->given && os_control(node->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
}

static uint64_t pages_of(uint64_t bytes)
{
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

static err_t resize(handle_t memory, uint64_t bytes)
{
    return os_control(memory, OP_MEMORY_RESIZE, MOUNT_MEMORY_OFFSET + bytes, 0, 0, 0).err ? E_FULL : E_OK;
}

static uint32_t put(handle_t memory, uint64_t offset, const void *from, uint32_t count)
{
    uint64_t done = 0;
    if (count)
        os_memory_rw(memory, MOUNT_MEMORY_OFFSET + offset, (void *)from, count, IPC_LEND_OUT, &done);
    return (uint32_t)done;
}

static void read_memory(const struct memfs_node *node, uint64_t offset, void *to, uint32_t count)
{
    uint64_t done;
    os_memory_rw(node->memory, MOUNT_MEMORY_OFFSET + offset, to, count, IPC_LEND_IN,
                 &done); /* holes need no memory, so this cannot fail */
}

static void set_memory_pages(struct memfs_node *node, uint32_t pages)
{
    memfs.memory_pages = memfs.memory_pages - node->memory_pages + pages;
    node->memory_pages = pages;
}

void mapping_charge(struct memfs_node *node)
{
    set_memory_pages(node, (uint32_t)(mapping_resident_bytes(node) / PAGE_BYTES));
    quota_charge(&memfs, node->content, node->memory_pages);
}

void mapping_recall_grants(struct memfs_node *node)
{
    if (node->granted)
        os_control(node->memory, OP_MEMORY_RECALL, 0, 0, 0, 0);
    node->granted = false;
}

static void adopt_memory(struct memfs_node *node, handle_t memory)
{
    ASSERT(!node->memory && memory_count < names.memories_max);
    node->memory = memory;
    memfs_holding(&memfs, node->user)->memories++;
    memory_count++;
}

static void close_memory(struct memfs_node *node)
{
    ASSERT(node->memory && memory_count > 0);
    mapping_recall_grants(node);
    os_handle_close(node->memory);
    node->memory = HANDLE_NONE;
    promoted_count -= node->promoted;
    node->shared = node->promoted = node->given = false;
    set_memory_pages(node, 0);
    quota_charge(&memfs, node->content, node->page_count);
    memfs_holding(&memfs, node->user)->memories--;
    memory_count--;
}

/* The offset of the first page from `offset` on that is no hole. At or beyond the file's end if there is none. */
uint64_t mapping_next_page(const struct memfs_node *node, uint64_t offset)
{
    struct memory_info info;
    if (!node->memory)
        return memfs_next_page(&memfs, node->content, offset);
    return os_control(node->memory, OP_MEMORY_INFO, (uint64_t)&info, MOUNT_MEMORY_OFFSET + offset, 0, 0).value -
           MOUNT_MEMORY_OFFSET;
}

/* Reads the page at `offset`. Returns its length, or 0 if it holds only zeros. */
static uint32_t read_page(const struct memfs_node *node, uint64_t offset, uint8_t page[PAGE_BYTES])
{
    uint32_t count = memfs_read(&memfs, node->content, offset, page, PAGE_BYTES);
    return memcmp(page, zeros, count) ? count : 0;
}

/* Copies the first `bytes` without the pages of zeros. */
static err_t copy_sparsely(const struct memfs_node *node, handle_t memory, uint64_t bytes)
{
    uint8_t page[PAGE_BYTES];
    for (uint64_t at = 0; at < bytes; at += PAGE_BYTES) {
        at = mapping_next_page(node, at);
        if (at >= bytes)
            break;
        const uint32_t count = read_page(node, at, page);
        if (put(memory, at, page, count) != count)
            return E_FULL;
    }
    return E_OK;
}

/* Copies every page that the file has in the pool. A program may have written zeros to reserve space. */
static err_t copy_runs(const struct memfs_node *node, handle_t memory)
{
    for (uint64_t at = 0; at < node->bytes;) {
        at = mapping_next_page(node, at);
        if (at >= node->bytes)
            break;
        uint32_t count = LARGE_PAGES * PAGE_BYTES;
        const void *from = memfs_peek(&memfs, node->content, at, &count);
        if (put(memory, at, from, count) != count)
            return E_FULL;
        at += pages_of(count) * PAGE_BYTES;
    }
    return E_OK;
}

/* Gives the file a new Memory with its first `bytes`. Nothing changes on failure. */
static err_t move_to_new_memory(struct memfs_node *node, uint64_t bytes)
{
    handle_t memory;
    const uint64_t allowed_bytes = ((uint64_t)node->quota.pages + quota_left(&memfs, node->content)) * PAGE_BYTES;
    if (node->memory && bytes > allowed_bytes && mapping_resident_bytes(node) > allowed_bytes)
        return E_FULL;
    const handle_t budget = memory_budget_of(node->user);
    if (!budget || os_create(budget, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &memory))
        return E_FULL;
    err_t err = resize(memory, bytes);
    if (!err) {
        if (node->memory)
            err = copy_sparsely(node, memory, bytes);
        else
            err = copy_runs(node, memory);
    }
    if (err) {
        os_handle_close(memory);
        return err;
    }
    if (node->memory)
        close_memory(node);
    memfs_free_pages(&memfs, node->content);
    adopt_memory(node, memory);
    mapping_charge(node);
    return E_OK;
}

static void move_to_pool(struct memfs_node *node)
{
    uint8_t page[PAGE_BYTES];
    const uint32_t memory_pages = node->memory_pages;
    set_memory_pages(node, 0); /* or the file would count twice */
    for (uint64_t at = 0;; at += PAGE_BYTES) {
        at = mapping_next_page(node, at);
        if (at >= node->bytes)
            break;
        const uint32_t count = /* written zeros stay, as in copy_runs */
            node->promoted ? memfs_read(&memfs, node->content, at, page, PAGE_BYTES) : read_page(node, at, page);
        if (memfs_write_pages(&memfs, node->content, at, page, count) != count) {
            memfs_free_pages(&memfs, node->content);
            set_memory_pages(node, memory_pages);
            return;
        }
    }
    mapping_note_stores(node);
    close_memory(node);
}

static bool may_add_memory(uint32_t owner)
{
    const struct share_use use = {names.memories_max, memory_count, memfs_holding(&memfs, owner)->memories};
    return share_grants(holder_user(owner), use, 1);
}

static bool evict(uint32_t owner, bool promoted)
{
    static uint32_t next;
    for (uint32_t i = 0; !may_add_memory(owner) && i < memfs.next_new; i++) {
        struct memfs_node *node = &memfs.nodes[next++ % memfs.next_new];
        if (node->memory && node->promoted == promoted && !mapping_is_in_use(node))
            move_to_pool(node);
    }
    return may_add_memory(owner);
}

static bool make_room(uint32_t owner)
{
    if (evict(owner, false) || evict(owner, true))
        return true;
    os_share_refused(holder_user(owner), "mapped files of /tmp");
    return false;
}

void mapping_note_growth(struct memfs_node *node, uint32_t pages_before)
{
    if (node->page_count < LARGE_PAGES || pages_before >= LARGE_PAGES || promoted_count >= names.memories_max / 2 ||
        memory_gap_pages() > memfs.reserve / 2 || !evict(node->user, false))
        return;
    node->promoted = true;
    if (move_to_new_memory(node, node->bytes) != E_OK)
        node->promoted = false;
    promoted_count += node->promoted;
}

/* After a short write: moves the file back to the pool if it can grow only there. */
static bool demote(struct memfs_node *node)
{
    const uint32_t margin = memfs.reserve / 2; /* for its tables */
    if (!node->memory || !memfs_pages_left(&memfs, node->content) || mapping_is_in_use(node) ||
        memory_gap_pages() < mapping_resident_bytes(node) / PAGE_BYTES + margin)
        return false;
    move_to_pool(node);
    return !node->memory;
}

err_t file_write_in_memory(const struct request *r, struct memfs_node *node, uint64_t offset, const void *from,
                           uint32_t count, uint32_t *written_out)
{
    const uint32_t pages_before = node->page_count;
    tasks_before_write(r, node->content, count);
    err_t err = memfs_write(&memfs, node->content, offset, from, count, os_clock(CLOCK_ID_REALTIME_NS), written_out);
    mapping_note_growth(node, pages_before);
    if (err != E_TOO_BIG && *written_out < count && demote(node))
        err = memfs_write(&memfs, node->content, offset, from, count, os_clock(CLOCK_ID_REALTIME_NS), written_out);
    if (err == E_FULL && memfs_share_is_spent(&memfs, node->content))
        os_share_refused(holder_user(node->user), "/tmp");
    return err;
}

void mapping_try_pool(struct memfs_node *node)
{
    if (!mapping_is_in_use(node) && pages_left(&page_pool) > (uint64_t)memfs_withheld(&memfs) + node->memory_pages)
        move_to_pool(node);
}

/* Before a change that keeps the first `bytes`. */
static err_t leave_private_users(struct memfs_node *node, uint64_t bytes)
{
    if (!node->shared && mapping_is_in_use(node))
        return move_to_new_memory(node, bytes);
    return E_OK;
}

/* How much of a write there are pages for. */
static uint32_t allowed_count(const struct memfs_node *node, uint64_t offset, uint32_t count)
{
    uint32_t left = memfs_pages_left(&memfs, node->content);
    if (left > pages_of(count))
        return count;
    for (uint64_t at = offset - offset % PAGE_BYTES; at < offset + count; at += PAGE_BYTES)
        if ((at >= node->bytes || mapping_next_page(node, at) != at) && left-- == 0)
            return at > offset ? (uint32_t)(at - offset) : 0;
    return count;
}

/* Written zeros could replace what a mapping stores meanwhile, so it only touches the pages. */
err_t mapping_fill(struct memfs_node *node, uint64_t offset, uint32_t count)
{
    const uint64_t bytes = pages_of(count) * PAGE_BYTES;
    uint64_t address;
    if (leave_private_users(node, node->bytes) || allowed_count(node, offset, count) < count ||
        os_vm_map(os_process(), node->memory, MOUNT_MEMORY_OFFSET + offset, bytes, 0, VM_READ, &address))
        return E_FULL;
    const err_t err = os_pages_commit((void *)address, bytes);
    os_vm_unmap(os_process(), address, bytes);
    mapping_charge(node);
    return err ? E_FULL : E_OK;
}

static uint32_t write_memory(struct memfs_node *node, uint64_t offset, const void *from, uint32_t count)
{
    ASSERT(node->memory && !node->page_count);
    if (!count || leave_private_users(node, node->bytes))
        return 0;
    count = allowed_count(node, offset, count);
    if (!count)
        return 0;
    const uint64_t pages = pages_of(node->bytes);
    const bool grows = pages_of(offset + count) > pages;
    if (grows && resize(node->memory, offset + count))
        return 0;
    if (offset < node->bytes)
        mapping_recall_grants(node);
    uint32_t done = put(node->memory, offset, from, count);
    if (grows && done < count)
        resize(node->memory, done && offset + done > node->bytes ? offset + done : node->bytes);
    if (grows || node->memory_pages != pages) /* it may have filled a hole */
        mapping_charge(node);
    return done;
}

static err_t truncate_memory(struct memfs_node *node, uint64_t bytes)
{
    uint64_t kept = bytes < node->bytes ? bytes : node->bytes;
    if (!bytes && (!node->shared || !mapping_is_in_use(node))) {
        close_memory(node);
        return E_OK;
    }
    mapping_recall_grants(node);
    if (leave_private_users(node, kept) || resize(node->memory, bytes))
        return E_FULL;
    put(node->memory, kept, zeros, (uint32_t)(-kept % PAGE_BYTES)); /* fails only for a hole */
    mapping_charge(node);
    return E_OK;
}

const struct memfs_memory_ops mapping_ops = {.read = read_memory,
                                             .write = write_memory,
                                             .truncate = truncate_memory,
                                             .close = close_memory,
                                             .truncate_spilled = spill_truncate};

void mapping_note_stores(struct memfs_node *node)
{
    uint64_t run = 0;
    while (node->shared) {
        run = os_control(node->memory, OP_MEMORY_TAKE_DIRTY, DIRTY_OFFSET(run) + DIRTY_BYTES(run), UINT64_MAX, 0, 0)
                  .value;
        if (!run)
            break;
        node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
    }
}

uint64_t mapping_resident_bytes(const struct memfs_node *node)
{
    struct memory_info info = {0};
    os_control(node->memory, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    return info.resident_bytes;
}

err_t mapping_extend(struct memfs_node *node, uint64_t bytes)
{
    if (node->memory && pages_of(bytes) > pages_of(node->bytes) && resize(node->memory, bytes))
        return E_FULL;
    node->bytes = bytes;
    return E_OK;
}

err_t mapping_give_memory(struct memfs_node *node)
{
    if (node->memory)
        return E_OK;
    if (!make_room(node->user))
        return E_FULL;
    return move_to_new_memory(node, node->bytes);
}

static err_t memory_of_node(struct memfs_node *node, bool shared)
{
    err_t err = E_OK;
    if (is_spilled(node))
        return E_BUSY;
    if (!node->memory)
        err = mapping_give_memory(node);
    else if (shared)
        err = leave_private_users(node, node->bytes);
    else if (node->shared && mapping_is_in_use(node))
        err = E_BUSY;
    if (!err && !shared)
        mapping_note_stores(node);
    if (err)
        return err;
    node->shared = shared;
    node->given = true;
    return E_OK;
}

bool mapping_clone(struct memfs_node *from, struct memfs_node *to)
{
    handle_t memory;
    if (memory_of_node(from, false) || os_handle_dup(from->memory, CLONE_RIGHTS, &memory))
        return false;
    if (!make_room(to->user)) { /* only now, or it could take the Memory from `from` */
        os_handle_close(memory);
        return false;
    }
    to->bytes = from->bytes;
    to->given = true;
    adopt_memory(to, memory);
    return true;
}

err_t mapping_serve(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    if (r->remote)
        return E_NODE_BOUND;
    if (file->kind != OPEN_PART && (file->kind != OPEN_MEMORY || memfs.nodes[file->index].kind != FILE_REGULAR))
        return E_NOT_SUPPORTED;
    if (!(file->flags & OPEN_READ))
        return E_ACCESS;
    out->memory_give = true;
    if (file->kind == OPEN_PART) {
        out->offset = name_space.bundle->parts[file->index].offset;
        out->bytes = name_space.bundle->parts[file->index].bytes;
        return os_handle_dup(os_startup_handle(STARTUP_BUNDLE), MAPPER_RIGHTS, &out->memory);
    }
    struct memfs_node *node = &memfs.nodes[file->index];
    bool shared = in->flags & FILE_MAP_SHARED;
    bool stores = shared && (file->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE && !seals_forbid_stores(node);
    handle_t page_cache = HANDLE_NONE;
    err_t err = E_OK;
    if (node->area)
        err = spill_before_mapping(r, node, in, &page_cache);
    if (!err && !page_cache)
        err = memory_of_node(node, shared);
    if (node->area && node->memory && err != E_AGAIN)
        mapped_note(node);
    out->offset = MOUNT_MEMORY_OFFSET;
    out->bytes = node->bytes;
    const uint32_t rights = MAPPER_RIGHTS | (stores ? RIGHT_WRITE : 0);
    if (err)
        return park_if_waiting(r, err);
    return os_handle_dup(page_cache ? page_cache : node->memory, rights, &out->memory);
}
