/* Cached pages and mappings, as caches of the kernel (abi/pager.h).
 *
 * - A shared mapping gets the Memory that also serves reads, so mappings, reads and writes on this node agree at once.
 * - Programs and private mappings get a sealed Memory, one for each version of the file.
 * - A Memory that was handed out is in the table, and counts as a use of its inode until nothing maps it.
 * - Stores become writes of whole pages at msync, munmap, fsync and exit, and every 5 s. */
#include <base/compare.h>
#include <os/pager.h>
#include <os/startup.h>
#include <pager/cache_table.h>
#include <pager/fault_loop.h>
#include <stdlib.h>
#include <unistd.h>
#include <vfs/caches.h>

#include "server.h"

#define BUDGET_SHARE     4u /* of the node's memory, for pinned pages and the kernel's tables */
#define FAULT_BYTES      (64u << 10)
#define PINS_MAX         2048u /* of one file, until its stores are collected */
#define DIRECT_BYTES_MAX (1u << 20)
#define TENDING_S        5u
#define LINGER_NS        (30 * NS_PER_S)

struct pages {
    struct cache_entry cache; /* its key is the inode */
    struct inode *inode;
    const struct identity *who; /* its latest mapper, as whom faults read. NULL: it is not in the table */
    struct reader reader;
    uint64_t version, bytes; /* of a sealed one */
    bool is_sealed;
    struct list in_lent; /* while it may have timed grants */
};

static handle_t budget;
static struct cache_table mappings;
static struct list lent = LIST_INIT(lent);

/* ---- host.h ---- */

static struct pages *create(struct inode *inode, bool is_sealed)
{
    const uint64_t limit = page_start(node_memory_bytes / BUDGET_SHARE), bytes = larger(inode->bytes, 1);
    if (!budget && os_create(os_budget(), OBJECT_BUDGET, limit, 1, BUDGET_BY_USE, &budget))
        return NULL;
    struct pages *p = malloc(sizeof *p);
    if (!p)
        return NULL;
    *p = (struct pages){.inode = inode, .version = inode->version, .bytes = inode->bytes, .is_sealed = is_sealed};
    list_init(&p->in_lent);
    if (!os_cache_create(budget, bytes, is_sealed ? 0 : MEMORY_FILE, &p->cache.memory))
        return p;
    free(p);
    return NULL;
}

struct pages *host_pages_create(struct inode *inode)
{
    return create(inode, false);
}

void host_pages_destroy(struct pages *p)
{
    ASSERT(!p->who);
    pages_recall(p);
    os_handle_close(p->cache.memory);
    free(p);
}

bool host_pages_resize(struct pages *p, uint64_t bytes)
{
    return os_control(p->cache.memory, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err == E_OK;
}

void host_pages_supply(struct pages *p, uint64_t offset, const void *from, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes; done += SUPPLY_BYTES_MAX)
        (void)os_cache_supply(p->cache.memory, offset + done, (const char *)from + done,
                              smaller(bytes - done, SUPPLY_BYTES_MAX), false);
}

bool host_pages_read(const struct pages *p, uint64_t offset, void *to, uint64_t bytes)
{
    uint64_t done = 0;
    return !os_memory_rw(p->cache.memory, offset, to, bytes, IPC_LEND_IN, &done) && done == bytes;
}

/* When all pages go, the file may have become shorter than a direct read was told. */
void host_pages_evict(struct pages *p, uint64_t offset, uint64_t end)
{
    if (end == UINT64_MAX)
        os_control(p->cache.memory, OP_MEMORY_RECALL, 0, 0, 0, 0);
    os_cache_evict(p->cache.memory, offset, end);
}

void host_pages_patch(struct pages *p, uint64_t offset, const void *from, uint64_t bytes)
{
    (void)os_memory_rw(p->cache.memory, offset, (void *)from, bytes, IPC_LEND_OUT, &(uint64_t){0});
}

bool host_pages_take_stores(struct pages *p, uint64_t *offset, uint64_t *end)
{
    const uint64_t run = os_control(p->cache.memory, OP_MEMORY_TAKE_DIRTY, *offset, TRANSFER_BYTES_MAX, 0, 0).value;
    *offset = DIRTY_OFFSET(run);
    *end = *offset + DIRTY_BYTES(run);
    return run != 0;
}

