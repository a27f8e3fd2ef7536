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
    struct hash_link link; /* its hash is the serial of the Memory */
    struct loan loan;
    handle_t memory;
    uint64_t volume, low, high; /* `low` begins a block; `high` is at most the file's size */
    uint32_t readers;           /* tasks that use it */
    bool is_loading, has_lost;
    bool is_kept; /* by the supervisor */
};

struct notes {
    uint64_t volume, low, high;
    uint64_t loan_bytes; /* which follow */
};

static struct hash_table all;
static handle_t payer;
static bool is_tending;

static struct private_map *next_map(const struct private_map *m)
{
    return HASH_ITEM(hash_after(&all, m ? &m->link : NULL), struct private_map, link);
}

static bool is_mapped(const struct private_map *m)
{
    return os_control(m->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > m->is_kept;
}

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
            err = supervisor_keep(SUPERVISOR, m->link.hash, m->memory, memory);
        os_handle_close(memory);
    }
    array_free(&loan);
    m->is_kept |= !err;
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
    ASSERT(!m->readers && !m->is_loading);
    if (m->is_kept)
        (void)supervisor_forget(SUPERVISOR, m->link.hash);
    if (m->memory)
        os_handle_close(m->memory);
    loan_free(&m->loan);
    release(m);
}

static void tend_task(void *unused)
{
    do {
        pause_for(SECOND);
        for (struct private_map *m = next_map(NULL), *next; m; m = next) {
            next = next_map(m);
            if (!m->readers && !m->is_loading && !is_mapped(m)) {
                hash_remove(&all, &m->link);
                destroy(m);
                continue;
            }
            if (!m->is_loading && loan_is_recalled(&m->loan))
                m->is_loading = task_start(load_task, m) == E_OK;
        }
    } while (all.count);
    is_tending = false;
}

/* A running program outlasts an election, and the time in which the stores are mounted. */
static err_t serve_fault(const struct page_fault *fault)
{
    struct private_map *m = HASH_ITEM(hash_find(&all, fault->memory), struct private_map, link);
    if (!m)
        return E_GONE;
    err_t err = E_IO;
    m->readers++;
    for (struct retry retry = retry_for(PAGER_PATIENCE_S * SECOND); err == E_IO && is_mapped(m) && retry_again(&retry);)
        err = supply_block(m, fault->offset - fault->offset % CHUNK_BYTES, false);
    m->readers--;
    const bool was_saved = err && os_cache_read(m->memory, fault->offset, &(uint8_t){0}, 1) == E_OK;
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
    struct handle_info info;
    if (m->high <= m->low)
        return E_NOT_SUPPORTED;
    TRY(start_pager());
    TRY(os_cache_create(payer, m->high, 0, &m->memory));
    TRY(os_handle_info(m->memory, &info));
    m->link.hash = info.serial;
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
    hash_add(&all, &m->link, m->link.hash);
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
    struct private_map *m = next_map(NULL);
    while (m && !shows(m, file, low, end))
        m = next_map(m);
    if (!m && end < low + LEAST_BYTES)
        return E_NOT_SUPPORTED;
    if (!m)
        TRY(create(file, low, high, &m));
    *out = (struct file_memory_out){.memory_give = true, .bytes = m->high};
    return os_handle_dup(m->memory, READER_RIGHTS, &out->memory);
}

static err_t resume(handle_t memory, handle_t noted)
{
    struct handle_info info;
    struct notes notes;
    struct array loan = {0};
    TRY(os_handle_info(memory, &info));
    TRY(os_cache_read(noted, 0, &notes, sizeof notes));
    array_grow(&loan, notes.loan_bytes);
    TRY(copy_notes(noted, sizeof notes, &loan, IPC_LEND_IN));
    struct private_map *m = allocate(sizeof *m);
    *m = (struct private_map){
        .memory = memory, .volume = notes.volume, .low = notes.low, .high = notes.high, .is_kept = true};
    loan_resume(&the_fs, array_slice(&loan), &m->loan);
    array_free(&loan);
    hash_add(&all, &m->link, info.serial);
    TRY(start_pager());
    return start_tending();
}

void private_maps_resume(void)
{
    handle_t memory, notes;
    uint32_t position = 0;
    err_t err;
    while (!(err = supervisor_kept(SUPERVISOR, position, &position, &memory, &notes)) && !(err = resume(memory, notes)))
        os_handle_close(notes);
    if (err != E_NOT_FOUND)
        os_panic("fs: cannot resume the private mappings: %s", os_error_text(err));
}
