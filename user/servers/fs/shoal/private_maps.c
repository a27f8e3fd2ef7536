/* Large private mappings. Each is a sealed cache that faults fill from a loan (files/loans.h). When the loan is
 * recalled, the whole range is loaded and pinned. If that does not fit, only the changed blocks are. One that does
 * not fit either can no longer be read.
 *
 * They outlive this server. The supervisor keeps each cache and its notes, and the lasting Budget pays for both. Notes
 * that are out of date give the same bytes or an error, as any loan does. */
#include "files/loans.h"
#include "heal/heal.h"
#include "shoal/pager.h"

#include <idl/supervisor.h>
#include <os/log.h>
#include <os/startup.h>

#define LEAST_BYTES (8u << 20)
#define SPARE_SHARE 8u /* of the node's memory, which pinning leaves free */
#define SUPERVISOR  os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER

struct private_map {
    struct cache_entry cache; /* its key is the inode */
    struct loan loan;
    uint64_t volume, low, high; /* `low` begins a block; `high` is at most the file's size */
    bool is_ready, is_loading, has_lost;
};

struct notes {
    uint64_t volume, low, high;
    uint64_t loan_bytes; /* which follow */
};

static struct cache_table all;
static handle_t payer;
static bool is_tending;

static err_t copy_notes(handle_t memory, uint64_t offset, const struct array *bytes, uint32_t direction)
{
    for (uint64_t at = 0, done; at < bytes->bytes; at += done)
        TRY(os_memory_rw(memory, offset + at, (char *)bytes->at + at, min64(bytes->bytes - at, IPC_LENT_MAX), direction,
                         &done));
    return E_OK;
}

static err_t keep(struct private_map *m)
{
    struct array loan = {0};
    handle_t memory;
    loan_save(&m->loan, &loan);
    struct notes notes = {m->volume, m->low, m->high, loan.bytes};
    array_insert(&loan, 0, SLICE_OF(notes));
    err_t err = os_create(payer, OBJECT_MEMORY, loan.bytes, MEMORY_SHARED, 0, &memory);
    if (!err) {
        if (!(err = copy_notes(memory, 0, &loan, IPC_LEND_OUT)))
            err = supervisor_keep(SUPERVISOR, cache_entry_serial(&m->cache), m->cache.memory, memory);
        os_handle_close(memory);
    }
    array_free(&loan);
    m->cache.is_kept |= !err;
    return err;
}

/* A /data in memory may have ended with the earlier server. */
static err_t open_volume(const struct private_map *m)
{
    TRY(volume_open(&the_fs));
    return the_fs.ring->volume == m->volume ? E_OK : E_GONE;
}

