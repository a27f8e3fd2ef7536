/* Private mappings and program text. Each shows a range of one state of its file, and never changes.
 *
 * A large range is a sealed cache that faults fill from a kept state (mappings/kept_states.h). When that is recalled,
 * the whole range is loaded and pinned. If that does not fit, only the changed blocks are. One that does not fit either
 * can no longer be read. Notes that are out of date give a restarted server the same bytes or an error.
 *
 * A range that is small, or cannot be kept, is a *copy*: it is loaded at once, and then needs no server. */
#include "mappings/kept_states.h"
#include "mappings/mapped.h"
#include "server/paging/pager.h"

#include <os/startup.h>

#define LEAST_BYTES (8u << 20)      /* that are kept */
#define SPARE_SHARE 8u              /* of the node's memory, which pinning leaves free */
#define LINGER      (10 * NS_PER_S) /* for which an unused copy awaits the next exec */

struct private_map {
    struct cache_entry cache; /* its key is the inode */
    uint64_t low, high;       /* `high` is at most the file's size. With a kept state, `low` begins a block */
    bool is_loading;
    uint32_t user;               /* who asked for it first */
    struct holding place, bytes; /* none after a restart */
    /* Of a copy: */
    struct file *copied; /* a reference */
    uint32_t seen;       /* changes_of() when it was loaded */
    /* Of the others: */
    struct kept_state kept;
    uint64_t volume;
    bool has_lost;
};

struct notes {
    uint64_t volume, low, high; /* the kept state follows */
};

struct cache_table private_maps;

static err_t hold(struct holding wanted, uint64_t capacity, struct holding *held)
{
    if (!holding_begin(&the_fs, wanted, capacity))
        return E_NO_MEMORY;
    *held = wanted;
    return E_OK;
}

/* ---- copies ---- */

static uint32_t changes_of(const struct file *file)
{
    return file->overtaken + file->failures + file->edits;
}

/* Pages of zeros stay holes. */
static err_t load_copy(const struct private_map *m)
{
    static const uint8_t zeros[PAGE_BYTES];
    uint8_t *block = allocate(CHUNK_BYTES);
    err_t err = os_control(m->cache.memory, OP_MEMORY_RESIZE, m->high, 0, 0, 0).err;
    for (uint64_t offset = m->low, bytes; !err && offset < m->high; offset += bytes) {
        bytes = smaller(m->high - offset, CHUNK_BYTES - offset % CHUNK_BYTES);
        err = file_read_range(m->copied, offset, block, bytes);
        for (uint64_t at = 0, done; !err && at < bytes; at += PAGE_BYTES) {
            const size_t part = smaller(bytes - at, PAGE_BYTES);
            if (memcmp(block + at, zeros, part) != 0)
                err = os_memory_rw(m->cache.memory, offset + at, block + at, part, IPC_LEND_OUT, &done);
        }
    }
    release(block);
    return err;
}

static err_t furnish_copy(struct private_map *m, struct file *file)
{
    handle_t memory;
    TRY(hold((struct holding){m->user, RESOURCE_COPIES, 1}, pager_files_max(), &m->place));
    if (file->appended.bytes)
        file_commit(file);
    m->high = smaller(m->high, file_size(file, &file->inode));
    const uint64_t bytes = smaller(m->high - smaller(m->low, m->high), file_allocated_bytes(file));
    TRY(hold((struct holding){m->user, RESOURCE_COPIED_BYTES, bytes}, mirrors_bytes_max(), &m->bytes));
    m->seen = changes_of(file);
    m->copied = file;
    file->refs++;
    TRY(pager_start());
    TRY(os_create(map_budgets.copies, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &memory));
    cache_table_add(&private_maps, &m->cache, memory, file->id);
    return load_copy(m);
}

/* ---- kept states ---- */

