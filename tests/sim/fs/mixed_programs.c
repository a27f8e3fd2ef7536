/* The programs of the mixed workload. Each opens a file, makes random calls, and tells the model what they return. */
#include "files/contents/allocate.h"
#include "mapper.h"
#include "mixed.h"

struct program {
    struct actor actor;
    struct opener opener;
    struct mapper view;
    struct cells cells;       /* of its next call */
    uint32_t losses_reported; /* to the model, out of the failures that the file counts */
    uint8_t *buffer;
};

static const struct program *last_mappers[MACHINES_MAX + 1]; /* one outlasts a restart of its server */

err_t open_for(struct fs *fs, uint32_t user, const char *path, uint32_t flags, struct opener *o)
{
    return (opener_open)(fs, &(struct caller){.user = user}, path, OPEN_READ | flags, 0666, NO_FENCE, o);
}

static err_t read_padded(struct opener *o, uint64_t offset, uint8_t *to, uint64_t bytes)
{
    uint32_t count;
    TRY(opener_read(o, offset, to, (uint32_t)bytes, &count));
    memset(to + count, 0, bytes - count);
    return E_OK;
}

err_t read_span(struct fs *fs, const struct modeled_file *file, const char *path, uint8_t *to)
{
    struct opener o;
    TRY(open_for(fs, OWNER_ADMIN, path, 0, &o));
    const err_t err = read_padded(&o, 0, to, file->starts[file->cells]);
    OK(opener_close(&o));
    return err;
}

err_t check_file(struct fs *fs, struct modeled_file *file)
{
    const struct actor reader = {file, fs, .fetched_at = history_tick()};
    uint8_t *data = host_resize(NULL, file->starts[file->cells]);
    const err_t err = read_span(fs, file, file->path, data);
    if (!err)
        history_check(&reader, (struct cells){0, file->cells}, data, 0, NEVER);
    release(data);
    return err;
}

static uint64_t start_of(const struct program *p, uint32_t cell)
{
    return p->actor.file->starts[cell];
}

static uint64_t offset_of(const struct program *p)
{
    return start_of(p, p->cells.first);
}

static uint64_t length_of(const struct program *p)
{
    return start_of(p, p->cells.end) - offset_of(p);
}

static struct slice fill_cell(const struct program *p, uint32_t cell, uint8_t value)
{
    const size_t bytes = start_of(p, cell + 1) - start_of(p, cell);
    return (struct slice){memset(p->buffer + (start_of(p, cell) - offset_of(p)), value, bytes), bytes};
}

/* ---- changes ---- */

static err_t returned(const struct program *p, err_t result)
{
    history_return(&p->actor, result);
    return result;
}

static err_t call_write(struct program *p)
{
    for (uint32_t cell = p->cells.first; cell < p->cells.end; cell++) {
        const uint8_t value = history_new_value(p->actor.file, cell);
        (void)fill_cell(p, cell, value);
        history_begin(&p->actor, BY_WRITE, cell, value);
    }
    return returned(p, opener_write(&p->opener, offset_of(p), (struct slice){p->buffer, length_of(p)}, NO_ORIGIN));
}

static err_t need_view(struct program *p)
{
    TRY(p->view.pages ? E_OK : map_file(&p->opener, NO_ORIGIN, &p->view));
    last_mappers[machine_of(p->actor.server->node)] = p;
    return E_OK;
}

/* A store to the last page beyond the end of the file is not data, so the program makes none. */
static err_t store(struct program *p, uint8_t (*choose)(const struct modeled_file *, uint32_t))
{
    TRY(need_view(p));
    for (uint32_t cell = p->cells.first; cell < p->cells.end; cell++) {
        TRY(map_prepare_store(&p->view, start_of(p, cell)));
        const uint8_t value = choose(p->actor.file, cell);
        history_begin(&p->actor, BY_STORE, cell, value);
        OK(returned(p, map_store(&p->view, start_of(p, cell), fill_cell(p, cell, value))));
    }
    return E_OK;
}

static err_t call_store(struct program *p)
{
    return store(p, history_new_value);
}

static err_t call_restore(struct program *p)
{
    return store(p, history_recent_value);
}

/* It can cut off another node's stores, whose sync then fails. */
static err_t call_truncate(struct program *p)
{
    if (mixed.is_calm)
        return E_OK;
    for (uint32_t cell = p->cells.first; cell < p->actor.file->cells; cell++)
        history_begin(&p->actor, BY_TRUNCATION, cell, 0);
    return returned(p, opener_truncate(&p->opener, offset_of(p), NO_ORIGIN));
}

