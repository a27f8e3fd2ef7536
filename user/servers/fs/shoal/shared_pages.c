/* The pages of shared mappings (host.h) as caches of the kernel, and their faults. files/mapped.c decides all else. */
#include "files/mapped.h"
#include "shoal/pager.h"

struct host_pages {
    struct hash_link link; /* its hash is the serial of the Memory */
    handle_t memory;
    struct file *file; /* NULL for a twin */
};

/* Copies may not use the node's reserve. The caches that programs map may, so that a full node can still read them. */
static handle_t budget, copies_budget;
static struct hash_table by_serial;

err_t pages_budget_for_copies(handle_t *out)
{
    const uint64_t most = mirrors_bytes_max();
    if (!budget)
        TRY(os_create(os_budget(), OBJECT_BUDGET, most + most / 16, 1, BUDGET_BY_USE, &budget));
    if (!copies_budget)
        TRY(os_create(budget, OBJECT_BUDGET, most, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &copies_budget));
    *out = copies_budget;
    return E_OK;
}

handle_t pages_memory(const struct host_pages *pages)
{
    return pages->memory;
}

uint64_t pages_serial(const struct host_pages *pages)
{
    return pages->link.hash;
}

static err_t try_fault(const struct page_fault *fault)
{
    const struct host_pages *pages = HASH_ITEM(hash_find(&by_serial, fault->memory), struct host_pages, link);
    return pages ? mapping_fault(pages->file, fault->offset, fault->stores) : E_GONE;
}

/* Without memory, it waits until other files have been cleaned too. */
static err_t serve_fault(const struct page_fault *fault)
{
    err_t err = try_fault(fault);
    for (struct retry retry = retry_for(2 * MAPPING_COMMIT_PERIOD); err == E_NO_MEMORY && retry_again(&retry);) {
        mirrors_drop_unused();
        err = try_fault(fault);
    }
    return err;
}

uint64_t host_pages_bytes_max(void)
{
    return mirrors_bytes_max();
}

err_t host_pages_create(struct file *file, struct host_pages **pages)
{
    static struct pager pager = {.serve = serve_fault};
    struct handle_info info;
    handle_t for_twins, memory;
    if (by_serial.count == 2ull * MAPPED_FILES_MAX)
        return E_NO_MEMORY;
    TRY(pages_budget_for_copies(&for_twins));
    TRY(pager_start(&pager, budget));
    TRY(os_cache_create(file ? budget : for_twins, PAGE_BYTES, MEMORY_FILE, &memory));
    const err_t err = os_handle_info(memory, &info);
    ASSERT(!err);
    *pages = allocate(sizeof **pages);
    **pages = (struct host_pages){.memory = memory, .file = file};
    hash_add(&by_serial, &(*pages)->link, info.serial);
    return E_OK;
}

void host_pages_destroy(struct host_pages *pages)
{
    hash_remove(&by_serial, &pages->link);
    os_handle_close(pages->memory);
    release(pages);
}

bool host_pages_are_mapped(const struct host_pages *pages)
{
    return os_control(pages->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
}

err_t host_pages_resize(struct host_pages *pages, uint64_t bytes)
{
    return os_control(pages->memory, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err;
}

bool host_pages_read(const struct host_pages *pages, uint64_t offset, void *to, size_t bytes)
{
    const err_t err = os_cache_read(pages->memory, offset, to, bytes);
    ASSERT(!err || err == E_NOT_FOUND);
    return !err;
}

bool host_pages_write(struct host_pages *pages, uint64_t offset, struct slice data)
{
    uint64_t done;
    return os_memory_rw(pages->memory, offset, (void *)data.at, data.bytes, IPC_LEND_OUT, &done) == E_OK;
}

err_t host_pages_supply(struct host_pages *pages, uint64_t offset, struct slice data, bool pins)
{
    return cache_supply(pages->memory, offset, data, pins);
}

bool host_pages_unpin(struct host_pages *pages, uint64_t offset)
{
    return os_cache_unpin(pages->memory, offset) == E_OK;
}

void host_pages_evict(struct host_pages *pages)
{
    os_cache_evict(pages->memory, 0, UINT64_MAX);
}

bool host_pages_take_dirty(struct host_pages *pages, uint64_t *offset, uint64_t *end)
{
    const uint64_t run = os_control(pages->memory, OP_MEMORY_TAKE_DIRTY, *offset, CHUNK_BYTES, 0, 0).value;
    *offset = DIRTY_OFFSET(run);
    *end = *offset + DIRTY_BYTES(run);
    return run != 0;
}