static err_t keep(struct private_map *m)
{
    const struct notes notes = {m->volume, m->low, m->high};
    struct array saved = {0};
    array_add(&saved, SLICE_OF(notes));
    kept_state_save(&m->kept, &saved);
    const err_t err = pager_keep(&m->cache, MAP_KIND_PRIVATE, array_slice(&saved), NULL);
    array_free(&saved);
    return err;
}

void private_resume(handle_t memory, struct slice saved)
{
    const struct notes *notes = saved.at;
    struct private_map *m = allocate(sizeof *m);
    *m = (struct private_map){.cache.is_kept = true, .volume = notes->volume, .low = notes->low, .high = notes->high};
    kept_state_resume(&the_fs, slice_from(saved, sizeof *notes), &m->kept);
    cache_table_add(&private_maps, &m->cache, memory, m->kept.state.inode.value->id);
}

static err_t supply_block(struct private_map *m, uint64_t start, bool pins)
{
    ASSERT(start % CHUNK_BYTES == 0 && start < m->high);
    TRY(pager_open_volume(m->volume));
    const uint64_t bytes = smaller(m->high - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    err_t err = kept_state_read(&m->kept, start, block, bytes);
    if (!err)
        err = os_cache_supply(m->cache.memory, start, block, bytes, pins);
    release(block);
    return err;
}

static bool has_room_for(uint64_t bytes)
{
    struct budget_info budget = {0};
    struct system_info node = {0};
    os_control(map_budgets.caches, OP_BUDGET_INFO, (uint64_t)&budget, 0, 0, 0);
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&node, 0, 0, 0);
    return budget.used_bytes + bytes <= mirrors_bytes_max() &&
           bytes + node.usable_bytes / SPARE_SHARE <= node.free_bytes;
}

static err_t save_block(void *map, uint64_t start)
{
    struct private_map *m = map;
    if (!cache_entry_is_mapped(&m->cache))
        return E_GONE;
    err_t err = E_NO_MEMORY;
    if (has_room_for(CHUNK_BYTES))
        err = supply_block(m, start, true);
    if (err != E_NO_MEMORY)
        return err;
    if (!m->has_lost)
        host_log_error(&the_fs, "a mapped file has changed, and its old contents do not fit into memory");
    m->has_lost = true;
    return E_OK;
}

/* Without a quorum it keeps the kept state, and is started again. */
static void load_task(void *map)
{
    struct private_map *m = map;
    const struct kept_state_holder holder = {m->low, m->high, has_room_for(m->high - m->low), save_block, m};
    err_t err = pager_open_volume(m->volume);
    if (!err)
        err = kept_state_yield(&m->kept, &holder);
    if (err && err != E_IO)
        kept_state_end(&m->kept);
    (void)keep(m);
    m->is_loading = false;
}

/* A running program outlasts an election, and the time in which the stores are mounted. */
err_t private_fault(const struct page_fault *fault)
{
    struct private_map *m = cache_table_find(&private_maps, fault->memory);
    if (!m)
        return E_GONE;
    err_t err = E_IO;
    m->cache.holds++;
    for (struct retry retry = retry_for(PAGER_PATIENCE_S * NS_PER_S);
         err == E_IO && cache_entry_is_mapped(&m->cache) && retry_again(&retry);)
        err = supply_block(m, fault->offset - fault->offset % CHUNK_BYTES, false);
    m->cache.holds--;
    const bool was_saved = err && os_cache_read(m->cache.memory, fault->offset, &(uint8_t){0}, 1) == E_OK;
    return was_saved ? E_OK : err;
}

/* The first block is pinned, so that a loader which reads a program's header gets an error here, and no SIGBUS.
 * E_NOT_SUPPORTED: make a copy instead. */
