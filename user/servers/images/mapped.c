/* The mapped files of images. Each is a sealed cache that all roots share, and that faults fill.
 *
 * `lock` guards the table and its entries, and is never held while /data is read. A listed file holds its image. */
#include <base/assert.h>
#include <base/try.h>
#include <os/pager.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>
#include <pager/cache_table.h>
#include <pager/fault_loop.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "content.h"

#define TABLES_SHARE 4u /* of the node's memory, for the kernel's tables of the pages */

struct mapped_file {
    struct cache_entry cache; /* its key is the inode's number within the image */
    struct content *content;
    struct erofs_data data;
};

static struct os_mutex lock;
static struct cache_table files;
static handle_t budget;

/* Blocks. Supplies the pages that lie in the same block of the image as that page. */
static err_t supply(const struct mapped_file *file, uint64_t offset)
{
    uint64_t position;
    ASSERT(file->cache.holds && offset % PAGE_BYTES == 0 && offset < file->data.bytes);
    if (os_cache_read(file->cache.memory, offset, &position, 1) == E_OK)
        return E_OK;
    erofs_extent(&file->data, offset, &position);
    const uint64_t before = offset < file->data.run_bytes ? position % IMAGE_BLOCK_BYTES & -PAGE_BYTES : 0;
    const uint64_t start = offset - MIN(before, offset);
    const uint64_t bytes = MIN(offset + IMAGE_BLOCK_BYTES - before, file->data.bytes) - start;
    void *buffer = malloc(bytes);
    err_t err = E_NO_MEMORY;
    if (buffer)
        err = erofs_read(&file->content->fs, &file->data, start, buffer, bytes);
    if (!err)
        err = os_cache_supply(file->cache.memory, start, buffer, bytes, false);
    free(buffer);
    return err;
}

/* A running program outlasts an election, and a restart of the file server. */
static err_t supply_patiently(const struct mapped_file *file, uint64_t offset)
{
    const uint64_t deadline = os_deadline_ms(PAGER_PATIENCE_S * 1000);
    for (;; sleep(1)) {
        const err_t err = supply(file, offset);
        if ((err != E_IO && err != E_NO_MEMORY) || os_clock(CLOCK_ID_MONOTONIC_NS) >= deadline)
            return err;
    }
}

static void end_hold(struct mapped_file *file)
{
    os_mutex_lock(&lock);
    file->cache.used_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    file->cache.holds--;
    os_mutex_unlock(&lock);
}

static err_t serve_fault(struct fault_loop *loop, const struct page_fault *fault)
{
    os_mutex_lock(&lock);
    struct mapped_file *file = cache_table_find(&files, fault->memory);
    if (file)
        file->cache.holds++;
    os_mutex_unlock(&lock);
    if (!file)
        return E_GONE;
    const err_t err = supply_patiently(file, fault->offset);
    end_hold(file);
    return err;
}

static err_t start_thread(void (*run)(void *), void *argument)
{
    struct os_thread *thread;
    return os_thread_create(run, argument, 0, WORKER_PRIORITY, &thread);
}

static err_t start_pager(void)
{
    static struct fault_loop loop = {.serve = serve_fault, .start_thread = start_thread};
    const uint64_t limit = content_node_bytes / TABLES_SHARE & -PAGE_BYTES;
    if (!budget)
        TRY(os_create(os_budget(), OBJECT_BUDGET, limit, 1, BUDGET_BY_USE, &budget));
    return fault_loop_start(&loop, budget);
}

/* With the lock. NULL without memory. */
static struct mapped_file *find_or_add(struct content *c, uint64_t inode, const struct erofs_data *data)
{
    handle_t memory;
    struct mapped_file *file;
    for (file = cache_table_first(&files, inode); file; file = cache_entry_next(&file->cache))
        if (file->content == c)
            return file;
    file = malloc(sizeof *file);
    if (!file || start_pager() || os_cache_create(budget, data->bytes, 0, &memory)) {
        free(file);
        return NULL;
    }
    *file = (struct mapped_file){.content = c, .data = *data};
    cache_table_add(&files, &file->cache, memory, inode);
    __atomic_add_fetch(&c->mapped_files, 1, __ATOMIC_RELAXED);
    return file;
}

/* The start is read here, so that a program in a damaged image gives an error instead of SIGBUS. */
err_t content_memory(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out)
{
    os_mutex_lock(&lock);
    struct mapped_file *file = find_or_add(c, inode, data);
    if (file)
        file->cache.holds++;
    os_mutex_unlock(&lock);
    if (!file)
        return E_NO_MEMORY;
    err_t err = supply(file, 0);
    if (!err)
        err = os_handle_dup(file->cache.memory, MAPPER_RIGHTS, memory_out);
    end_hold(file);
    return err;
}

static void drop_if_unused(void *record, bool is_unused)
{
    struct mapped_file *file = record;
    if (!is_unused)
        return;
    cache_table_remove(&files, &file->cache);
    __atomic_sub_fetch(&file->content->mapped_files, 1, __ATOMIC_RELAXED);
    os_handle_close(file->cache.memory);
    free(file);
}

void mapped_drop_unused(uint64_t linger_ns)
{
    os_mutex_lock(&lock);
    cache_table_sweep(&files, os_clock(CLOCK_ID_MONOTONIC_NS), linger_ns, drop_if_unused);
    os_mutex_unlock(&lock);
}
