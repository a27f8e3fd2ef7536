/* Memory for files and pipes: up to half of the machine's, taken when it is written and returned when it is freed. */
#include "private.h"

#include <abi/paging.h>
#include <base/compare.h>
#include <base/shares.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

#define POOL_ADDRESS       0x0000500000000000ull
#define PIPE_CHUNKS        2u            /* pipes keep working when /tmp or the node is full */
#define RAM_BYTES_PER_NODE (16u * 1024u) /* decides how many names /tmp can hold */
#define NODES_LIMIT        (1u << 26)
#define TABLES_BYTES       (3u << 20) /* of the Budget, left for the server's own tables to grow into */

struct memfs memfs;
struct pages page_pool;
static handle_t contents_budget;
static uint32_t committed_pages;

static void release_chunk(void *at)
{
    committed_pages -= CHUNK_PAGES;
    os_vm_unmap(os_process(), (uint64_t)at, CHUNK_BYTES);
}

static bool commit_chunk(void *at)
{
    handle_t memory;
    uint64_t address;
    if (os_create(contents_budget, OBJECT_MEMORY, CHUNK_BYTES, 0, 0, &memory) != E_OK)
        return false;
    err_t err = os_vm_map(os_process(), memory, 0, CHUNK_BYTES, (uint64_t)at, VM_READ | VM_WRITE | VM_FIXED, &address);
    os_handle_close(memory);
    committed_pages += err ? 0 : CHUNK_PAGES;
    if (!err) {
        err = os_pages_commit(at, CHUNK_BYTES);
        if (err)
            release_chunk(at);
    }
    return err == E_OK;
}

void memory_init(void)
{
    struct budget_info budget;
    void *nodes, *taken;
    if (os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err)
        os_panic("names: cannot read the size of memory");
    uint64_t bytes = smaller(names.ram_bytes / 2, budget.limit_bytes - TABLES_BYTES);
    uint32_t node_limit = (uint32_t)smaller(2 * bytes / RAM_BYTES_PER_NODE, NODES_LIMIT);
    if (os_pages(MEMFS_STORAGE_BYTES(node_limit), &nodes) || os_pages(POOL_STORAGE_BYTES(bytes), &taken))
        os_panic("names: no memory for the file table");
    bytes = smaller(bytes - MEMFS_STORAGE_BYTES(node_limit), POOL_BYTES_MAX);
    if (os_create(os_budget(), OBJECT_BUDGET, bytes, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &contents_budget))
        os_panic("names: no Budget for files");
    pages_init(&page_pool, (void *)POOL_ADDRESS, bytes - bytes % CHUNK_BYTES, taken);
    page_pool.commit = commit_chunk;
    page_pool.release = release_chunk;
    page_pool.kept_chunks = PIPE_CHUNKS;
    for (uint32_t i = 0; i < PIPE_CHUNKS; i++)
        if (!commit_chunk(pages_at(&page_pool, i * CHUNK_PAGES)))
            os_panic("names: no memory for pipes");
    memfs_init(&memfs, &page_pool, nodes, node_limit);
    memfs.reserve = page_pool.limit / 16;
    memfs.memory_ops = &mapping_ops;
}

handle_t memory_budget(void)
{
    return contents_budget;
}

static bool provide_budget(handle_t parent, uint64_t bytes, uint32_t label, handle_t *budget)
{
    if (!*budget && os_create(parent, OBJECT_BUDGET, bytes, label, BUDGET_BY_USE, budget))
        *budget = HANDLE_NONE;
    return *budget != HANDLE_NONE;
}

handle_t memory_budget_of(uint32_t owner)
{
    static handle_t of_all_accounts;
    if (holder_user(owner) == OWNER_ADMIN)
        return contents_budget;
    const uint64_t capacity = (uint64_t)(page_pool.limit - memfs.reserve) * PAGE_BYTES;
    /* A little more than a share, since the Budget also pays for the kernel's records. */
    const uint64_t of_one = capacity / (SHARE_FACTOR + 1) * SHARE_FACTOR;
    /* Halfway from there to the reserve of the admins, so that other accounts can still write files. */
    const uint64_t of_all = of_one + (capacity - of_one) / 4;
    handle_t *budget = &memfs_holding(&memfs, owner)->budget;
    if (provide_budget(contents_budget, of_all, 1, &of_all_accounts))
        (void)provide_budget(of_all_accounts, of_one, owner, budget);
    return *budget;
}

uint32_t memory_gap_pages(void)
{
    return committed_pages - page_pool.used;
}

uint64_t memory_free_bytes(uint32_t node)
{
    struct budget_info budget = {0};
    os_control(contents_budget, OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    const uint64_t left = memfs_pages_left(&memfs, node);
    return smaller(left, (budget.limit_bytes - budget.used_bytes) / PAGE_BYTES) * PAGE_BYTES;
}
