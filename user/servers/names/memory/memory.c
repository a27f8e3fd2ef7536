/* Memory for files and pipes: up to half of the machine's, taken when it is written and returned when it is freed. */
#include "spill/spill.h"

#include <abi/paging.h>
#include <abi/sizes.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/syscall.h>

#define POOL_ADDRESS       0x0000500000000000ull
#define PIPE_CHUNKS        2u            /* pipes keep working when /tmp or the node is full */
#define RAM_BYTES_PER_NODE (16u * 1024u) /* decides how many names /tmp can hold */
#define NODES_LIMIT        (1u << 26)
#define RAM_BYTES_PER_PIPE (256u << 10)
#define PIPES_MIN          4096u
#define FILES_PER_PIPE     4u
/* Unless a node is very small, a process can fill its usual 16,384 descriptors with pipes, and leave some to others. */
#define PIPES_ASSURED              (8192u + 1024u)
#define RAM_BYTES_PER_ASSURED_PIPE (16u << 10)
#define TABLES_BYTES               (3u << 20) /* of the Budget, left for the server's own tables to grow into */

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
    if (os_create(names.contents_budget, OBJECT_MEMORY, CHUNK_BYTES, 0, 0, &memory) != E_OK)
        return false;
    err_t err = os_vm_map(os_process(), memory, 0, CHUNK_BYTES, (uint64_t)at, VM_READ | VM_WRITE | VM_FIXED, &address);
    os_handle_close(memory);
    committed_pages += err ? 0 : CHUNK_PAGES;
    if (!err && (err = os_pages_commit(at, CHUNK_BYTES)))
        release_chunk(at);
    return err == E_OK;
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint32_t larger(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/* A waiter and a mapped file each take one of the server's handles. */
static void tables_init(uint64_t ram_bytes)
{
    const uint32_t pipes =
        ram_bytes / RAM_BYTES_PER_PIPE > PIPES_MIN ? (uint32_t)(ram_bytes / RAM_BYTES_PER_PIPE) : PIPES_MIN;
    const uint32_t assured = (uint32_t)smaller(ram_bytes / RAM_BYTES_PER_ASSURED_PIPE, PIPES_ASSURED);
    open_init(larger(FILES_PER_PIPE * pipes, 2 * assured));
    pipes_init(larger(pipes, assured), (uint32_t)smaller(pipes, HANDLES_BOUND / 2));
    locks_init((uint32_t)smaller(pipes, HANDLES_BOUND / 8));
    names.memories_max = (uint32_t)smaller(pipes, HANDLES_BOUND / 4);
}

void memory_init(void)
{
    struct system_info system;
    struct budget_info budget;
    void *nodes, *taken;
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err ||
        os_control(os_budget(), OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0).err)
        os_panic("names: cannot read the size of memory");
    uint64_t bytes = smaller(system.usable_bytes / 2, budget.limit_bytes - TABLES_BYTES);
    uint32_t node_limit = (uint32_t)smaller(2 * bytes / RAM_BYTES_PER_NODE, NODES_LIMIT);
    tables_init(system.usable_bytes);
    if (os_pages(MEMFS_STORAGE_BYTES(node_limit), &nodes) || os_pages(POOL_STORAGE_BYTES(bytes), &taken))
        os_panic("names: no memory for the file table");
    bytes = smaller(bytes - MEMFS_STORAGE_BYTES(node_limit), POOL_BYTES_MAX);
    if (os_create(os_budget(), OBJECT_BUDGET, bytes, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &names.contents_budget))
        os_panic("names: no Budget for files");
    pages_init(&names.pages, (void *)POOL_ADDRESS, bytes - bytes % CHUNK_BYTES, taken);
    names.pages.commit = commit_chunk;
    names.pages.release = release_chunk;
    names.pages.kept_chunks = PIPE_CHUNKS;
    for (uint32_t i = 0; i < PIPE_CHUNKS; i++)
        if (!commit_chunk(pages_at(&names.pages, i * CHUNK_PAGES)))
            os_panic("names: no memory for pipes");
    memfs_init(&names.fs, &names.pages, nodes, node_limit);
    names.fs.reserve = names.pages.limit / 16;
    names.fs.memory_ops = &mapping_ops;
    spill_init(system.usable_bytes);
}

uint32_t memory_gap_pages(void)
{
    return committed_pages - names.pages.used;
}

uint64_t memory_free_bytes(uint32_t node)
{
    struct budget_info budget = {0};
    os_control(names.contents_budget, OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    const uint64_t left = memfs_pages_left(&names.fs, node);
    return smaller(left, (budget.limit_bytes - budget.used_bytes) / PAGE_BYTES) * PAGE_BYTES;
}