void host_pages_release(struct pages *p, uint64_t offset)
{
    if (os_cache_unpin(p->cache.memory, offset) == E_BUSY)
        p->inode->pins++;
}

/* ---- the table ---- */

static void drop(struct pages *p)
{
    struct inode *inode = p->inode;
    cache_table_remove(&mappings, &p->cache);
    p->who = NULL;
    if (p->is_sealed) {
        host_pages_destroy(p);
    } else {
        inode->storer = NULL;
        inode->is_mapped = false;
    }
    inode_end_use(inode);
}

static bool may_have_stores(const struct pages *p)
{
    return !p->is_sealed && p->inode->storer && (p->inode->pins || p->inode->mutex.is_locked);
}

void host_drop_unmapped(struct inode *inode)
{
    for (struct pages *p = cache_table_first(&mappings, id_of_inode(inode)), *next; p; p = next) {
        next = cache_entry_next(&p->cache);
        if (!p->cache.holds && !may_have_stores(p) && !cache_entry_is_mapped(&p->cache))
            drop(p);
    }
}

static void tend(void *record, bool is_unused)
{
    struct pages *p = record;
    if (!p->is_sealed && p->inode->storer) {
        p->cache.holds++;
        (void)writes_flush(p->inode);
        p->cache.holds--;
    }
    if (is_unused && !p->cache.holds && !may_have_stores(p) && !cache_entry_is_mapped(&p->cache))
        drop(p);
}

uint64_t mappings_shared_serial(const struct inode *inode)
{
    return inode->is_mapped ? cache_entry_serial(&inode->pages->cache) : 0;
}

bool mappings_have(uint64_t serial)
{
    return cache_table_find(&mappings, serial) != NULL;
}

void mappings_flush(void)
{
    for (size_t done = 0; done < cache_table_count(&mappings); done += SWEEP_ENTRIES_MAX)
        cache_table_sweep(&mappings, host_now(), LINGER_NS, tend);
}

static void tending_thread(void *unused)
{
    for (;;) {
        sleep(TENDING_S);
        client_enter();
        mappings_flush();
        client_leave();
    }
}

/* ---- faults ---- */

/* The file may have changed since it was mapped. As on Linux, the mapping then gets the new bytes. */
static err_t load_sealed(struct pages *p, uint64_t offset)
{
    const uint64_t start = offset - offset % FAULT_BYTES;
    uint32_t count = 0;
    if (host_pages_read(p, offset, &(char){0}, 1))
        return E_OK;
    char *data = malloc(FAULT_BYTES);
    err_t err = data ? E_OK : E_NO_MEMORY;
    if (!err)
        err = reads_copy(p->inode, p->who, &p->reader, start, data, (uint32_t)smaller(FAULT_BYTES, p->bytes - start),
                         &count);
    if (!err && start + count <= offset)
        err = E_RANGE;
    if (!err)
        err = os_cache_supply(p->cache.memory, start, data, count, false);
    free(data);
    return err;
}

static err_t load_shared(struct pages *p, uint64_t offset, bool stores)
{
    struct inode *inode = p->inode;
    char page[PAGE_BYTES];
    uint32_t count;
    TRY(reads_copy(inode, p->who, &p->reader, offset, page, PAGE_BYTES, &count));
    if (!count || (stores && !inode->storer))
        return E_RANGE;
    if (stores)
        inode->pins++;
    return os_cache_supply(p->cache.memory, offset, page, count, stores);
}

static err_t load(struct pages *p, const struct page_fault *fault)
{
    if (p->is_sealed)
        return load_sealed(p, fault->offset);
    if (fault->stores && p->inode->pins >= PINS_MAX)
        TRY(writes_flush(p->inode));
    const err_t err = load_shared(p, fault->offset, fault->stores);
    if (err != E_NO_MEMORY)
        return err;
    mappings_flush();
    return load_shared(p, fault->offset, fault->stores);
}

static err_t serve_fault(struct fault_loop *loop, const struct page_fault *fault)
{
    err_t err = E_GONE;
    client_enter();
    struct pages *p = cache_table_find(&mappings, fault->memory);
    if (p) {
        p->cache.holds++;
        err = load(p, fault);
        p->cache.holds--;
    }
    client_leave();
    return err;
}