static err_t furnish_kept(struct private_map *m, struct file *file)
{
    handle_t memory;
    TRY(hold((struct holding){m->user, RESOURCE_LENT_MAPS, 1}, 2 * pager_files_max(), &m->place));
    const err_t err = kept_state_begin(file, &m->kept);
    if (err) {
        m->kept = (struct kept_state){0}; /* it has been freed */
        return err;
    }
    m->volume = the_fs.roster->volume;
    m->low -= m->low % CHUNK_BYTES;
    m->high = smaller(m->high, m->kept.state.inode.fields.bytes);
    if (m->high <= m->low)
        return E_NOT_SUPPORTED;
    TRY(pager_start());
    TRY(os_cache_create(map_budgets.caches, m->high, 0, &memory));
    cache_table_add(&private_maps, &m->cache, memory, file->id);
    TRY(supply_block(m, m->low, true));
    return keep(m) != E_OK && has_room_for(m->high - m->low) ? E_NOT_SUPPORTED : E_OK;
}

/* ---- both ---- */

static void destroy(struct private_map *m)
{
    ASSERT(!m->is_loading);
    if (m->cache.memory)
        pager_drop(&private_maps, &m->cache);
    if (m->copied)
        file_put(m->copied);
    holding_end(&the_fs, m->place);
    holding_end(&the_fs, m->bytes);
    kept_state_free(&m->kept);
    release(m);
}

static bool is_current(const struct private_map *m, const struct file *file)
{
    if (m->copied)
        return m->seen == changes_of(file);
    return m->kept.file == file && !file->commit_at && inode_has_contents_of(&m->kept.state.inode, &file->inode) &&
           !kept_state_is_recalled(&m->kept) && !m->kept.detached.bytes;
}

void private_tend(void *map, bool is_unused)
{
    struct private_map *m = map;
    if (m->is_loading)
        return;
    const bool lingers = m->copied && host_now() < m->cache.used_ns + LINGER;
    if ((is_unused && !lingers) || (m->copied && !is_current(m, m->copied)))
        destroy(m);
    else if (kept_state_is_recalled(&m->kept))
        m->is_loading = task_start(load_task, m) == E_OK;
}

static void drop_if_unused(void *map, bool is_unused)
{
    struct private_map *m = map;
    if (is_unused && !m->is_loading)
        destroy(m);
}

void private_drop_unused(void)
{
    for (size_t sweeps = cache_table_count(&private_maps) / SWEEP_ENTRIES_MAX + 1; sweeps > 0; sweeps--)
        cache_table_sweep(&private_maps, host_now(), 0, drop_if_unused);
}

static err_t create(struct file *file, uint32_t user, uint64_t low, uint64_t high, bool is_kept,
                    struct private_map **created)
{
    struct private_map *m = allocate(sizeof *m);
    *m = (struct private_map){.low = low, .high = high, .is_loading = true, .user = user};
    err_t err;
    if (is_kept)
        err = furnish_kept(m, file);
    else
        err = furnish_copy(m, file);
    m->is_loading = false;
    if (err)
        destroy(m);
    else
        *created = m;
    return err;
}

/* Forgets a copy that does not serve, so a file has at most one. Its users keep it. */
static struct private_map *find(const struct file *file, uint64_t low, uint64_t high)
{
    for (struct private_map *m = cache_table_first(&private_maps, file->id), *next; m; m = next) {
        next = cache_entry_next(&m->cache);
        if (is_current(m, file) && m->low <= low && high <= m->high)
            return m;
        if (m->copied)
            destroy(m);
    }
    return NULL;
}

err_t private_map(struct file *file, uint32_t user, uint64_t low, uint64_t high, struct file_memory_out *out)
{
    TRY(mapping_commit_dirty(file));
    const uint64_t end = smaller(high, file_size(file, &file->inode));
    struct private_map *m = find(file, low, end);
    if (!m) {
        err_t err = E_NOT_SUPPORTED;
        if (end >= low + LEAST_BYTES)
            err = create(file, user, low, high, true, &m);
        TRY(err == E_NOT_SUPPORTED ? create(file, user, low, high, false, &m) : err);
    }
    m->cache.used_ns = host_now();
    *out = (struct file_memory_out){.memory_give = true, .bytes = m->high};
    return os_handle_dup(m->cache.memory, MAPPER_RIGHTS, &out->memory);
}
