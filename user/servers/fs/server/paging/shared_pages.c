/* The pages of shared mappings (host.h) as caches of the kernel, and their faults. mappings/mapped.c decides all else.
 *
 * A restarted server resumes a cache in two steps. Before it answers anybody, it empties the cache and keeps the file
 * from being deleted. The first fault or mapping then *attaches* the cache to the file, which needs a quorum.
 *
 * Locks end with the server, and one on another file may guard the mapped writes, as in LMDB. So a writable mapping is
 * not resumed if its user may have held any lock: its mapped writes could undo the work of the next holder. */
#include "mappings/mapped.h"
#include "server/paging/pager.h"
#include "server/requests/lockers.h"

struct notes {
    uint64_t volume, inode, snapshot;
    struct mapping_notes mapping;
    uint64_t writer; /* the user that has mapped it writable, or ANY_USER for several */
    bool has_writer, writer_has_locks;
};

struct host_pages {
    struct cache_entry cache; /* its key is the inode. A baseline is in no table */
    struct file *file;        /* NULL for a baseline */
    bool is_detached;         /* then it has a reference to the file */
    handle_t noted;           /* HANDLE_NONE: it ends with this server */
    struct notes notes;
    struct holding holding; /* none after a restart */
};

struct cache_table shared_maps;

const struct cache_entry *shared_entry(const struct host_pages *pages)
{
    return &pages->cache;
}

/* ---- restarts ---- */

/* The notes lie in one resident page, so they change at once, and that cannot fail. */
void host_pages_note(struct host_pages *pages, const struct mapping_notes *notes)
{
    if (!pages->noted || !memcmp(&pages->notes.mapping, notes, sizeof *notes))
        return;
    pages->notes.mapping = *notes;
    (void)pager_rewrite(pages->noted, SLICE_OF(pages->notes));
}

static void note_locks(struct host_pages *pages, bool has_new_writer)
{
    const bool has_locks = pages->notes.has_writer && lockers_include(pages->notes.writer);
    if (!pages->noted || (has_locks == pages->notes.writer_has_locks && !has_new_writer))
        return;
    pages->notes.writer_has_locks = has_locks;
    (void)pager_rewrite(pages->noted, SLICE_OF(pages->notes));
}

void shared_note_writer(struct host_pages *pages, uint32_t user)
{
    if (pages->notes.has_writer && pages->notes.writer == user)
        return;
    pages->notes.writer = pages->notes.has_writer ? ANY_USER : user;
    pages->notes.has_writer = true;
    note_locks(pages, true);
}

void shared_note_lockers(void)
{
    struct cache_entry *entry = shared_maps.hand;
    for (size_t left = cache_table_count(&shared_maps); left > 0; left--, entry = entry->next)
        note_locks((struct host_pages *)entry, false);
}

/* False if a page has mapped writes. Programs may be making some meanwhile. */
static bool empty(struct host_pages *pages)
{
    struct memory_info info = {0};
    host_pages_evict(pages);
    for (uint64_t at = 0;; at += PAGE_BYTES) {
        at = os_control(pages->cache.memory, OP_MEMORY_INFO, (uint64_t)&info, at + 1, 0, 0).value;
        if (at >= info.bytes)
            break;
        if (!host_pages_unpin(pages, at))
            return false;
    }
    host_pages_evict(pages);
    return true;
}

/* NULL if the cache is ready to be attached. It then spans all its mappings, since the file may grow until then. */
static const char *find_obstacle(struct host_pages *pages)
{
    const struct mapping_notes *notes = &pages->notes.mapping;
    if (notes->is_locked)
        return "the locks on its file have ended";
    if (notes->has_marked_dirty || !empty(pages)) {
        (void)host_pages_resize(pages, 0); /* every access raises SIGBUS */
        return "its uncommitted stores were lost";
    }
    if (pages->notes.writer_has_locks)
        return "its writer's locks have ended";
    return host_pages_resize(pages, notes->high) ? "out of memory" : NULL;
}

void shared_resume(handle_t memory, handle_t noted, struct slice saved)
{
    struct host_pages *pages = allocate(sizeof *pages);
    *pages = (struct host_pages){.cache.is_kept = true, .is_detached = true, .noted = noted};
    (void)slice_get(saved, &pages->notes, sizeof pages->notes);
    cache_table_add(&shared_maps, &pages->cache, memory, pages->notes.inode);
    pages->file = file_acquire_unread(&the_fs, pages->notes.inode, (uint32_t)pages->notes.snapshot);
    const char *obstacle = find_obstacle(pages);
    if (!obstacle)
        return;
    host_log_error(&the_fs, "cannot resume a shared mapping of inode %lu: %s", pages->notes.inode, obstacle);
    host_pages_destroy(pages);
}

static err_t shared_attach(struct file *file)
{
    struct host_pages *pages = cache_table_first(&shared_maps, file->id);
    if (!pages || !pages->is_detached)
        return E_OK;
    pages->cache.holds++;
    err_t err = pager_open_volume(pages->notes.volume);
    if (!err)
        err = mapping_resume(file, pages, &pages->notes.mapping);
    pages->cache.holds--;
    if (err == E_GONE || err == E_NO_ENTRY) {
        host_pages_destroy(pages);
        return E_OK;
    }
    TRY(err);
    pages->is_detached = false;
    file_put(file);
    return E_OK;
}

