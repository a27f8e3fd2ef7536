/* file.memory: a mirror is a Memory that shows a range of a file. There is no pager, so the range is loaded at once.
 *
 *   - A snapshot serves private mappings and program text. It never changes: the file forgets it instead.
 *   - The shared mirror serves MAP_SHARED. Writes on this node go into it as well, and reads see its stores. What other
 *     nodes wrote arrives at the next file.memory, which msync sends.
 *
 * Once it is mapped writable, the shared mirror has a twin: its contents without the uncommitted stores. Only bytes
 * that differ from the twin are committed, so stores do not undo what another node wrote to the same page. The twin
 * changes only after a commit succeeds, so a failed one is repeated by the next sync.
 *
 * The caller holds file->mutex throughout, and whatever reads or commits the file blocks. */
#include "accounts/quota.h"
#include "journal/journal.h"
#include "shoal/server.h"

#include <abi/paging.h>
#include <abi/sizes.h>

#define READER_RIGHTS     (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)
#define MAPPED_FILES_MAX  4096u
#define BATCH_BYTES       (1u << 20) /* of stores in one commit */
#define WRITE_BACK_PERIOD (5 * SECOND)
#define LINGER            (10 * SECOND) /* for which an unused snapshot awaits the next exec */

struct mirror {
    handle_t memory; /* HANDLE_NONE: there is no such mirror */
    handle_t twin;
    uint64_t low, high; /* the range that was asked for, in whole pages */
    uint64_t bytes;     /* of the Memory: up to `high` or the end of the file */
    uint32_t seen;      /* unseen_changes() when it was last loaded */
};

struct mirrors {
    struct mirrors *next;
    struct file *file; /* a reference */
    struct mirror snapshot, shared;
    uint64_t used_at, written_back_at;
    struct origin origin; /* of the latest caller that asked to store; no task's if several programs store */
    bool is_limited;      /* like the opener of that caller */
    struct array pending; /* uint64_t, from MEMORY_TAKE_DIRTY: runs that are not committed yet */
};

struct PACKED store {
    uint64_t offset;
    uint32_t bytes; /* which follow, and then the twin's */
};

struct load_request {
    uint64_t offset;
    void *to;
    size_t bytes;
};

static const uint8_t zeros[PAGE_BYTES];
static handle_t budget;
static struct mirrors *all;
static uint32_t mapped_files;
static bool tending;

static uint64_t page_floor(uint64_t offset)
{
    return offset & ~(PAGE_BYTES - 1);
}

static uint32_t unseen_changes(const struct file *file)
{
    return file->overtaken + file->failures;
}

/* ---- the Memory ---- */

static err_t memory_new(handle_t *memory)
{
    if (!budget)
        TRY(os_create(os_budget(), OBJECT_BUDGET, mirrors_bytes_max(), 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &budget));
    return os_create(budget, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, memory);
}