static err_t start_fault_thread(void (*run)(void *), void *argument)
{
    return host_start_thread(run, argument) ? E_OK : E_NO_MEMORY;
}

static err_t start_pager(void)
{
    static struct fault_loop loop = {.serve = serve_fault, .start_thread = start_fault_thread};
    static bool is_tended;
    is_tended = is_tended || host_start_thread(tending_thread, NULL);
    if (!is_tended)
        return E_NO_MEMORY;
    return fault_loop_start(&loop, budget);
}

/* ---- direct_read.msg ---- */

uint64_t pages_lend(struct pages *p, handle_t reply, uint64_t until_ns)
{
    if (!list_linked(&p->in_lent))
        list_append(&lent, &p->in_lent);
    return vfs_cache_lend(p->cache.memory, reply, (struct grant_deadline){.monotonic_ns = until_ns});
}

void pages_recall(struct pages *p)
{
    if (!p || !list_linked(&p->in_lent))
        return;
    vfs_cache_recall(p->cache.memory);
    list_remove(&p->in_lent);
}

void pages_recall_all(void)
{
    while (!list_empty(&lent))
        pages_recall(container_of(lent.next, struct pages, in_lent));
}

/* If a page is missing after all, the caller's copy fails, and it reads the same bytes with file.read. */
static err_t begin_direct_read(struct request *r, const struct direct_read_begin_in *in,
                               struct direct_read_begin_out *out)
{
    struct opened *file = worker_of(r)->file;
    if (r->remote || file->flags & OPEN_DIRECT || file->inode->attributes.type != NF3REG || !reads_pages(file->inode))
        return E_NOT_SUPPORTED;
    TRY(opened_read(file, in->offset, NULL, (uint32_t)smaller(in->most, DIRECT_BYTES_MAX), &out->count));
    out->at = out->position = in->offset == FILE_OFFSET_OWN ? file->position - out->count : in->offset;
    if (!out->count || !os_control(r->reply, OP_REPLY_GRANT, file->inode->pages->cache.memory, 0, 0, 0).err)
        return E_OK;
    file->position -= in->offset == FILE_OFFSET_OWN ? out->count : 0;
    return E_NOT_SUPPORTED;
}

const struct direct_read_server direct_read_handlers = {.begin = begin_direct_read, .lend = serve_lend};

/* ---- file.memory ---- */

static struct pages *sealed_pages(struct inode *inode)
{
    for (struct pages *p = cache_table_first(&mappings, id_of_inode(inode)); p; p = cache_entry_next(&p->cache))
        if (p->is_sealed && p->version == inode->version && p->bytes == inode->bytes)
            return p;
    return create(inode, true);
}

err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    const struct opened *file = worker_of(r)->file;
    struct inode *inode = file->inode;
    const bool is_shared = in->flags & FILE_MAP_SHARED, may_store = is_shared && file->flags & OPEN_WRITE;
    if (inode->attributes.type != NF3REG || r->remote)
        return r->remote ? E_NODE_BOUND : E_NOT_SUPPORTED;
    if (!(file->flags & OPEN_READ) || (in->flags & FILE_MAP_STORES && !may_store))
        return E_ACCESS;
    if (may_store)
        TRY(reach_change_file(r));
    if (inode->storer && inode->storer != file->who && may_store)
        TRY(writes_flush(inode));
    TRY(appends_settle(inode));
    TRY(inode_refresh(inode, file->who));
    if (!is_shared && (inode->storer || !inode->bytes))
        return inode->storer ? E_BUSY : E_NOT_SUPPORTED;
    struct pages *p = is_shared ? reads_pages(inode) : sealed_pages(inode);
    if (!p)
        return E_NO_MEMORY;
    if (!p->who) {
        cache_table_add(&mappings, &p->cache, p->cache.memory, id_of_inode(inode));
        inode_use(inode);
    }
    inode->is_mapped |= is_shared;
    p->who = file->who;
    p->cache.used_ns = host_now();
    if (may_store)
        inode->storer = file->who;
    TRY(start_pager());
    TRY(!is_shared || host_pages_resize(p, inode->bytes) ? E_OK : E_TOO_BIG);
    *out = (struct file_memory_out){.memory_give = true, .bytes = inode->bytes};
    return os_handle_dup(p->cache.memory, MAPPER_RIGHTS | (may_store ? RIGHT_WRITE : 0), &out->memory);
}
