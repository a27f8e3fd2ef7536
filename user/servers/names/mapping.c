/* file.memory. At its first mapping a file's contents move from the page pool into a Memory of their own, which read
 * and write use from then on. That Memory is in one of two states:
 *   - shared: given out for MAP_SHARED. Every change to the file shows in it.
 *   - not shared: given out for private mappings and program text, which must not change. If anybody still uses it,
 *     the file continues in a copy before it changes or is shared. A clone is such a user, and has no pages in its
 *     quota until it has a copy of its own. */
#include "names.h"

#include <abi/mounts.h>
#include <abi/paging.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#define WIDENED_BYTES ((4ull << 30) + 4 * PAGE_BYTES) /* the largest file of release 0.2 */
#define CLONE_RIGHTS  (READER_RIGHTS | RIGHT_WRITE | RIGHT_MANAGE)
#define READER_RIGHTS (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)

static const uint8_t zeros[PAGE_BYTES];
static uint32_t memory_count; /* at names.memories_max, unused ones move back to the pool */

bool mapping_is_in_use(const struct memfs_node *node)
{
    return os_control(node->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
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

void mapping_charge(const struct memfs_node *node)
{
    quota_charge(&names.fs, node->content, (uint32_t)(mapping_resident_bytes(node) / PAGE_BYTES));
}

static void close_memory(struct memfs_node *node)
{
    os_handle_close(node->memory);
    node->memory = HANDLE_NONE;
    node->shared = node->widened = false;
    quota_charge(&names.fs, node->content, node->page_count);
    memory_count--;
}

/* The offset of the first page from `offset` on that is no hole. At or beyond the file's end if there is none. */
static uint64_t next_page(const struct memfs_node *node, uint64_t offset)
{
    struct memory_info info;
    if (!node->memory)
        return memfs_next_page(&names.fs, node->content, offset);
    return os_control(node->memory, OP_MEMORY_INFO, (uint64_t)&info, MOUNT_MEMORY_OFFSET + offset, 0, 0).value -
           MOUNT_MEMORY_OFFSET;
}

/* Reads the page at `offset`. Returns its length, or 0 if it holds only zeros. */
static uint32_t read_page(const struct memfs_node *node, uint64_t offset, uint8_t page[PAGE_BYTES])
{
    uint32_t count = memfs_read(&names.fs, node->content, offset, page, PAGE_BYTES);
    return memcmp(page, zeros, count) ? count : 0;
}

/* Gives the file a new Memory with its first `bytes`. Nothing changes on failure. */
static err_t move_to_new_memory(struct memfs_node *node, uint64_t bytes)
{
    uint8_t page[PAGE_BYTES];
    handle_t memory;
    const uint64_t allowed_bytes = ((uint64_t)node->quota.pages + quota_left(&names.fs, node->content)) * PAGE_BYTES;
    if (node->memory && bytes > allowed_bytes && mapping_resident_bytes(node) > allowed_bytes)
        return E_FULL;
    if (os_create(names.contents_budget, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &memory))
        return E_FULL;
    err_t err = resize(memory, bytes);
    for (uint64_t at = 0; !err && (at = next_page(node, at)) < bytes; at += PAGE_BYTES) {
        uint32_t count = read_page(node, at, page);
        err = put(memory, at, page, count) == count ? E_OK : E_FULL;
    }
    if (err) {
        os_handle_close(memory);
        return err;
    }
    if (node->memory)
        close_memory(node);
    memfs_free_pages(&names.fs, node->content);
    node->memory = memory;
    memory_count++;
    mapping_charge(node);
    return E_OK;
}

static void move_to_pool(struct memfs_node *node)
{
    uint8_t page[PAGE_BYTES];
    for (uint64_t at = 0; (at = next_page(node, at)) < node->bytes; at += PAGE_BYTES) {
        uint32_t count = read_page(node, at, page);
        if (memfs_write_pages(&names.fs, node->content, at, page, count) != count) {
            memfs_free_pages(&names.fs, node->content);
            return;
        }
    }
    mapping_note_stores(node);
    close_memory(node);
}

static bool make_room(void)
{
    static uint32_t next;
    for (uint32_t i = 0; memory_count == names.memories_max && i < names.fs.next_new; i++) {
        struct memfs_node *node = &names.fs.nodes[next++ % names.fs.next_new];
        if (node->memory && !mapping_is_in_use(node))
            move_to_pool(node);
    }
    return memory_count < names.memories_max;
}

/* Before a change that keeps the first `bytes`. */
static err_t leave_private_users(struct memfs_node *node, uint64_t bytes)
{
    return !node->shared && mapping_is_in_use(node) ? move_to_new_memory(node, bytes) : E_OK;
}

static bool is_within_quota(const struct memfs_node *node, uint64_t end)
{
    const uint64_t pages = (node->bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    const bool allocates = end > pages * PAGE_BYTES || node->quota.pages < pages; /* it may fill a hole */
    return !allocates || quota_left(&names.fs, node->content);
}

/* How long its Memory is while the file has `bytes`. */
static uint64_t memory_bytes(const struct memfs_node *node, uint64_t bytes)
{
    return node->widened && bytes < WIDENED_BYTES ? WIDENED_BYTES : bytes;
}

static uint32_t write_memory(struct memfs_node *node, uint64_t offset, const void *from, uint32_t count)
{
    bool grows = offset + count > memory_bytes(node, node->bytes);
    if (!count || leave_private_users(node, node->bytes) || !is_within_quota(node, offset + count) ||
        (grows && resize(node->memory, offset + count)))
        return 0;
    uint32_t done = put(node->memory, offset, from, count);
    if (grows && done < count)
        resize(node->memory, memory_bytes(node, done && offset + done > node->bytes ? offset + done : node->bytes));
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
    if (leave_private_users(node, kept) || resize(node->memory, node->widened ? kept : bytes) ||
        (node->widened && resize(node->memory, memory_bytes(node, bytes))))
        return E_FULL;
    put(node->memory, kept, zeros, (uint32_t)(-kept % PAGE_BYTES)); /* fails only for a hole */
    mapping_charge(node);
    return E_OK;
}

const struct memfs_memory_ops mapping_ops = {
    .read = read_memory, .write = write_memory, .truncate = truncate_memory, .close = close_memory};

void mapping_note_stores(struct memfs_node *node)
{
    uint64_t run = 0;
    while (node->shared &&
           (run = os_control(node->memory, OP_MEMORY_TAKE_DIRTY, DIRTY_OFFSET(run) + DIRTY_BYTES(run), UINT64_MAX, 0, 0)
                      .value))
        node->modified_ns = node->changed_ns = os_clock(CLOCK_ID_REALTIME_NS);
}

uint64_t mapping_resident_bytes(const struct memfs_node *node)
{
    struct memory_info info = {0};
    os_control(node->memory, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    return info.resident_bytes;
}

static err_t memory_of_node(struct memfs_node *node, bool shared)
{
    err_t err = E_OK;
    if (!node->memory)
        err = make_room() ? move_to_new_memory(node, node->bytes) : E_FULL;
    else if (shared)
        err = leave_private_users(node, node->bytes);
    else if (node->shared && mapping_is_in_use(node))
        err = E_BUSY;
    if (!err && !shared)
        mapping_note_stores(node);
    if (!err)
        node->shared = shared;
    return err;
}

bool mapping_clone(struct memfs_node *from, struct memfs_node *to)
{
    if (memory_of_node(from, false) || os_handle_dup(from->memory, CLONE_RIGHTS, &to->memory))
        return false;
    if (!make_room()) { /* only now, or it could take the Memory from `from` */
        os_handle_close(to->memory);
        to->memory = HANDLE_NONE;
        return false;
    }
    to->bytes = from->bytes;
    memory_count++;
    return true;
}

err_t mapping_widen(struct memfs_node *node)
{
    err_t err = memory_of_node(node, true);
    if (!err && !(err = resize(node->memory, node->bytes > WIDENED_BYTES ? node->bytes : WIDENED_BYTES)))
        node->widened = true;
    return err;
}

err_t mapping_serve(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file || r->remote)
        return file ? E_NODE_BOUND : E_BAD_HANDLE;
    if (file->kind != OPEN_PART && (file->kind != OPEN_MEMORY || names.fs.nodes[file->index].kind != FILE_REGULAR))
        return E_NOT_SUPPORTED;
    if (!(file->flags & OPEN_READ))
        return E_ACCESS;
    out->memory_give = true;
    if (file->kind == OPEN_PART) {
        out->offset = names.bundle.parts[file->index].offset;
        out->bytes = names.bundle.parts[file->index].bytes;
        return os_handle_dup(os_startup_handle(STARTUP_BUNDLE), READER_RIGHTS, &out->memory);
    }
    struct memfs_node *node = &names.fs.nodes[file->index];
    bool shared = in->flags & FILE_MAP_SHARED;
    bool stores = shared && (file->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
    err_t err = memory_of_node(node, shared);
    out->offset = MOUNT_MEMORY_OFFSET;
    out->bytes = node->bytes;
    const uint32_t rights = READER_RIGHTS | (stores ? RIGHT_WRITE : 0);
    return err ? err : os_handle_dup(node->memory, rights, &out->memory);
}