static bool is_in_use(const struct mirror *m)
{
    return m->memory && os_control(m->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
}

static void forget(struct mirror *m)
{
    if (m->memory)
        os_handle_close(m->memory);
    if (m->twin)
        os_handle_close(m->twin);
    *m = (struct mirror){0};
}

static void get(handle_t memory, uint64_t offset, void *to, size_t bytes)
{
    uint64_t done;
    err_t err = os_memory_rw(memory, offset, to, bytes, IPC_LEND_IN, &done);
    ASSERT(!err);
}

static err_t put(handle_t memory, uint64_t offset, struct slice data)
{
    uint64_t done;
    return memory ? os_memory_rw(memory, offset, (void *)data.at, data.bytes, IPC_LEND_OUT, &done) : E_OK;
}

static err_t show(const struct mirror *m, uint64_t offset, struct slice data)
{
    TRY(put(m->memory, offset, data));
    return put(m->twin, offset, data);
}

static err_t resize(struct mirror *m, uint64_t bytes)
{
    uint64_t kept = min64(bytes, m->bytes);
    if (bytes == m->bytes)
        return E_OK;
    if (m->twin && bytes > m->bytes) /* the twin is never the shorter one */
        TRY(os_control(m->twin, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err);
    TRY(os_control(m->memory, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err);
    if (m->twin && bytes < m->bytes)
        os_control(m->twin, OP_MEMORY_RESIZE, bytes, 0, 0, 0);
    m->bytes = bytes;
    if (kept % PAGE_BYTES) /* this fails only for a hole */
        (void)show(m, kept, (struct slice){zeros, PAGE_BYTES - kept % PAGE_BYTES});
    return E_OK;
}

static err_t add_twin(struct mirror *m)
{
    uint8_t page[PAGE_BYTES];
    handle_t twin;
    TRY(memory_new(&twin));
    err_t err = os_control(twin, OP_MEMORY_RESIZE, m->bytes, 0, 0, 0).err;
    for (uint64_t at = m->low; !err && at < m->bytes; at += PAGE_BYTES) {
        get(m->memory, at, page, PAGE_BYTES);
        err = memcmp(page, zeros, PAGE_BYTES) ? put(twin, at, SLICE_OF(page)) : E_OK;
    }
    if (err)
        os_handle_close(twin);
    else
        m->twin = twin;
    return err;
}

/* ---- from the file to the mirror ---- */

/* With `stored`, programs may be storing into the page, so only bytes that the file changed and they did not are
 * touched. */
static err_t update_page(const struct mirror *m, uint64_t offset, struct slice data, bool stored)
{
    const uint8_t *now = data.at;
    uint8_t before[PAGE_BYTES], page[PAGE_BYTES];
    get(m->twin ? m->twin : m->memory, offset, before, data.bytes);
    if (memcmp(before, now, data.bytes) == 0)
        return E_OK;
    if (!stored)
        return show(m, offset, data);
    get(m->memory, offset, page, data.bytes);
    for (size_t first = 0, end; first < data.bytes; first = end + 1) {
        for (end = first; end < data.bytes && before[end] != now[end] && before[end] == page[end];)
            end++;
        if (end > first)
            TRY(put(m->memory, offset + first, (struct slice){now + first, end - first}));
    }
    return put(m->twin, offset, data);
}

static err_t try_read(struct file *file, void *context)
{
    const struct load_request *r = context;
    return locks_lost(file) ? E_STALE_FENCE : blocks_read(file, r->offset, r->to, r->bytes);
}

static err_t load(struct file *file, const struct mirror *m, uint64_t offset, uint64_t end, uint64_t stored_end)
{
    struct load_request r = {.offset = offset, .to = offset < end ? allocate(CHUNK_BYTES) : NULL};
    err_t err = E_OK;
    for (; !err && r.offset < end; r.offset += r.bytes) {
        r.bytes = min64(end - r.offset, CHUNK_BYTES - r.offset % CHUNK_BYTES);
        if (!(err = file_retry(file, try_read, &r)))
            blocks_read_ahead(file, r.offset, r.bytes);
        for (size_t at = 0; !err && at < r.bytes; at += PAGE_BYTES)
            err = update_page(m, r.offset + at, (struct slice){(uint8_t *)r.to + at, min64(r.bytes - at, PAGE_BYTES)},
                              m->twin && r.offset + at < stored_end);
    }
    release(r.to);
    return err;
}

/* Makes the mirror show the file as this node knows it, over a range that includes its present one. */
static err_t cover(struct file *file, struct mirror *m, uint64_t low, uint64_t high)
{
    if (file->appended.bytes) /* their place is not known before */
        file_commit(file);
    uint32_t changes = unseen_changes(file);
    uint64_t before = m->bytes, size = file_size(file, &file->inode), end = min64(size, high);
    uint64_t kept_end = max64(m->low, page_floor(min64(before, end))); /* from m->low to here it was loaded before */
    TRY(resize(m, end));
    err_t err = load(file, m, low, min64(m->low, end), 0);
    if (!err && (m->seen != changes || end > before))
        err = load(file, m, m->seen != changes ? m->low : kept_end, end, before);
    if (err) {
        (void)resize(m, min64(before, end)); /* what was not loaded must not read as zero */
        return err;
    }
    *m = (struct mirror){m->memory, m->twin, low, high, end, changes};
    return E_OK;
}

static err_t refresh(struct file *file)
{
    err_t err = file_refresh(file);
    return err == E_NO_ENTRY ? E_OK : err;
}

/* ---- from the mirror to the file ---- */

/* Adds the part of the page that was stored to, as a struct store. */
static void find_stores(const struct mirror *m, uint64_t offset, struct array *stores)
{
    uint8_t page[PAGE_BYTES], twin[PAGE_BYTES];
    uint32_t first = 0, end = (uint32_t)min64(m->bytes - offset, PAGE_BYTES);
    get(m->memory, offset, page, end);
    if (m->twin)
        get(m->twin, offset, twin, end);
    for (uint32_t i = 0; !m->twin && i < end; i++) /* every byte counts as stored */
        twin[i] = (uint8_t)~page[i];
    while (first < end && page[first] == twin[first])
        first++;
    while (first < end && page[end - 1] == twin[end - 1])
        end--;
    struct store store = {offset + first, end - first};
    if (!store.bytes)
        return;
    array_add(stores, SLICE_OF(store));
    array_add(stores, (struct slice){page + first, store.bytes});
    array_add(stores, (struct slice){twin + first, store.bytes});
}

static bool next_store(struct slice *rest, uint64_t *offset, struct slice *data)
{
    struct store store;
    if (!slice_get(*rest, &store, sizeof store))
        return false;
    *offset = store.offset;
    *data = (struct slice){slice_from(*rest, sizeof store).at, store.bytes};
    *rest = slice_from(*rest, sizeof store + 2 * (size_t)store.bytes);
    return true;
}

/* Commits runs from the end of `pending`, and removes them if that succeeds. */
static err_t commit_batch(struct mirrors *ms)
{
    const struct mirror *m = &ms->shared;
    const uint64_t *runs = ms->pending.at;
    size_t count = ms->pending.bytes / sizeof *runs, kept = count;
    struct array stores = {0};
    for (uint64_t bytes = 0; kept > 0 && bytes < BATCH_BYTES;)
        bytes += DIRTY_BYTES(runs[--kept]);
    for (const uint64_t *run = runs + kept; run < runs + count; run++)
        for (uint64_t at = DIRTY_OFFSET(*run); at < min64(DIRTY_OFFSET(*run) + DIRTY_BYTES(*run), m->bytes);
             at += PAGE_BYTES)
            find_stores(m, at, &stores);
    err_t err = E_OK;
    uint64_t offset;
    struct slice data, rest;
    if (stores.bytes)
        forget(&ms->snapshot);
    for (rest = array_slice(&stores); !err && next_store(&rest, &offset, &data);) {
        if (ms->is_limited)
            err = quota_admit_write(ms->file, offset, data.bytes);
        if (!err)
            err = file_buffer_changes(ms->file, offset, data, (const uint8_t *)data.at + data.bytes, ms->origin);
    }
    if (!err)
        err = file_commit(ms->file);
    for (rest = array_slice(&stores); !err && next_store(&rest, &offset, &data);)
        (void)put(m->twin, offset, data); /* without it, the bytes are only committed once more */
    if (!err)
        ms->pending.bytes = kept * sizeof *runs;
    array_free(&stores);
    return err;
}

static err_t commit_pending(struct mirrors *ms)
{
    if (!ms->pending.bytes)
        return E_OK;
    file_commit(ms->file); /* a failure of other writes must not pass for one of these */
    TRY(refresh(ms->file));
    TRY(cover(ms->file, &ms->shared, ms->shared.low, ms->shared.high));
    while (ms->pending.bytes)
        TRY(commit_batch(ms));
    array_free(&ms->pending);
    return E_OK;
}

/* A failure reaches every writer of the file, as that of any commit. */
static err_t write_back(struct file *file)
{
    struct mirrors *ms = file->mirrors;
    uint32_t failures = file->failures;
    ms->written_back_at = host_now();
    err_t err = commit_pending(ms);
    for (uint64_t run = 0; !err && ms->shared.memory;) {
        run =
            os_control(ms->shared.memory, OP_MEMORY_TAKE_DIRTY, DIRTY_OFFSET(run) + DIRTY_BYTES(run), CHUNK_BYTES, 0, 0)
                .value;
        if (!run)
            break;
        array_add(&ms->pending, SLICE_OF(run));
    }
    if (!err)
        err = commit_pending(ms);
    if (err && file->failures == failures) {
        file->failures++;
        file->last_failure = err;
    }
    return err;
}

/* ---- what the open file tells ---- */

/* Without memory for new data the mirror ends before it, so that a mapping faults instead of reading zeros. */
static void end_at(struct file *file, uint64_t offset)
{
    struct mirror *m = &file->mirrors->shared;
    m->high = min64(m->high, max64(m->low, m->bytes + (-m->bytes % PAGE_BYTES)));
    (void)write_back(file);
    m->high = max64(m->low, min64(m->high, page_floor(offset)));
    (void)resize(m, min64(m->bytes, m->high));
}

static void on_written(struct file *file, uint64_t offset, struct slice data)
{
    struct mirror *m = &file->mirrors->shared;
    uint64_t first = max64(offset, m->low), end = min64(offset + data.bytes, m->high);
    forget(&file->mirrors->snapshot);
    if (m->memory &&
        (resize(m, max64(m->bytes, end)) ||
         (first < end && show(m, first, (struct slice){slice_from(data, first - offset).at, end - first}))))
        end_at(file, first);
}

static void on_resized(struct file *file)
{
    struct mirror *m = &file->mirrors->shared;
    forget(&file->mirrors->snapshot);
    if (m->memory && resize(m, min64(file_size(file, &file->inode), m->high)))
        end_at(file, m->high);
}

/* What was read may be newer than the mirror, so only the stores are laid over it. */
static void on_read(struct file *file, uint64_t offset, uint8_t *to, size_t bytes)
{
    const struct mirror *m = &file->mirrors->shared;
    uint8_t page[PAGE_BYTES], twin[PAGE_BYTES];
    for (uint64_t at = max64(offset, m->low), end = min64(offset + bytes, m->bytes); m->twin && at < end;
         at += PAGE_BYTES) {
        size_t part = min64(end - at, PAGE_BYTES);
        get(m->memory, at, page, part);
        get(m->twin, at, twin, part);
        for (size_t i = memcmp(page, twin, part) ? 0 : part; i < part; i++)
            if (page[i] != twin[i])
                to[at - offset + i] = page[i];
    }
}

static uint64_t storing_task(const struct file *file)
{
    return file->mirrors->origin.writer.task;
}

static const struct mirror_ops ops = {
    .written = on_written, .resized = on_resized, .read = on_read, .task = storing_task, .sync = write_back};

/* ---- lifetime ---- */

static void tend(struct mirrors *ms)
{
    bool abandoned = ms->shared.memory && !is_in_use(&ms->shared);
    if (abandoned || (!ms->pending.bytes && host_now() > ms->written_back_at + WRITE_BACK_PERIOD))
        if (write_back(ms->file) != E_OK && abandoned)
            host_log(&the_fs, "stores to a mapped file were lost: they could not be committed");
    if (abandoned) {
        forget(&ms->shared);
        array_free(&ms->pending);
    }
    if (is_in_use(&ms->snapshot))
        ms->used_at = host_now();
    else if (host_now() > ms->used_at + LINGER)
        forget(&ms->snapshot);
}

/* Only this task removes from the list, and others add at its front. */
static void tend_task(void *unused)
{
    while (all) {
        pause_for(SECOND);
        for (struct mirrors *ms = all, *next; ms; ms = next) {
            struct file *file = ms->file;
            next = ms->next;
            if (file->mutex.held)
                continue;
            mutex_lock(&file->mutex);
            tend(ms);
            bool empty = !ms->shared.memory && !ms->snapshot.memory;
            if (empty)
                file->mirrors = NULL;
            mutex_unlock(&file->mutex);
            if (!empty)
                continue;
            struct mirrors **link = &all;
            while (*link != ms)
                link = &(*link)->next;
            *link = next;
            mapped_files--;
            release(ms);
            file_put(file);
        }
    }
    tending = false;
}

static void drop_unused_snapshots(void)
{
    for (struct mirrors *ms = all; ms; ms = ms->next)
        if (!ms->file->mutex.held && !is_in_use(&ms->snapshot))
            forget(&ms->snapshot);
}

static err_t attach(struct file *file)
{
    if (file->mirrors)
        return E_OK;
    tending = tending || task_start(tend_task, NULL) == E_OK;
    if (!tending || mapped_files == MAPPED_FILES_MAX)
        return E_NO_MEMORY;
    file->mirrors = allocate(sizeof *file->mirrors);
    *file->mirrors = (struct mirrors){.next = all, .file = file, .written_back_at = host_now()};
    file->mirror_ops = &ops;
    file->refs++;
    all = file->mirrors;
    mapped_files++;
    return E_OK;
}

/* ---- the request ---- */

static err_t extend(struct file *file, struct mirror *m, uint64_t low, uint64_t high)
{
    if (!m->memory) {
        TRY(memory_new(&m->memory));
        m->low = m->high = low;
        TRY(os_control(m->memory, OP_MEMORY_RESIZE, 0, 0, 0, 0).err);
    }
    return cover(file, m, min64(low, m->low), max64(high, m->high));
}

static err_t prepare_snapshot(struct mirrors *ms, uint64_t low, uint64_t high)
{
    struct mirror *m = &ms->snapshot;
    TRY(write_back(ms->file));
    if (m->seen != unseen_changes(ms->file) || low < m->low ||
        min64(high, file_size(ms->file, &ms->file->inode)) > m->high)
        forget(m);
    ms->used_at = host_now();
    err_t err = m->memory ? E_OK : extend(ms->file, m, low, high);
    if (err)
        forget(m);
    return err;
}

static err_t prepare_shared(struct mirrors *ms, uint64_t low, uint64_t high, bool stores)
{
    struct mirror *m = &ms->shared;
    if (m->memory && !is_in_use(m) && (low < m->low || high > m->high) && write_back(ms->file) == E_OK)
        forget(m); /* a window that moves through a large file */
    if (m->memory)
        TRY(refresh(ms->file));
    TRY(extend(ms->file, m, low, high));
    return stores && !m->twin ? add_twin(m) : E_OK;
}

static err_t prepare(struct file *file, const struct file_memory_in *in, bool stores)
{
    uint64_t low = page_floor(in->first), size = file_size(file, &file->inode);
    if (low >= MEMORY_BYTES_BOUND || (in->length > MEMORY_BYTES_BOUND - in->first && size > MEMORY_BYTES_BOUND))
        return E_TOO_BIG;
    uint64_t high =
        min64(page_floor(in->first + min64(in->length, MEMORY_BYTES_BOUND) + PAGE_BYTES - 1), MEMORY_BYTES_BOUND);
    return in->flags & FILE_MAP_SHARED ? prepare_shared(file->mirrors, low, high, stores)
                                       : prepare_snapshot(file->mirrors, low, high);
}

/* Nothing tells which program has stored a byte, so no task that shares the stores can be undone. */
static err_t admit_stores(struct mirrors *ms, struct origin origin, bool is_alone)
{
    const char *const deed = "mapped a file in /data that another program stores to";
    const struct writer before = ms->origin.writer;
    if (memcmp(&before, &origin.writer, sizeof before) != 0) {
        TRY(write_back(ms->file));
        if (!is_alone && before.task != origin.writer.task && ms->shared.twin && is_in_use(&ms->shared)) {
            const err_t err = journal_abandon_for(&the_fs, before, deed);
            TRY(err == E_STALE_FENCE ? E_OK : err);
            TRY(journal_abandon_for(&the_fs, origin.writer, deed));
            origin.writer = (struct writer){0};
        }
    }
    ms->origin = origin;
    return E_OK;
}

err_t mirror_map(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                 struct file_memory_out *out)
{
    struct file *file = o->file;
    bool shared = in->flags & FILE_MAP_SHARED,
         writable = shared && (o->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
    bool stores = writable && (in->flags & FILE_MAP_STORES);
    if (file->inode.fields.header.type != FILE_REGULAR)
        return E_NOT_SUPPORTED;
    if (!(o->flags & OPEN_READ))
        return E_ACCESS;
    mutex_lock(&file->mutex);
    err_t err = attach(file);
    if (!err && stores)
        err = admit_stores(file->mirrors, origin, is_alone);
    if (!err && stores)
        file->mirrors->is_limited = o->is_limited;
    if (!err)
        err = prepare(file, in, stores);
    if (err == E_NO_MEMORY) {
        drop_unused_snapshots();
        err = file->mirrors ? prepare(file, in, stores) : err;
    }
    if (!err) {
        const struct mirror *m = shared ? &file->mirrors->shared : &file->mirrors->snapshot;
        *out =
            (struct file_memory_out){.memory_give = true, .bytes = shared ? file_size(file, &file->inode) : m->bytes};
        err = os_handle_dup(m->memory, READER_RIGHTS | (writable ? RIGHT_WRITE : 0), &out->memory);
    }
    mutex_unlock(&file->mutex);
    return err;
}

err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out)
{
    return r->remote ? E_NODE_BOUND : mirror_map(badge_opener(r->badge), in, request_origin(r), false, out);
}

void mirror_describe(const struct file *file, struct data_file *saved)
{
    const struct mirror *m = file->mirrors ? &file->mirrors->shared : NULL;
    struct handle_info info;
    if (!m || !m->memory || os_handle_info(m->memory, &info) != E_OK)
        return;
    saved->memory = info.serial;
    saved->mapped_low = m->low;
    saved->mapped_high = m->high;
    saved->has_stores = m->twin != HANDLE_NONE;
}