static err_t supply_block(struct private_map *m, uint64_t start, bool pins)
{
    ASSERT(start % CHUNK_BYTES == 0 && start < m->high);
    TRY(open_volume(m));
    const uint64_t bytes = min64(m->high - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    err_t err = loan_read(&m->loan, start, block, bytes);
    if (!err)
        err = os_cache_supply(m->cache.memory, start, block, bytes, pins);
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
    if (!cache_entry_is_mapped(&m->cache))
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
    err_t err = open_volume(m);
    if (!err)
        err = loan_yield(&m->loan, &holder);
    if (err && err != E_IO)
        loan_end(&m->loan);
    (void)keep(m);
    m->is_loading = false;
}

static void destroy(struct private_map *m)
{
    ASSERT(!m->is_loading);
    if (m->cache.is_kept)
        (void)supervisor_forget(SUPERVISOR, cache_entry_serial(&m->cache));
    if (m->cache.memory) {
        cache_table_remove(&all, &m->cache);
        os_handle_close(m->cache.memory);
    }
    loan_free(&m->loan);
    release(m);
}

static void tend(void *map, bool is_unused)
{
    struct private_map *m = map;
    if (!m->is_ready || m->is_loading)
        return;
    if (is_unused)
        destroy(m);
    else if (loan_is_recalled(&m->loan))
        m->is_loading = task_start(load_task, m) == E_OK;
}

static void tend_task(void *unused)
{
    do {
        pause_for(SECOND);
        cache_table_sweep(&all, host_now(), 0, tend);
    } while (cache_table_count(&all));
    is_tending = false;
}

/* A running program outlasts an election, and the time in which the stores are mounted. */
static err_t serve_fault(const struct page_fault *fault)
{
    struct private_map *m = cache_table_find(&all, fault->memory);
    if (!m)
        return E_GONE;
    err_t err = E_IO;
    m->cache.holds++;
    for (struct retry retry = retry_for(PAGER_PATIENCE_S * SECOND);
         err == E_IO && cache_entry_is_mapped(&m->cache) && retry_again(&retry);)
        err = supply_block(m, fault->offset - fault->offset % CHUNK_BYTES, false);
    m->cache.holds--;
    const bool was_saved = err && os_cache_read(m->cache.memory, fault->offset, &(uint8_t){0}, 1) == E_OK;
    return was_saved ? E_OK : err;
}

static err_t start_pager(void)
{
    static struct pager pager = {.serve = serve_fault};
    if (!payer)
        TRY(supervisor_lasting_budget(SUPERVISOR, &payer));
    return pager_start(&pager, payer);
}

static err_t start_tending(void)
{
    is_tending = is_tending || task_start(tend_task, NULL) == E_OK;
    return is_tending ? E_OK : E_NO_MEMORY;
}

/* The first block is pinned, so that a loader which reads a program's header gets an error here, and no SIGBUS. */
static err_t furnish(struct private_map *m)
{
    handle_t memory;
    if (m->high <= m->low)
        return E_NOT_SUPPORTED;
    TRY(start_pager());
    TRY(os_cache_create(payer, m->high, 0, &memory));
    cache_table_add(&all, &m->cache, memory, m->loan.file->id);
    TRY(supply_block(m, m->low, true));
    if (keep(m) != E_OK && has_room_for(m->high - m->low))
        return E_NOT_SUPPORTED;
    return start_tending();
}

static err_t create(struct file *file, uint64_t low, uint64_t high, struct private_map **created)
{
    struct private_map *m = allocate(sizeof *m);
    err_t err = loan_begin(file, &m->loan);
    if (err) {
        release(m);
        return err;
    }
    m->volume = the_fs.ring->volume;
    m->low = low - low % CHUNK_BYTES;
    m->high = min64(high, m->loan.state.inode.fields.bytes);
    if ((err = furnish(m))) {
        destroy(m);
        return err;
    }
    m->is_ready = true;
    *created = m;
    return E_OK;
}

static bool shows(const struct private_map *m, const struct file *file, uint64_t low, uint64_t high)
{
    return m->loan.file == file && !file->commit_at && inode_has_contents_of(&m->loan.state.inode, &file->inode) &&
           !loan_is_recalled(&m->loan) && !m->loan.detached.bytes && m->low <= low && high <= m->high;
}

err_t private_map(struct file *file, uint64_t low, uint64_t high, struct file_memory_out *out)
{
    const uint64_t end = min64(high, file_size(file, &file->inode));
    struct private_map *m = cache_table_first(&all, file->id);
    while (m && !shows(m, file, low, end))
        m = cache_entry_next(&m->cache);
    if (!m && end < low + LEAST_BYTES)
        return E_NOT_SUPPORTED;
    if (!m)
        TRY(create(file, low, high, &m));
    *out = (struct file_memory_out){.memory_give = true, .bytes = m->high};
    return os_handle_dup(m->cache.memory, MAPPER_RIGHTS, &out->memory);
}

static err_t resume(handle_t memory, handle_t noted)
{
    struct notes notes;
    struct array loan = {0};
    TRY(os_cache_read(noted, 0, &notes, sizeof notes));
    array_grow(&loan, notes.loan_bytes);
    const err_t err = copy_notes(noted, sizeof notes, &loan, IPC_LEND_IN);
    if (!err) {
        struct private_map *m = allocate(sizeof *m);
        *m = (struct private_map){
            .cache.is_kept = true, .volume = notes.volume, .low = notes.low, .high = notes.high, .is_ready = true};
        loan_resume(&the_fs, array_slice(&loan), &m->loan);
        cache_table_add(&all, &m->cache, memory, m->loan.state.inode.value->id);
    }
    array_free(&loan);
    return err;
}

/* Its missing pages raise SIGBUS from now on. */
static void abandon(handle_t memory, err_t cause)
{
    struct handle_info info;
    host_log(&the_fs, "cannot resume a mapping: %s", os_error_text(cause));
    if (os_handle_info(memory, &info) == E_OK)
        (void)supervisor_forget(SUPERVISOR, info.serial);
    os_handle_close(memory);
}

void private_maps_resume(void)
{
    handle_t memory, notes;
    uint32_t position = 0;
    err_t err;
    while (!(err = supervisor_kept(SUPERVISOR, position, &position, &memory, &notes))) {
        if ((err = resume(memory, notes)))
            abandon(memory, err);
        os_handle_close(notes);
    }
    if (position && (start_pager() || start_tending()))
        err = E_NO_MEMORY;
    if (err != E_NOT_FOUND)
        host_log(&the_fs, "cannot resume all mappings: %s", os_error_text(err));
}
