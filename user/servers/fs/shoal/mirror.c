/* file.memory: a mirror is a Memory that shows a file.
 *
 *   - A snapshot serves private mappings and program text, unless private_maps.c does. Its range is loaded at once,
 *     because another node may delete the chunks. It never changes: the file forgets it instead.
 *   - The shared mirror serves MAP_SHARED. It is a cache of the whole file, and faults fill it. Writes on this node go
 *     into its pages as well, and reads see its stores. What other nodes wrote arrives by the next file.memory, which
 *     msync sends.
 *
 * A page of the shared mirror is pinned from before its first store until all its stores are committed. The twin has
 * exactly the pinned pages, with their contents without the uncommitted stores. Only bytes that differ from the twin
 * are committed, so stores do not undo what another node wrote to the same page. The twin changes only after a commit
 * succeeds, so a failed one is repeated by the next sync.
 *
 * The caller holds file->mutex throughout, and whatever reads or commits the file blocks. */
#include "accounts/quota.h"
#include "journal/journal.h"
#include "shoal/pager.h"

#include <abi/sizes.h>

#define MAPPED_FILES_MAX  4096u
#define BATCH_BYTES       (1u << 20)   /* of stores in one commit */
#define PINNED_BYTES_MAX  (256u << 20) /* of one file; faults wait while they are committed */
#define WRITE_BACK_PERIOD (5 * SECOND)
#define LINGER            (10 * SECOND) /* for which an unused snapshot awaits the next exec */

struct mirror {
    handle_t memory; /* HANDLE_NONE: there is no such mirror */
    handle_t twin;
    struct hash_link link; /* of the shared mirror; its hash is the serial of the Memory */
    bool has_stores;       /* it was mapped writable */
    uint64_t low, high;    /* the range that was asked for, in whole pages */
    uint64_t bytes;        /* of the Memory: up to the end of the file, or a snapshot's `high` */
    uint32_t seen;         /* unseen_changes() when it was last loaded */
};

