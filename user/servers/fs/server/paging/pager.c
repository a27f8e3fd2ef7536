/* What private and shared mappings have in common: Budgets, faults, the sweep, and the way to a restarted server.
 *
 * The supervisor keeps each cache together with notes about it, and the lasting Budget pays for both. Faults wait while
 * no server runs. A cache that is not resumed keeps its pages, and raises SIGBUS for the missing ones. */
#include "server/paging/pager.h"
#include "heal/heal.h"

#include <idl/supervisor.h>
#include <os/log.h>
#include <os/startup.h>
#include <pager/fault_loop.h>

#define SUPERVISOR     os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER
#define FILES_MIN      4096u
#define FILES_MAX      (HANDLES_BOUND / 8) /* a shared mapping takes three handles */
#define BYTES_PER_FILE (128u << 10)        /* of mirrors_bytes_max */

struct notes_header {
    uint64_t kind, bytes; /* which follow */
};

struct map_budgets map_budgets;
static bool is_tending;

size_t pager_files_max(void)
{
    return smaller(larger(mirrors_bytes_max() / BYTES_PER_FILE, FILES_MIN), FILES_MAX);
}

err_t pager_open_volume(uint64_t volume)
{
    TRY(volume_open(&the_fs));
    return the_fs.roster->volume == volume ? E_OK : E_GONE;
}

static err_t serve_fault(struct fault_loop *loop, const struct page_fault *fault)
{
    tasks_lock();
    err_t err;
    if (cache_table_find(&private_maps, fault->memory))
        err = private_fault(fault);
    else
        err = shared_fault(fault);
    tasks_unlock();
    return err;
}

static void tend_task(void *unused)
{
    do {
        pause_for(NS_PER_S);
        cache_table_sweep(&private_maps, host_now(), 0, private_tend);
        cache_table_sweep(&shared_maps, host_now(), 0, shared_tend);
    } while (cache_table_count(&private_maps) || cache_table_count(&shared_maps));
    is_tending = false;
}

err_t pager_start(void)
{
    static struct fault_loop loop = {.serve = serve_fault, .start_thread = thread_start};
    const uint32_t flags = BUDGET_BY_USE | BUDGET_PROGRAMS;
    struct map_budgets *b = &map_budgets;
    if (!b->caches)
        TRY(supervisor_lasting_budget(SUPERVISOR, &b->caches));
    if (!b->copies)
        TRY(os_create(os_budget(), OBJECT_BUDGET, mirrors_bytes_max(), 1, flags, &b->copies));
    if (!b->baselines) /* each of their pages stands for a pinned one too */
        TRY(os_create(b->copies, OBJECT_BUDGET, mirrors_bytes_max() / 2, 1, flags, &b->baselines));
    TRY(fault_loop_start(&loop, b->caches));
    if (!is_tending)
        TRY(task_start(tend_task, NULL));
    is_tending = true;
    return E_OK;
}

/* ---- notes ---- */

static err_t copy_notes(handle_t noted, uint64_t offset, struct slice bytes, uint32_t direction)
{
    for (uint64_t at = 0, done; at < bytes.bytes; at += done)
        TRY(os_memory_rw(noted, offset + at, (char *)bytes.at + at, smaller(bytes.bytes - at, IPC_LENT_MAX), direction,
                         &done));
    return E_OK;
}

err_t pager_rewrite(handle_t noted, struct slice notes)
{
    return copy_notes(noted, sizeof(struct notes_header), notes, IPC_LEND_OUT);
}

err_t pager_keep(struct cache_entry *cache, enum map_kind kind, struct slice notes, handle_t *noted)
{
    const struct notes_header header = {kind, notes.bytes};
    handle_t memory;
    TRY(os_create(map_budgets.caches, OBJECT_MEMORY, sizeof header + notes.bytes, MEMORY_SHARED, 0, &memory));
    err_t err = copy_notes(memory, 0, SLICE_OF(header), IPC_LEND_OUT);
    if (!err)
        err = pager_rewrite(memory, notes);
    if (!err)
        err = supervisor_keep(SUPERVISOR, cache_entry_serial(cache), cache->memory, memory);
    cache->is_kept |= !err;
    if (!err && noted)
        *noted = memory;
    else
        os_handle_close(memory);
    return err;
}

void pager_drop(struct cache_table *table, struct cache_entry *cache)
{
    if (cache->is_kept)
        (void)supervisor_forget(SUPERVISOR, cache_entry_serial(cache));
    cache_table_remove(table, cache);
    os_handle_close(cache->memory);
}

/* Takes over both handles, unless it fails. */
static err_t resume(handle_t memory, handle_t noted)
{
    struct notes_header header;
    struct array notes = {0};
    TRY(os_cache_read(noted, 0, &header, sizeof header));
    array_grow(&notes, header.bytes);
    const err_t err = copy_notes(noted, sizeof header, array_slice(&notes), IPC_LEND_IN);
    if (!err && header.kind == MAP_KIND_SHARED) {
        shared_resume(memory, noted, array_slice(&notes));
    } else if (!err) {
        private_resume(memory, array_slice(&notes));
        os_handle_close(noted);
    }
    array_free(&notes);
    return err;
}

static void abandon(handle_t memory, handle_t noted, err_t cause)
{
    struct handle_info info;
    host_log_error(&the_fs, "cannot resume a mapping: %s", os_error_text(cause));
    if (os_handle_info(memory, &info) == E_OK)
        (void)supervisor_forget(SUPERVISOR, info.serial);
    os_handle_close(memory);
    os_handle_close(noted);
}

/* The pager also starts if nothing was kept, since the faults of other caches must be refused. */
void pager_resume(void)
{
    handle_t memory, noted;
    uint32_t position = 0;
    err_t err;
    for (;;) {
        err = supervisor_kept(SUPERVISOR, position, &position, &memory, &noted);
        if (err)
            break;
        err = resume(memory, noted);
        if (err)
            abandon(memory, noted, err);
    }
    if (err != E_NOT_FOUND)
        host_log_error(&the_fs, "cannot resume all mappings: %s", os_error_text(err));
    err = pager_start();
    if (err)
        host_log_error(&the_fs, "cannot serve page faults yet: %s", os_error_text(err));
}