static err_t call_extend(struct program *p)
{
    return opener_truncate(&p->opener, start_of(p, p->actor.file->cells), NO_ORIGIN);
}

static err_t call_punch(struct program *p)
{
    for (uint32_t cell = p->cells.first; cell < p->cells.end; cell++)
        history_begin(&p->actor, BY_PUNCH, cell, 0);
    return returned(p, allocate_range(&p->opener, ALLOCATE_PUNCH, offset_of(p), length_of(p)));
}

static err_t call_allocate(struct program *p)
{
    TRY(allocate_range(&p->opener, ALLOCATE_CHECK, offset_of(p), length_of(p)));
    return allocate_range(&p->opener, ALLOCATE_GROW, offset_of(p), length_of(p));
}

/* ---- commits and locks ---- */

/* After an error that dropped nothing, the next sync still has to commit everything. */
static err_t synced(struct program *p, err_t result)
{
    EXPECT(result != E_QUOTA);
    if (!result)
        history_confirm(&p->actor);
    else if (p->opener.file->failures != p->losses_reported)
        history_report_loss(&p->actor);
    p->losses_reported = p->opener.file->failures;
    return result;
}

static err_t call_sync(struct program *p)
{
    const uint64_t began = history_tick();
    if (!p->view.pages || below(2))
        return synced(p, opener_sync(&p->opener));
    TRY(synced(p, map_sync(&p->view)));
    p->actor.fetched_at = began;
    return E_OK;
}

/* A program that is killed does not unmap. */
static err_t call_exit(struct program *p)
{
    if (last_mappers[machine_of(p->actor.server->node)] == p)
        last_mappers[machine_of(p->actor.server->node)] = NULL;
    if (p->view.pages && below(2))
        map_abandon(&p->view);
    const err_t of_unmap = p->view.pages ? synced(p, map_unmap(&p->view)) : E_OK;
    const err_t of_close = opener_close(&p->opener);
    (of_close ? history_report_loss : history_confirm)(&p->actor);
    return of_unmap ? of_unmap : of_close;
}

static err_t set_lock(struct program *p, uint8_t type)
{
    const bool uses_flock = p->actor.file == mixed.files;
    if (uses_flock)
        return lock_whole(&p->opener, type, LOCK_TRY);
    return lock_range(&p->opener, type, 0, UINT64_MAX);
}

static err_t call_lock(struct program *p)
{
    const uint64_t began = history_tick();
    if (p->actor.tenure)
        return E_OK;
    TRY(set_lock(p, FILE_LOCK_EXCLUSIVE));
    p->actor.fetched_at = began;
    p->actor.tenure = p->opener.file->inode.value->history.version;
    return E_OK;
}

/* Unlocking commits, but only the next sync would report a failure. */
static err_t call_unlock(struct program *p)
{
    if (!p->actor.tenure)
        return E_OK;
    p->actor.tenure = 0;
    TRY(set_lock(p, FILE_UNLOCKED));
    if (mixed.is_calm)
        history_confirm(&p->actor);
    return E_OK;
}

/* ---- reads ---- */

/* After a fault, uncommitted changes can vanish before their writers have asked. */
static uint64_t coherent_time(void)
{
    return mixed.is_calm ? history_tick() : 0;
}

static err_t call_read(struct program *p)
{
    const uint64_t coherent_at = coherent_time();
    TRY(read_padded(&p->opener, offset_of(p), p->buffer, length_of(p)));
    history_check(&p->actor, p->cells, p->buffer, coherent_at, NEVER);
    return E_OK;
}

static err_t call_load(struct program *p)
{
    TRY(need_view(p));
    const uint64_t coherent_at = coherent_time();
    if (!below(4))
        map_evict(&p->view);
    TRY(map_load(&p->view, offset_of(p), p->buffer, length_of(p)));
    history_check(&p->actor, p->cells, p->buffer, coherent_at, NEVER);
    return E_OK;
}

static err_t call_check(struct program *p)
{
    return check_file(p->opener.file->fs, p->actor.file);
}

/* As a database does it: after a failed commit, it stores the old or the new values again. */
static err_t call_update(struct program *p)
{
    TRY(call_store(p));
    if (below(2)) {
        TRY(below(4) ? call_sync(p) : E_OK);
        TRY(call_write(p));
    }
    if (call_sync(p) != E_OK) {
        EXPECT(!mixed.is_calm);
        TRY(call_restore(p));
        TRY(call_sync(p));
    }
    return call_check(p);
}

