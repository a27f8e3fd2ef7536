/* Large private mappings. Each is a sealed cache that faults fill from a loan (files/loans.h). When the loan is
 * recalled, the whole range is loaded and pinned. If that does not fit, only the changed blocks are. One that does
 * not fit either can no longer be read. */
#include "files/loans.h"
#include "shoal/pager.h"

#include <os/startup.h>

#define LEAST_BYTES (8u << 20)
#define SPARE_SHARE 8u /* of the node's memory, which pinning leaves free */

struct private_map {
    struct private_map *next;
    struct loan loan;
    handle_t memory;
    uint64_t serial, low, high; /* `low` begins a block; `high` is at most the file's size */
    uint32_t readers;           /* tasks that use it */
    bool is_loading, has_lost;
};

static struct private_map *all;
static handle_t payer;
static bool is_tending;

static bool is_mapped(const struct private_map *m)
{
    return os_control(m->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
}

static err_t supply_block(struct private_map *m, uint64_t start, bool pins)
{
    ASSERT(start % CHUNK_BYTES == 0 && start < m->high);
    const uint64_t bytes = min64(m->high - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    err_t err = loan_read(&m->loan, start, block, bytes);
    if (!err)
        err = os_cache_supply(m->memory, start, block, bytes, pins);
    release(block);
    return err;
}

static bool has_room_for(uint64_t bytes)
{
    struct budget_info budget = {0};
    struct system_info node = {0};
    os_control(payer, OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&node, 0, 0, 0);
    return budget.used_bytes + bytes <= mirrors_bytes_max() &&
           bytes + node.usable_bytes / SPARE_SHARE <= node.free_bytes;
}

static err_t save_block(void *map, uint64_t start)
{
    struct private_map *m = map;
    if (!is_mapped(m))
        return E_GONE;
    const err_t err = has_room_for(CHUNK_BYTES) ? supply_block(m, start, true) : E_NO_MEMORY;
    if (err != E_NO_MEMORY)
        return err;
    if (!m->has_lost)
        host_log(&the_fs, "a mapped file has changed, and its old contents do not fit into memory");
    m->has_lost = true;
    return E_OK;
}

/* Without a quorum it keeps the loan, and is started again. */
static void load_task(void *map)
{
    struct private_map *m = map;
    const struct loan_holder holder = {m->low, m->high, has_room_for(m->high - m->low), save_block, m};
    const err_t err = loan_yield(&m->loan, &holder);
    if (err && err != E_IO)
        loan_end(&m->loan);
    m->is_loading = false;
}

static void destroy(struct private_map *m)
{
    ASSERT(!m->readers && !m->is_loading);
    if (m->memory)
        os_handle_close(m->memory);
    loan_free(&m->loan);
    release(m);
}

static void tend_task(void *unused)
{
    do {
        pause_for(SECOND);
        for (struct private_map **link = &all, *m; (m = *link);) {
            if (!m->readers && !m->is_loading && !is_mapped(m)) {
                *link = m->next;
                destroy(m);
                continue;
            }
            if (!m->is_loading && loan_is_recalled(&m->loan))
                m->is_loading = task_start(load_task, m) == E_OK;
            link = &m->next;
        }
    } while (all);
    is_tending = false;
}

/* The first block is pinned, so that a loader which reads a program's header gets an error here, and no SIGBUS. */
static err_t furnish(struct private_map *m)
{
    struct handle_info info;
    if (m->high <= m->low)
        return E_NOT_SUPPORTED;
    TRY(pager_start(payer));
    TRY(os_cache_create(payer, m->high, 0, &m->memory));
    TRY(os_handle_info(m->memory, &info));
    m->serial = info.serial;
    TRY(supply_block(m, m->low, true));
    is_tending = is_tending || task_start(tend_task, NULL) == E_OK;
    return is_tending ? E_OK : E_NO_MEMORY;
}

static err_t create(struct file *file, uint64_t low, uint64_t high, struct private_map **created)
{
    struct private_map *m = allocate(sizeof *m);
    err_t err = loan_begin(file, &m->loan);
    if (err) {
        release(m);
        return err;
    }
    m->low = low - low % CHUNK_BYTES;
    m->high = min64(high, m->loan.state.inode.fields.bytes);
    if ((err = furnish(m))) {
        destroy(m);
        return err;
    }
    m->next = all;
    *created = all = m;
    return E_OK;
}

static bool shows(const struct private_map *m, const struct file *file, uint64_t low, uint64_t high)
{
    return m->loan.file == file && !file->commit_at && inode_has_contents_of(&m->loan.state.inode, &file->inode) &&
           !loan_is_recalled(&m->loan) && !m->loan.detached.bytes && m->low <= low && high <= m->high;
}

err_t private_map(struct file *file, handle_t budget, uint64_t low, uint64_t high, struct file_memory_out *out)
{
    const uint64_t end = min64(high, file_size(file, &file->inode));
    struct private_map *m = all;
    payer = budget;
    while (m && !shows(m, file, low, end))
        m = m->next;
    if (!m && end < low + LEAST_BYTES)
        return E_NOT_SUPPORTED;
    if (!m)
        TRY(create(file, low, high, &m));
    *out = (struct file_memory_out){.memory_give = true, .bytes = m->high};
    return os_handle_dup(m->memory, READER_RIGHTS, &out->memory);
}

err_t private_map_fault(const struct page_fault *fault)
{
    struct private_map *m = all;
    while (m && m->serial != fault->memory)
        m = m->next;
    if (!m)
        return E_GONE;
    m->readers++;
    const err_t err = supply_block(m, fault->offset - fault->offset % CHUNK_BYTES, false);
    m->readers--;
    const bool was_saved = err && os_cache_read(m->memory, fault->offset, &(uint8_t){0}, 1) == E_OK;
    return was_saved ? E_OK : err;
}