struct mirrors {
    struct mirrors *next;
    struct file *file; /* a reference */
    struct mirror snapshot, shared;
    uint64_t used_at, cleaned_at;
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
/* Snapshots and twins may not use the node's reserve. Shared mirrors may, so that a full node can still read them. */
static handle_t budget, copies_budget;
static struct mirrors *all;
static struct hash_table by_serial;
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

static err_t make_budgets(void)
{
    const uint64_t most = mirrors_bytes_max();
    if (!budget)
        TRY(os_create(os_budget(), OBJECT_BUDGET, most + most / 16, 1, BUDGET_BY_USE, &budget));
    if (!copies_budget)
        TRY(os_create(budget, OBJECT_BUDGET, most, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &copies_budget));
    return E_OK;
}

static bool is_in_use(const struct mirror *m)
{
    return m->memory && os_control(m->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0;
}

static void forget(struct mirror *m)
{
    if (m->link.hash)
        hash_remove(&by_serial, &m->link);
    if (m->memory)
        os_handle_close(m->memory);
    if (m->twin)
        os_handle_close(m->twin);
    *m = (struct mirror){0};
}

/* False if a page is missing. */
static bool find(handle_t memory, uint64_t offset, void *to, size_t bytes)
{
    const err_t err = os_cache_read(memory, offset, to, bytes);
    ASSERT(!err || err == E_NOT_FOUND);
    return !err;
}

static bool has_page(handle_t memory, uint64_t offset)
{
    return find(memory, offset, &(uint8_t){0}, 1);
}

static void get(handle_t memory, uint64_t offset, void *to, size_t bytes)
{
    const bool is_pinned = find(memory, offset, to, bytes);
    ASSERT(is_pinned);
}

static err_t put(handle_t memory, uint64_t offset, struct slice data)
{
    uint64_t done;
    return os_memory_rw(memory, offset, (void *)data.at, data.bytes, IPC_LEND_OUT, &done);
}

/* Skips missing pages, which a fault will read from the file. */
static void show(const struct mirror *m, uint64_t offset, struct slice data)
{
    for (struct slice part; data.bytes; offset += part.bytes, data = slice_from(data, part.bytes)) {
        part = (struct slice){data.at, min64(data.bytes, PAGE_BYTES - offset % PAGE_BYTES)};
        if (put(m->memory, offset, part) == E_OK)
            (void)put(m->twin, offset, part);
    }
}

static err_t resize(struct mirror *m, uint64_t bytes)
{
    uint64_t kept = min64(bytes, m->bytes);
    if (bytes == m->bytes)
        return E_OK;
    if (bytes > m->bytes) /* the twin is never the shorter one */
        TRY(os_control(m->twin, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err);
    TRY(os_control(m->memory, OP_MEMORY_RESIZE, bytes, 0, 0, 0).err);
    if (bytes < m->bytes)
        os_control(m->twin, OP_MEMORY_RESIZE, bytes, 0, 0, 0);
    m->bytes = bytes;
    if (kept % PAGE_BYTES)
        show(m, kept, (struct slice){zeros, PAGE_BYTES - kept % PAGE_BYTES});
    return E_OK;
}

/* The first pinned page from that page on; at least m->bytes if there is none. */
static uint64_t next_pinned(const struct mirror *m, uint64_t offset)
{
    struct memory_info info;
    return os_control(m->twin, OP_MEMORY_INFO, (uint64_t)&info, offset + 1, 0, 0).value;
}

static uint64_t pinned_bytes(const struct mirror *m)
{
    struct memory_info info = {0};
    os_control(m->twin, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0);
    return info.resident_bytes;
}

/* ---- from the file to the mirror ---- */

/* Programs may be storing into the page, so only bytes that the file changed and they did not are touched. */
static err_t update_page(const struct mirror *m, uint64_t offset, struct slice data)
{
    const uint8_t *now = data.at;
    uint8_t before[PAGE_BYTES], page[PAGE_BYTES];
    get(m->twin, offset, before, data.bytes);
    if (memcmp(before, now, data.bytes) == 0)
        return E_OK;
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

static err_t read_range(struct file *file, uint64_t offset, void *to, size_t bytes)
{
    TRY(file_retry(file, try_read, &(struct load_request){offset, to, bytes}));
    blocks_read_ahead(file, offset, bytes);
    return E_OK;
}

/* Pages of zeros stay holes. */
static err_t load_snapshot(struct file *file, const struct mirror *m)
{
    uint8_t *block = allocate(CHUNK_BYTES);
    err_t err = E_OK;
    for (uint64_t offset = m->low, bytes; !err && offset < m->bytes; offset += bytes) {
        bytes = min64(m->bytes - offset, CHUNK_BYTES - offset % CHUNK_BYTES);
        err = read_range(file, offset, block, bytes);
        for (size_t at = 0; !err && at < bytes; at += PAGE_BYTES) {
            const struct slice page = {block + at, min64(bytes - at, PAGE_BYTES)};
            err = memcmp(page.at, zeros, page.bytes) ? put(m->memory, offset + at, page) : E_OK;
        }
    }
    release(block);
    return err;
}

static err_t update_pages(struct file *file, const struct mirror *m)
{
    uint8_t page[PAGE_BYTES];
    os_cache_evict(m->memory, 0, UINT64_MAX);
    for (uint64_t at = 0; (at = next_pinned(m, at)) < m->bytes; at += PAGE_BYTES) {
        const size_t bytes = min64(m->bytes - at, PAGE_BYTES);
        TRY(read_range(file, at, page, bytes));
        TRY(update_page(m, at, (struct slice){page, bytes}));
    }
    return E_OK;
}

static uint64_t mappable_bytes(const struct file *file)
{
    return min64(file_size(file, &file->inode), MEMORY_BYTES_BOUND);
}

/* Makes the shared mirror show the file as this node knows it. */
static err_t catch_up(struct file *file, struct mirror *m)
{
    if (file->appended.bytes) /* their place is not known before */
        file_commit(file);
    const uint32_t changes = unseen_changes(file);
    const uint64_t before = m->bytes;
    TRY(resize(m, mappable_bytes(file)));
    const err_t err = m->seen != changes || m->bytes > before ? update_pages(file, m) : E_OK;
    if (err)
        (void)resize(m, min64(before, m->bytes)); /* what was not loaded must not read as zero */
    else
        m->seen = changes;
    return err;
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
    if (!find(m->twin, offset, twin, end)) /* a truncation has taken the page since */
        return;
    get(m->memory, offset, page, end);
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
        err = put(m->twin, offset, data);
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
    TRY(catch_up(ms->file, &ms->shared));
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

/* Commits the stores, and unpins the pages that have got no new ones. */
static err_t clean(struct mirrors *ms)
{
    const struct mirror *m = &ms->shared;
    TRY(write_back(ms->file));
    ASSERT(!ms->pending.bytes);
    ms->cleaned_at = host_now();
    for (uint64_t at = 0; (at = next_pinned(m, at)) < m->bytes; at += PAGE_BYTES)
        if (os_cache_unpin(m->memory, at) == E_OK)
            os_cache_unpin(m->twin, at);
    os_cache_evict(m->twin, 0, UINT64_MAX);
    return E_OK;
}

/* After a failure, the next attempt is the program's. */
static void clean_if_due(struct mirrors *ms)
{
    if (!ms->pending.bytes && (host_now() > ms->cleaned_at + WRITE_BACK_PERIOD ||
                               pinned_bytes(&ms->shared) >= min64(mirrors_bytes_max() / 16, PINNED_BYTES_MAX)))
        (void)clean(ms);
}

/* ---- what the open file tells ---- */

/* If the mirror cannot grow, a mapping faults beyond its end until catch_up() succeeds. */
static void on_written(struct file *file, uint64_t offset, struct slice data)
{
    struct mirror *m = &file->mirrors->shared;
    forget(&file->mirrors->snapshot);
    if (m->memory)
        (void)resize(m, max64(m->bytes, min64(offset + data.bytes, MEMORY_BYTES_BOUND)));
    if (offset < m->bytes)
        show(m, offset, (struct slice){data.at, min64(data.bytes, m->bytes - offset)});
}

static void on_resized(struct file *file)
{
    struct mirror *m = &file->mirrors->shared;
    forget(&file->mirrors->snapshot);
    if (m->memory)
        (void)resize(m, mappable_bytes(file));
}

/* What was read may be newer than the mirror, so only the stores are laid over it. */
static void on_read(struct file *file, uint64_t offset, uint8_t *to, size_t bytes)
{
    const struct mirror *m = &file->mirrors->shared;
    uint8_t page[PAGE_BYTES], twin[PAGE_BYTES];
    if (!m->memory || !pinned_bytes(m))
        return;
    for (uint64_t at = offset, end = min64(offset + bytes, m->bytes), part; at < end; at += part) {
        part = min64(end - at, PAGE_BYTES - at % PAGE_BYTES);
        if (!find(m->twin, at, twin, part))
            continue;
        get(m->memory, at, page, part);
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
    if (is_in_use(&ms->shared)) {
        clean_if_due(ms);
    } else if (ms->shared.memory) {
        if (write_back(ms->file) != E_OK)
            host_log(&the_fs, "stores to a mapped file were lost: they could not be committed");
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
    TRY(make_budgets());
    tending = tending || task_start(tend_task, NULL) == E_OK;
    if (!tending || mapped_files == MAPPED_FILES_MAX)
        return E_NO_MEMORY;
    file->mirrors = allocate(sizeof *file->mirrors);
    *file->mirrors = (struct mirrors){.next = all, .file = file, .cleaned_at = host_now()};
    file->mirror_ops = &ops;
    file->refs++;
    all = file->mirrors;
    mapped_files++;
    return E_OK;
}

/* ---- faults ---- */

static err_t supply_block(struct file *file, const struct mirror *m, uint64_t offset)
{
    const uint64_t start = offset - offset % CHUNK_BYTES, bytes = min64(m->bytes - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    err_t err = read_range(file, start, block, bytes);
    if (!err)
        err = cache_supply(m->memory, start, (struct slice){block, bytes}, false);
    release(block);
    return err;
}

static err_t pin_page(struct file *file, const struct mirror *m, uint64_t offset)
{
    uint8_t page[PAGE_BYTES];
    const struct slice data = {page, min64(m->bytes - offset, PAGE_BYTES)};
    if (has_page(m->twin, offset))
        return E_OK;
    if (!find(m->memory, offset, page, data.bytes))
        TRY(read_range(file, offset, page, data.bytes));
    TRY(cache_supply(m->twin, offset, data, true));
    const err_t err = cache_supply(m->memory, offset, data, true);
    if (err) {
        os_cache_unpin(m->twin, offset);
        os_cache_evict(m->twin, offset, offset + PAGE_BYTES);
    }
    return err;
}

/* A store that continues a run gets the rest of its block at once. */
static err_t pin(struct file *file, const struct mirror *m, uint64_t offset)
{
    TRY(pin_page(file, m, offset));
    bool continues = offset && has_page(m->twin, offset - PAGE_BYTES);
    for (uint64_t at = offset + PAGE_BYTES; continues && at % CHUNK_BYTES && at < m->bytes; at += PAGE_BYTES)
        continues = pin_page(file, m, at) == E_OK;
    return E_OK;
}

static err_t try_fault(struct mirrors *ms, const struct page_fault *fault)
{
    struct mirror *m = &ms->shared;
    clean_if_due(ms); /* a stream of faults keeps tend_task away */
    TRY(catch_up(ms->file, m));
    if (fault->offset >= m->bytes)
        return E_RANGE;
    if (fault->stores)
        return pin(ms->file, m, fault->offset);
    return has_page(m->memory, fault->offset) ? E_OK : supply_block(ms->file, m, fault->offset);
}

static err_t serve_fault(struct file *file, const struct page_fault *fault)
{
    mutex_lock(&file->mutex);
    struct mirrors *ms = file->mirrors;
    const err_t err = ms && ms->shared.link.hash == fault->memory ? try_fault(ms, fault) : E_GONE;
    if (err == E_NO_MEMORY) {
        drop_unused_snapshots();
        (void)clean(ms);
    }
    mutex_unlock(&file->mutex);
    return err;
}

/* Without memory, it waits until other files have been cleaned too. */
static err_t mirror_fault(const struct page_fault *fault)
{
    const struct mirrors *ms = HASH_ITEM(hash_find(&by_serial, fault->memory), struct mirrors, shared.link);
    if (!ms)
        return E_GONE;
    struct file *file = ms->file;
    file->refs++;
    err_t err = serve_fault(file, fault);
    for (struct retry retry = retry_for(2 * WRITE_BACK_PERIOD); err == E_NO_MEMORY && retry_again(&retry);)
        err = serve_fault(file, fault);
    file_put(file);
    return err;
}

/* ---- the request ---- */

static err_t make_snapshot(struct file *file, struct mirror *m, uint64_t low, uint64_t high)
{
    if (file->appended.bytes)
        file_commit(file);
    *m = (struct mirror){
        .low = low, .high = high, .bytes = min64(mappable_bytes(file), high), .seen = unseen_changes(file)};
    TRY(os_create(copies_budget, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &m->memory));
    TRY(os_control(m->memory, OP_MEMORY_RESIZE, m->bytes, 0, 0, 0).err);
    return load_snapshot(file, m);
}

static err_t make_shared(struct mirror *m)
{
    static struct pager pager = {.serve = mirror_fault};
    struct handle_info info;
    TRY(pager_start(&pager, budget));
    TRY(os_cache_create(budget, PAGE_BYTES, MEMORY_FILE, &m->memory));
    TRY(os_cache_create(copies_budget, PAGE_BYTES, MEMORY_FILE, &m->twin));
    TRY(os_handle_info(m->memory, &info));
    hash_add(&by_serial, &m->link, info.serial);
    m->bytes = PAGE_BYTES;
    return E_OK;
}

static err_t prepare_snapshot(struct mirrors *ms, uint64_t low, uint64_t high)
{
    struct mirror *m = &ms->snapshot;
    if (m->seen != unseen_changes(ms->file) || low < m->low ||
        min64(high, file_size(ms->file, &ms->file->inode)) > m->high)
        forget(m);
    ms->used_at = host_now();
    err_t err = m->memory ? E_OK : make_snapshot(ms->file, m, low, high);
    if (err)
        forget(m);
    return err;
}

static err_t prepare_shared(struct mirrors *ms, uint64_t low, uint64_t high, bool stores)
{
    struct mirror *m = &ms->shared;
    const bool is_used = is_in_use(m);
    const err_t err = m->memory ? refresh(ms->file) : make_shared(m);
    if (!m->link.hash)
        forget(m);
    TRY(err);
    TRY(catch_up(ms->file, m));
    m->low = is_used ? min64(low, m->low) : low;
    m->high = is_used ? max64(high, m->high) : high;
    m->has_stores |= stores;
    return E_OK;
}

static err_t give(const struct mirror *m, uint64_t bytes, uint32_t rights, struct file_memory_out *out)
{
    *out = (struct file_memory_out){.memory_give = true, .bytes = bytes};
    return os_handle_dup(m->memory, rights, &out->memory);
}

static err_t prepare(struct file *file, const struct file_memory_in *in, bool writable, struct file_memory_out *out)
{
    uint64_t low = page_floor(in->first), size = file_size(file, &file->inode);
    if (low >= MEMORY_BYTES_BOUND || (in->length > MEMORY_BYTES_BOUND - in->first && size > MEMORY_BYTES_BOUND))
        return E_TOO_BIG;
    uint64_t high =
        min64(page_floor(in->first + min64(in->length, MEMORY_BYTES_BOUND) + PAGE_BYTES - 1), MEMORY_BYTES_BOUND);
    struct mirrors *ms = file->mirrors;
    if (in->flags & FILE_MAP_SHARED) {
        TRY(prepare_shared(ms, low, high, writable && (in->flags & FILE_MAP_STORES)));
        return give(&ms->shared, file_size(file, &file->inode), READER_RIGHTS | (writable ? RIGHT_WRITE : 0), out);
    }
    TRY(write_back(file));
    const err_t err = private_map(file, low, high, out);
    if (err != E_NOT_SUPPORTED)
        return err;
    TRY(prepare_snapshot(ms, low, high));
    return give(&ms->snapshot, ms->snapshot.bytes, READER_RIGHTS, out);
}

/* Nothing tells which program has stored a byte, so no task that shares the stores can be undone. */
static err_t admit_stores(struct mirrors *ms, struct origin origin, bool is_alone)
{
    const char *const deed = "mapped a file in /data that another program stores to";
    const struct writer before = ms->origin.writer;
    if (memcmp(&before, &origin.writer, sizeof before) != 0) {
        TRY(write_back(ms->file));
        if (!is_alone && before.task != origin.writer.task && ms->shared.has_stores && is_in_use(&ms->shared)) {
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
        err = prepare(file, in, writable, out);
    if (err == E_NO_MEMORY) {
        drop_unused_snapshots();
        err = file->mirrors ? prepare(file, in, writable, out) : err;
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
    if (!m || !m->memory)
        return;
    saved->memory = m->link.hash;
    saved->mapped_low = m->low;
    saved->mapped_high = m->high;
    saved->has_stores = m->has_stores;
}