/* All programs change the first cell under the lock, which a slow one can lose. */
static err_t call_count(struct program *p)
{
    p->cells = (struct cells){0, 1};
    TRY(call_lock(p));
    TRY(p->view.pages ? call_store(p) : call_write(p));
    if (p->view.pages && !mixed.is_calm && below(2)) {
        revoke_grants(p->actor.file == mixed.files ? "flock" : "fcntl");
        pause_for(below(4 * NS_PER_S));
    }
    TRY(call_unlock(p));
    TRY(call_sync(p));
    return call_check(p);
}

/* ---- the choice ---- */

static const struct program_call {
    const char *name;
    err_t (*make)(struct program *);
    uint32_t weight;
    bool changes;
} calls[] = {{"write", call_write, 6, true},       {"store", call_store, 9, true},   {"restore", call_restore, 5, true},
             {"truncate", call_truncate, 1, true}, {"extend", call_extend, 2, true}, {"punch", call_punch, 1, true},
             {"allocate", call_allocate, 1, true}, {"sync", call_sync, 6, false},    {"lock", call_lock, 4, false},
             {"unlock", call_unlock, 6, false},    {"read", call_read, 3, false},    {"load", call_load, 5, false},
             {"check", call_check, 2, false},      {"update", call_update, 5, true}, {"count", call_count, 4, true}};

static const struct program_call *choose_call(const struct program *p)
{
    for (;;) {
        const struct program_call *call = &calls[below(sizeof calls / sizeof *calls)];
        if (below(10) < call->weight && (!call->changes || p->opener.flags & OPEN_WRITE))
            return call;
    }
}

static void choose_cells(struct program *p)
{
    const uint32_t count = p->actor.file->cells, first = (uint32_t)below(below(2) ? count : 1 + count / 8);
    p->cells = (struct cells){first, first + 1 + (uint32_t)below(smaller(count - first, below(3) ? 4 : count))};
}

/* A server must not satisfy the model by failing without a cause. */
static void review(struct fs *fs, const struct program *p, const char *call, err_t err)
{
    const bool is_refusal = err == E_QUOTA || err == E_RANGE || err == E_AGAIN || err == E_BUSY;
    const bool is_fault = err == E_IO || err == E_FULL || err == E_STALE_FENCE;
    host_log(fs, "%s: program %lu at %lu: %s, cells %u to %u: error %u", p->actor.file->path, p->actor.id,
             history_tick(), call, p->cells.first, p->cells.end - 1, err);
    if (err && !is_refusal && (mixed.is_calm || !is_fault))
        fail("%s fails with error %u", call, err);
}

/* A mapping that goes on after a restart tells its program that no store was lost in it. */
static const struct program *find_survivor(const struct fs *fs)
{
    const struct program *p = last_mappers[machine_of(fs->node)];
    if (!p || p->actor.server == fs)
        return NULL;
    last_mappers[machine_of(fs->node)] = NULL;
    if (!map_can_resume(&p->view))
        return NULL;
    if (p->losses_reported == p->opener.file->failures)
        history_confirm_stores(&p->actor);
    return p;
}

/* A survivor opens its file again, and keeps its mapping. */
static void run_program(struct fs *fs, const struct program *survivor)
{
    const uint64_t began = history_tick();
    struct modeled_file *file = survivor ? survivor->actor.file : &mixed.files[below(MIXED_FILES)];
    const bool writes = survivor ? survivor->opener.flags & OPEN_WRITE : below(8);
    struct program p = {.actor = {file, fs, began, began, 0}};
    choose_cells(&p);
    const err_t err = open_for(fs, below(2) ? ACCOUNT : OWNER_ADMIN, file->path, writes ? OPEN_WRITE : 0, &p.opener);
    review(fs, &p, "open", err);
    if (err)
        return;
    p.buffer = host_resize(NULL, file->starts[file->cells]);
    p.losses_reported = p.opener.file->failures;
    if (survivor)
        review(fs, &p, "resume", map_resume(&survivor->view, &p.opener, SPAN_BYTES_MAX, &p.view));
    while (!mixed.is_stopping && below(25)) {
        const struct program_call *call = choose_call(&p);
        if (!below(3))
            choose_cells(&p);
        review(fs, &p, call->name, call->make(&p));
        pause_for(below(below(5) ? 20 * NS_PER_MS : 6 * NS_PER_S));
    }
    review(fs, &p, "exit", call_exit(&p));
    release(p.buffer);
}

void run_programs(struct fs *fs)
{
    for (; !mixed.is_stopping; pause_for(below(NS_PER_S)))
        run_program(fs, find_survivor(fs));
    mixed.clients[machine_of(fs->node)]--;
}
