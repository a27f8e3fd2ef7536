/* The mapped files of images. Each is a sealed cache that all roots share, and that faults fill.
 *
 * `lock` guards the tables and the counts, and is never held while /data is read. A listed file holds its image. */
#include <base/hash_table.h>
#include <os/log.h>
#include <os/pager.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "content.h"

#define PAGERS_MAX    32u
#define TABLES_SHARE  4u /* of the node's memory, for the kernel's tables of the pages */
#define MAPPER_RIGHTS (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)

struct mapped_file {
    struct hash_link by_serial, by_inode;
    struct content *content;
    struct erofs_data data;
    uint64_t used_ns;
    handle_t memory;
    uint32_t readers; /* threads that fill it */
};

static struct os_mutex lock;
static struct hash_table by_serial, by_inode;
static handle_t budget;
static uint32_t pagers, busy_pagers;

/* Blocks. Supplies the pages that lie in the same block of the image as that page. */
static err_t supply(const struct mapped_file *file, uint64_t offset)
{
    uint64_t position;
    OS_ASSERT(file->readers && offset % PAGE_BYTES == 0 && offset < file->data.bytes);
    if (os_cache_read(file->memory, offset, &position, 1) == E_OK)
        return E_OK;
    erofs_extent(&file->data, offset, &position);
    const uint64_t before = offset < file->data.run_bytes ? position % IMAGE_BLOCK_BYTES & -PAGE_BYTES : 0;
    const uint64_t start = offset - MIN(before, offset);
    const uint64_t bytes = MIN(offset + IMAGE_BLOCK_BYTES - before, file->data.bytes) - start;
    void *buffer = malloc(bytes);
    err_t err = buffer ? erofs_read(&file->content->fs, &file->data, start, buffer, bytes) : E_NO_MEMORY;
    if (!err)
        err = os_cache_supply(file->memory, start, buffer, bytes, false);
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

/* Their number grows while all are busy, so a slow image delays no other. */
static void pager_thread(void *unused);

static err_t add_pager(void)
{
    struct os_thread *thread;
    const err_t err = os_thread_create(pager_thread, NULL, 0, WORKER_PRIORITY, &thread);
    pagers += !err;
    return err;
}

static err_t serve_fault(const struct page_fault *fault)
{
    os_mutex_lock(&lock);
    struct mapped_file *file = HASH_ITEM(hash_find(&by_serial, fault->memory), struct mapped_file, by_serial);
    if (!file) {
        os_mutex_unlock(&lock);
        return E_GONE;
    }
    file->readers++;
    if (++busy_pagers == pagers && pagers < PAGERS_MAX)
        (void)add_pager();
    os_mutex_unlock(&lock);
    const err_t err = supply_patiently(file, fault->offset);
    os_mutex_lock(&lock);
    file->readers--;
    busy_pagers--;
    os_mutex_unlock(&lock);
    return err;
}

static void pager_thread(void *unused)
{
    struct page_fault fault = {0};
    for (bool has_failed = false; os_next_fault(budget, &fault, has_failed) == E_OK;)
        has_failed = serve_fault(&fault) != E_OK;
    os_panic("images: cannot wait for page faults");
}

static err_t start_pager(void)
{
    const uint64_t limit = content_node_bytes / TABLES_SHARE & -PAGE_BYTES;
    const err_t err = budget ? E_OK : os_create(os_budget(), OBJECT_BUDGET, limit, 1, BUDGET_BY_USE, &budget);
    return err || pagers ? err : add_pager();
}

/* False: it has no buckets. Without memory for more, the chains get longer. */
static bool grow(struct hash_table *t)
{
    const size_t count = 2 * t->bucket_count + 7;
    struct hash_link **larger = t->count < t->bucket_count ? NULL : calloc(count, sizeof(struct hash_link *));
    if (larger)
        free(hash_resize(t, larger, count));
    return t->bucket_count;
}

/* With the lock. NULL without memory. */
static struct mapped_file *find_or_add(struct content *c, uint64_t inode, const struct erofs_data *data)
{
    struct handle_info info = {0};
    handle_t memory;
    struct mapped_file *file;
    for (struct hash_link *at = hash_find(&by_inode, inode); at; at = hash_find_next(at))
        if ((file = HASH_ITEM(at, struct mapped_file, by_inode))->content == c)
            return file;
    file = malloc(sizeof *file);
    if (!file || !grow(&by_serial) || !grow(&by_inode) || start_pager() ||
        os_cache_create(budget, data->bytes, 0, &memory)) {
        free(file);
        return NULL;
    }
    os_handle_info(memory, &info);
    *file = (struct mapped_file){.content = c, .data = *data, .memory = memory};
    hash_insert(&by_serial, &file->by_serial, info.serial);
    hash_insert(&by_inode, &file->by_inode, inode);
    __atomic_add_fetch(&c->mapped_files, 1, __ATOMIC_RELAXED);
    return file;
}

/* The start is read here, so that a program in a damaged image gives an error instead of SIGBUS. */
err_t content_memory(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out)
{
    os_mutex_lock(&lock);
    struct mapped_file *file = find_or_add(c, inode, data);
    if (file)
        file->readers++;
    os_mutex_unlock(&lock);
    if (!file)
        return E_NO_MEMORY;
    err_t err = supply(file, 0);
    if (!err)
        err = os_handle_dup(file->memory, MAPPER_RIGHTS, memory_out);
    os_mutex_lock(&lock);
    file->used_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    file->readers--;
    os_mutex_unlock(&lock);
    return err;
}

void mapped_drop_unused(uint64_t before_ns)
{
    os_mutex_lock(&lock);
    for (struct hash_link *at = hash_after(&by_serial, NULL); at;) {
        struct mapped_file *file = HASH_ITEM(at, struct mapped_file, by_serial);
        at = hash_after(&by_serial, at);
        if (file->used_ns < before_ns && os_control(file->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value)
            file->used_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
        if (file->readers || file->used_ns >= before_ns)
            continue;
        hash_remove(&by_serial, &file->by_serial);
        hash_remove(&by_inode, &file->by_inode);
        __atomic_sub_fetch(&file->content->mapped_files, 1, __ATOMIC_RELAXED);
        os_handle_close(file->memory);
        free(file);
    }
    os_mutex_unlock(&lock);
}