err_t shared_open(const struct opener *o, const struct mapping_request *request)
{
    const struct holding holding = {o->user, RESOURCE_SHARED_MAPS, 1};
    TRY(shared_attach(o->file));
    if (o->file->mapping)
        return mapping_open(o, request);
    if (!holding_begin(&the_fs, holding, pager_files_max()))
        return E_NO_MEMORY;
    const err_t err = mapping_open(o, request);
    if (o->file->mapping)
        o->file->mapping->cache->holding = holding;
    else
        holding_end(&the_fs, holding);
    return err;
}

/* mappings/mapped.c ends the attached ones, after it has committed their mapped writes. */
void shared_tend(void *record, bool is_unused)
{
    struct host_pages *pages = record;
    if (is_unused && pages->is_detached)
        host_pages_destroy(pages);
    else
        note_locks(pages, false);
}

/* ---- faults ---- */

static err_t try_attach(uint64_t serial)
{
    const struct host_pages *pages = cache_table_find(&shared_maps, serial);
    if (!pages || !pages->is_detached)
        return E_OK;
    struct file *file = pages->file;
    file->refs++;
    mutex_lock(&file->mutex);
    const err_t err = shared_attach(file);
    mutex_unlock(&file->mutex);
    file_put(file);
    return err;
}

static err_t try_fault(const struct page_fault *fault)
{
    const struct host_pages *pages = cache_table_find(&shared_maps, fault->memory);
    if (!pages)
        return E_GONE;
    return mapping_fault(pages->file, fault->offset, fault->stores);
}

/* After a restart, it waits until the stores are mounted and the earlier server's locks have ended. Without memory, it
 * waits until other files have been cleaned too. */
err_t shared_fault(const struct page_fault *fault)
{
    err_t err = try_attach(fault->memory);
    for (struct retry retry = retry_for(PAGER_PATIENCE_S * NS_PER_S);
         (err == E_IO || err == E_NO_MEMORY) && retry_again(&retry);)
        err = try_attach(fault->memory);
    TRY(err);
    err = try_fault(fault);
    for (struct retry retry = retry_for(2 * MAPPING_COMMIT_PERIOD);
         (err == E_NO_MEMORY || err == E_AGAIN) && retry_again(&retry);) {
        private_drop_unused();
        err = try_fault(fault);
    }
    return err;
}

/* ---- host.h ---- */

uint64_t host_pages_bytes_max(void)
{
    return mirrors_bytes_max();
}

err_t host_pages_create(struct file *file, struct host_pages **pages)
{
    handle_t memory;
    if (file && cache_table_count(&shared_maps) >= pager_files_max())
        return E_NO_MEMORY;
    TRY(pager_start());
    TRY(os_cache_create(file ? map_budgets.caches : map_budgets.baselines, PAGE_BYTES, MEMORY_FILE, &memory));
    struct host_pages *p = *pages = allocate(sizeof *p);
    *p = (struct host_pages){.cache.memory = memory, .file = file};
    if (!file)
        return E_OK;
    p->notes =
        (struct notes){.volume = the_fs.roster->volume, .inode = file->id, .snapshot = file->inode.value->snapshot};
    cache_table_add(&shared_maps, &p->cache, memory, file->id);
    (void)pager_keep(&p->cache, MAP_KIND_SHARED, SLICE_OF(p->notes), &p->noted);
    return E_OK;
}

void host_pages_destroy(struct host_pages *pages)
{
    if (pages->file)
        pager_drop(&shared_maps, &pages->cache);
    else
        os_handle_close(pages->cache.memory);
    if (pages->noted)
        os_handle_close(pages->noted);
    if (pages->is_detached)
        file_put(pages->file);
    holding_end(&the_fs, pages->holding);
    release(pages);
}

bool host_pages_are_mapped(const struct host_pages *pages)
{
    return cache_entry_is_mapped(&pages->cache);
}

err_t host_pages_resize(struct host_pages *pages, uint64_t bytes)
{
    return os_control(pages->cache.memory, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err;
}

bool host_pages_read(const struct host_pages *pages, uint64_t offset, void *to, size_t bytes)
{
    const err_t err = os_cache_read(pages->cache.memory, offset, to, bytes);
    ASSERT(!err || err == E_NOT_FOUND);
    return !err;
}

bool host_pages_write(struct host_pages *pages, uint64_t offset, struct slice data)
{
    uint64_t done;
    return os_memory_rw(pages->cache.memory, offset, (void *)data.at, data.bytes, IPC_LEND_OUT, &done) == E_OK;
}

err_t host_pages_supply(struct host_pages *pages, uint64_t offset, struct slice data, bool pins)
{
    return os_cache_supply(pages->cache.memory, offset, data.at, data.bytes, pins);
}

bool host_pages_unpin(struct host_pages *pages, uint64_t offset)
{
    return os_cache_unpin(pages->cache.memory, offset) == E_OK;
}

void host_pages_evict(struct host_pages *pages)
{
    os_cache_evict(pages->cache.memory, 0, UINT64_MAX);
}

bool host_pages_take_dirty(struct host_pages *pages, uint64_t *offset, uint64_t *end)
{
    const uint64_t run = os_control(pages->cache.memory, OP_MEMORY_TAKE_DIRTY, *offset, CHUNK_BYTES, 0, 0).value;
    *offset = DIRTY_OFFSET(run);
    *end = *offset + DIRTY_BYTES(run);
    return run != 0;
}
