/* Shared mappings. A mapped file has one cache of pages on a node, which faults fill. Writes on this node go into its
 * pages as well, and reads see its mapped writes. What other nodes commit arrives within a second, and
 * at once with a lock or a sync.
 *
 * 1. A page is pinned from before its first mapped write until all its mapped writes are committed. Its block is in
 *    file->blocks for that time, where commits, stat, quotas and locks find it.
 * 2. A block is admitted like a write before its first page is pinned, and holds its quota and its space until the
 *    last one is unpinned. A mapped write that is refused does not happen.
 * 3. The baseline has exactly the pinned pages, without the uncommitted mapped writes. Only bytes that differ from the
 *    baseline are committed, so mapped writes do not undo what another node wrote to the same page.
 * 4. The baseline changes only after a commit succeeds, so a failed one loses nothing, and the next sync repeats it.
 *    The server itself repeats only a commit that lacked space: after any other failure, the writer may have a
 *    successor. If the commit may have taken effect, its bytes are *uncertain*: they count as mapped writes even if
 *    they equal the baseline.
 * 5. Mapped writes are dropped if their lock was lost, if they could undo a successor's work, or if no program maps the
 *    file any more and they cannot be committed. That counts in file->failures.
 * 6. A mapping outlasts its server unless it had uncommitted mapped writes or its file was locked. The notes show both
 *    in time for a crash at any moment. */
#include "mappings/mapped.h"
#include "files/accounts/reservations.h"
#include "files/history/frozen.h"
#include "journal/journal.h"
#include "quorum/lease.h"

#include <abi/sizes.h>

#define PINNED_BLOCKS_MAX 4096u /* of one file; faults wait while they are committed */
#define FOLLOW_PERIOD     (NS_PER_S / 2)
#define PINNED_SHARE      16u /* of host_pages_bytes_max, likewise */

/* Loops over the offsets of the block's pages that are in the mask. */
#define EACH_PAGE(at, block, mask)                                                                                     \
    for (uint64_t at = (block)->index * CHUNK_BYTES; at / CHUNK_BYTES == (block)->index; at += PAGE_BYTES)             \
        if (page_bit(at) & (mask))

struct page_pair {
    uint8_t page[PAGE_BYTES], baseline[PAGE_BYTES];
    const uint8_t *uncertain; /* as in the block */
    size_t start;             /* within the block */
};

static const uint8_t zeros[PAGE_BYTES];

static uint32_t unseen_changes(const struct file *file)
{
    return file->overtaken + file->failures;
}

void mapping_note(const struct file *file, bool is_committing)
{
    const struct mapping *m = file->mapping;
    if (!m)
        return;
    struct mapping_notes notes = {.low = m->low,
                                  .high = m->high,
                                  .origin = m->origin,
                                  .is_writable = m->is_writable,
                                  .is_limited = m->is_limited,
                                  .has_marked_dirty = is_committing || m->failure};
    EACH (const struct range_lock, own, file->locks) {
        notes.is_locked |= own->owner != FS_LOCK_MAPPING;
    }
    host_pages_note(m->cache, &notes);
}

/* ---- pages ---- */

static uint16_t page_bit(uint64_t offset)
{
    static_assert(CHUNK_BYTES / PAGE_BYTES == 16, "the masks of a block have a bit for each page");
    return (uint16_t)(1u << offset % CHUNK_BYTES / PAGE_BYTES);
}

/* From the offset to the end of its page or of the file. */
static size_t rest_of_page(const struct mapping *m, uint64_t offset)
{
    return smaller(m->bytes - offset, PAGE_BYTES - offset % PAGE_BYTES);
}

static bool is_pinned(const struct file *file, uint64_t offset)
{
    const struct block *block = blocks_find(file, offset / CHUNK_BYTES);
    return block && block->pinned & page_bit(offset);
}

static void get(const struct host_pages *pages, uint64_t offset, void *to, size_t bytes)
{
    const bool is_present = host_pages_read(pages, offset, to, bytes);
    ASSERT(is_present);
}

static void put(struct host_pages *pages, uint64_t offset, struct slice data)
{
    const bool is_present = host_pages_write(pages, offset, data);
    ASSERT(is_present);
}

static bool is_dirty(const struct page_pair *pair, size_t i)
{
    const size_t at = pair->start + i;
    return pair->page[i] != pair->baseline[i] || (pair->uncertain && pair->uncertain[at / 8] >> at % 8 & 1);
}

/* Returns the first byte from `at` on that is no mapped write. It passes whole words in which every byte has
 * changed. */
static size_t end_of_dirty(const struct page_pair *pair, size_t at, size_t bytes)
{
    const uint64_t ones = UINT64_MAX / UINT8_MAX;
    for (uint64_t now, before; at + sizeof now <= bytes; at += sizeof now) {
        __builtin_memcpy(&now, pair->page + at, sizeof now);
        __builtin_memcpy(&before, pair->baseline + at, sizeof before);
        const uint64_t changes = now ^ before;
        const bool has_equal_byte = (changes - ones) & ~changes & ones << 7;
        if (has_equal_byte)
            break;
    }
    while (at < bytes && is_dirty(pair, at))
        at++;
    return at;
}

static void clear_uncertain(struct block *block, uint64_t offset, size_t bytes)
{
    for (size_t at = offset % CHUNK_BYTES, end = at + bytes; block->uncertain && at < end; at++)
        block->uncertain[at / 8] &= (uint8_t)~(1u << at % 8);
}

static void forget_dirty(struct block *block)
{
    block->stored = 0;
    release(block->uncertain);
    block->uncertain = NULL;
}

/* Reads a part of a pinned page. Returns whether it has uncommitted mapped writes. */
static bool get_pair(const struct file *file, uint64_t offset, size_t bytes, struct page_pair *pair)
{
    get(file->mapping->cache, offset, pair->page, bytes);
    get(file->mapping->baseline, offset, pair->baseline, bytes);
    pair->uncertain = blocks_find(file, offset / CHUNK_BYTES)->uncertain;
    pair->start = offset % CHUNK_BYTES;
    for (size_t i = 0; pair->uncertain && i < bytes; i++)
        if (is_dirty(pair, i))
            return true;
    return memcmp(pair->page, pair->baseline, bytes) != 0;
}

/* ---- from the file to the cache ---- */

/* Skips missing pages, which a fault will read from the file. */
static void show(const struct file *file, uint64_t offset, struct slice data)
{
    for (struct slice part; data.bytes; offset += part.bytes, data = slice_from(data, part.bytes)) {
        part = (struct slice){data.at, smaller(data.bytes, PAGE_BYTES - offset % PAGE_BYTES)};
        if (host_pages_write(file->mapping->cache, offset, part) && is_pinned(file, offset)) {
            put(file->mapping->baseline, offset, part);
            clear_uncertain(blocks_find(file, offset / CHUNK_BYTES), offset, part.bytes);
        }
    }
}

static void forget_pages_from(struct file *file, uint64_t offset)
{
    EACH (struct block, block, file->blocks) {
        EACH_PAGE (at, block, block->pinned) {
            if (at >= offset) {
                block->pinned -= page_bit(at);
                clear_uncertain(block, at, PAGE_BYTES);
            }
        }
        block->stored &= block->pinned;
        if (!block->stored)
            forget_dirty(block);
    }
    blocks_prune(file);
}

static err_t resize(struct file *file, uint64_t bytes)
{
    struct mapping *m = file->mapping;
    const uint64_t kept = smaller(bytes, m->bytes);
    if (bytes == m->bytes)
        return E_OK;
    if (bytes > m->bytes) /* the baseline is never the shorter one */
        TRY(host_pages_resize(m->baseline, bytes));
    TRY(host_pages_resize(m->cache, bytes));
    if (bytes < m->bytes) {
        (void)host_pages_resize(m->baseline, bytes);
        forget_pages_from(file, bytes);
    }
    m->bytes = bytes;
    if (kept % PAGE_BYTES)
        show(file, kept, (struct slice){zeros, PAGE_BYTES - kept % PAGE_BYTES});
    return E_OK;
}

/* Programs may be storing into the page, so only bytes that the file changed and they did not are touched. */
static err_t update_page(struct file *file, uint64_t offset)
{
    const struct mapping *m = file->mapping;
    const size_t bytes = rest_of_page(m, offset);
    uint8_t now[PAGE_BYTES];
    struct page_pair old;
    TRY(file_read_range(file, offset, now, bytes));
    (void)get_pair(file, offset, bytes, &old);
    if (memcmp(old.baseline, now, bytes) == 0)
        return E_OK;
    for (size_t first = 0, end; first < bytes; first = end + 1) {
        for (end = first; end < bytes && old.baseline[end] != now[end] && !is_dirty(&old, end);)
            end++;
        if (end > first)
            put(m->cache, offset + first, (struct slice){now + first, end - first});
    }
    put(m->baseline, offset, (struct slice){now, bytes});
    return E_OK;
}

static err_t update_pages(struct file *file)
{
    host_pages_evict(file->mapping->cache);
    EACH (const struct block, block, file->blocks) {
        EACH_PAGE (at, block, block->pinned) {
            TRY(update_page(file, at));
        }
    }
    return E_OK;
}

static uint64_t mappable_bytes(const struct file *file)
{
    return smaller(file_size(file, &file->inode), MEMORY_BYTES_BOUND);
}

/* A truncation that arrives from elsewhere may be older than the mapped writes that it cuts off, so their writers are
 * told. */
static err_t follow_size(struct file *file)
{
    const uint64_t bytes = mappable_bytes(file);
    if (bytes < file->mapping->bytes && mapping_is_dirty_in(file, bytes, UINT64_MAX)) {
        file->failures++;
        file->last_failure = E_IO;
        host_log_error(file->fs, "stores to a mapped file were lost: they lay beyond its new end");
    }
    return resize(file, bytes);
}

err_t mapping_catch_up(struct file *file)
{
    struct mapping *m = file->mapping;
    if (!m)
        return E_OK;
    if (file->appended.bytes) /* their place is not known before */
        file_commit(file);
    do { /* reading may bring a newer inode */
        (void)mapping_yield(file);
        const uint32_t changes = unseen_changes(file);
        const uint64_t before = m->bytes;
        TRY(follow_size(file));
        err_t err = E_OK;
        if (m->seen != changes || m->bytes > before)
            err = update_pages(file);
        if (err) {
            (void)resize(file, smaller(before, m->bytes)); /* what was not loaded must not read as zero */
            return err;
        }
        m->seen = changes;
    } while (m->seen != unseen_changes(file));
    file->failures += m->pins_lost_writes;
    m->seen += m->pins_lost_writes;
    m->pins_lost_writes = false;
    return E_OK;
}

/* If the cache cannot grow, a mapping faults beyond its end until mapping_catch_up succeeds. */
void mapping_written(struct file *file, uint64_t offset, struct slice data)
{
    const struct mapping *m = file->mapping;
    if (!m)
        return;
    (void)resize(file, larger(m->bytes, smaller(offset + data.bytes, MEMORY_BYTES_BOUND)));
    if (offset < m->bytes)
        show(file, offset, (struct slice){data.at, smaller(data.bytes, m->bytes - offset)});
}

void mapping_resized(struct file *file, bool is_truncation)
{
    if (file->mapping)
        (void)(is_truncation ? resize(file, mappable_bytes(file)) : follow_size(file));
}

/* ---- from the cache to the file ---- */

/* What was read may be newer than the cache, so only the mapped writes are laid over it. */
void mapping_add_dirty(const struct file *file, uint64_t offset, uint8_t *to, size_t bytes)
{
    const struct mapping *m = file->mapping;
    if (!file->counts.pinned)
        return;
    for (uint64_t at = offset, end = smaller(offset + bytes, m->bytes), part; at < end; at += part) {
        struct page_pair pair;
        part = smaller(end - at, rest_of_page(m, at));
        if (!is_pinned(file, at) || !get_pair(file, at, part, &pair))
            continue;
        for (size_t i = 0; i < part; i++)
            if (is_dirty(&pair, i))
                to[at - offset + i] = pair.page[i];
    }
}

bool mapping_is_dirty_in(const struct file *file, uint64_t first, uint64_t last)
{
    struct page_pair pair;
    EACH (const struct block, block, file->blocks) {
        EACH_PAGE (at, block, block->pinned) {
            const uint64_t from = larger(at, first), to = smaller(at + rest_of_page(file->mapping, at) - 1, last);
            if (from <= to && get_pair(file, from, to - from + 1, &pair))
                return true;
        }
    }
    return false;
}

bool mapping_mark_dirty(struct file *file)
{
    for (uint64_t at = 0, end; host_pages_take_dirty(file->mapping->cache, &at, &end);) {
        for (; at < end; at += PAGE_BYTES) {
            struct block *block = blocks_find(file, at / CHUNK_BYTES);
            ASSERT(block && block->pinned & page_bit(at));
            block->stored |= page_bit(at);
        }
    }
    EACH (const struct block, block, file->blocks) {
        if (block->stored)
            return true;
    }
    return false;
}

void mapping_drop_dirty(struct file *file, err_t cause)
{
    struct mapping *m = file->mapping;
    struct page_pair pair;
    EACH (struct block, block, file->blocks) {
        EACH_PAGE (at, block, block->pinned) {
            if (get_pair(file, at, rest_of_page(m, at), &pair))
                put(m->cache, at, (struct slice){pair.baseline, rest_of_page(m, at)});
        }
        forget_dirty(block);
    }
    m->failure = E_OK;
    m->is_unlocked = false;
    file->failures++;
    file->last_failure = cause;
    host_log_error(file->fs, "stores to a mapped file were lost: they could not be committed");
}

struct write_basis mapping_basis_now(const struct file *file)
{
    return (struct write_basis){file->fs->lease->tenure, file->foreign_edits};
}

static bool is_locked_elsewhere(const struct file *file)
{
    EACH (const struct range_lock, held, file->inode.locks) {
        if (held->server != file->fs->incarnation)
            return true;
    }
    return false;
}

/* Mapped writes that have outlived their lease, their lock or their programs must not overwrite what another node has
 * written since. The next holder of the lock, and the next attempt of a task that ended with the lease, also rely on
 * what they have only read. */
bool mapping_has_successor(const struct file *file)
{
    const struct mapping *m = file->mapping;
    if (m->basis.lease != file->fs->lease->tenure &&
        (m->basis.foreign_edits != file->foreign_edits || !host_pages_are_mapped(m->cache)))
        return true;
    const bool is_changed = m->failure && m->failed_at != file->foreign_edits;
    if (m->is_unlocked)
        return is_changed || is_locked_elsewhere(file);
    return is_changed && !host_pages_are_mapped(m->cache);
}

bool mapping_yield(struct file *file)
{
    struct mapping *m = file->mapping;
    if (!mapping_has_successor(file))
        return false;
    if (m->failure || mapping_is_dirty_in(file, 0, UINT64_MAX))
        mapping_drop_dirty(file, m->failure ? m->failure : E_IO);
    m->basis = mapping_basis_now(file);
    return true;
}

err_t mapping_refresh(struct file *file)
{
    const err_t err = file_refresh(file);
    TRY(err == E_NO_ENTRY ? E_OK : err);
    return mapping_catch_up(file);
}

void mapping_buffer_dirty(struct file *file, struct block *block)
{
    struct page_pair pair;
    EACH_PAGE (at, block, block->stored) {
        const size_t bytes = rest_of_page(file->mapping, at);
        if (!get_pair(file, at, bytes, &pair))
            continue;
        for (size_t first = 0, end; first < bytes; first = end + 1) {
            end = is_dirty(&pair, first) ? end_of_dirty(&pair, first, bytes) : first;
            if (end > first)
                block_fill(file, block, at + first, (struct slice){pair.page + first, end - first});
        }
    }
}

/* The pages may have newer mapped writes by now, so the baseline takes the bytes from the block. */
void mapping_end_dirty(struct file *file, struct block *block)
{
    const struct mapping *m = file->mapping;
    uint8_t baseline[PAGE_BYTES];
    EACH_PAGE (at, block, block->stored) {
        get(m->baseline, at, baseline, PAGE_BYTES);
        block_overlay(block, at % CHUNK_BYTES, baseline, PAGE_BYTES);
        put(m->baseline, at, SLICE_OF(baseline));
    }
    forget_dirty(block);
}

void mapping_mark_uncertain(struct block *block)
{
    EACH (const struct byte_range, range, block->ranges) {
        if (!block->uncertain)
            block->uncertain = allocate(CHUNK_BYTES / 8);
        for (uint32_t at = range->start; at < range->end; at++)
            block->uncertain[at / 8] |= (uint8_t)(1u << at % 8);
    }
}

static void unpin_clean_pages(struct file *file)
{
    const struct mapping *m = file->mapping;
    EACH (struct block, block, file->blocks) {
        EACH_PAGE (at, block, block->pinned & ~block->stored) {
            if (host_pages_unpin(m->cache, at) && host_pages_unpin(m->baseline, at))
                block->pinned -= page_bit(at);
        }
    }
    host_pages_evict(m->baseline);
    blocks_prune(file);
}

/* Until the cache has caught up, a mapped write that repeats a lost write changes nothing, and goes with it. A fault
 * prevents that. For pages that must stay pinned, the writers are told once more. */
void mapping_lose_writes(struct file *file)
{
    if (!file->counts.pinned)
        return;
    unpin_clean_pages(file);
    file->mapping->pins_lost_writes |= file->counts.pinned > 0;
}

/* Commits the mapped writes, and unpins the pages that have got no new ones. */
static err_t clean(struct file *file)
{
    struct mapping *m = file->mapping;
    err_t err = E_OK;
    if (file->counts.pinned)
        err = mapping_commit_dirty(file);
    m->cleaned_at = host_now();
    TRY(err);
    m->failure = E_OK;
    m->cleaned_edits = file->edits;
    unpin_clean_pages(file);
    return E_OK;
}

/* The end of a lease begins a new period, in which the node's lost tasks end. */
static void clean_if_due(struct file *file)
{
    struct mapping *m = file->mapping;
    if (m->period_lease != file->fs->lease->tenure)
        m->cleaned_at = host_now();
    m->period_lease = file->fs->lease->tenure;
    const bool is_old = host_now() > m->cleaned_at + MAPPING_COMMIT_PERIOD;
    const bool is_large = file->counts.pinned >= PINNED_BLOCKS_MAX ||
                          file->counts.pinned_pages * PAGE_BYTES >= host_pages_bytes_max() / PINNED_SHARE;
    const bool is_due = m->failure ? m->failure == E_FULL && is_old : is_old || is_large;
    if (is_due)
        (void)clean(file);
}

/* ---- faults ---- */

static err_t supply_block(struct file *file, uint64_t offset)
{
    const struct mapping *m = file->mapping;
    const uint64_t start = offset - offset % CHUNK_BYTES, bytes = smaller(m->bytes - start, CHUNK_BYTES);
    void *block = host_resize(NULL, bytes);
    err_t err = file_read_range(file, start, block, bytes);
    if (!err)
        err = host_pages_supply(m->cache, start, (struct slice){block, bytes}, false);
    release(block);
    return err;
}

static err_t pin_page(struct file *file, struct block *block, uint64_t offset)
{
    const struct mapping *m = file->mapping;
    uint8_t page[PAGE_BYTES];
    const struct slice data = {page, rest_of_page(m, offset)};
    if (block->pinned & page_bit(offset))
        return E_OK;
    if (!host_pages_read(m->cache, offset, page, data.bytes))
        TRY(file_read_range(file, offset, page, data.bytes));
    if (!file->counts.pinned)
        file->mapping->basis = mapping_basis_now(file);
    TRY(host_pages_supply(m->baseline, offset, data, true));
    const err_t err = host_pages_supply(m->cache, offset, data, true);
    if (err)
        (void)host_pages_unpin(m->baseline, offset);
    else
        block_pin(file, block, page_bit(offset));
    return err;
}

/* A mapped write that continues a run gets the rest of its block at once. */
static err_t pin(struct file *file, uint64_t offset)
{
    const struct mapping *m = file->mapping;
    struct block *block = blocks_find(file, offset / CHUNK_BYTES);
    if (!block || !block->pinned)
        TRY(m->failure == E_FULL ? E_FULL : reservations_admit_fault(file, offset, m->is_limited));
    block = blocks_enter(file, offset / CHUNK_BYTES);
    const err_t err = pin_page(file, block, offset);
    bool continues = !err && offset && is_pinned(file, offset - PAGE_BYTES);
    for (uint64_t at = offset + PAGE_BYTES; continues && at % CHUNK_BYTES && at < m->bytes; at += PAGE_BYTES)
        continues = pin_page(file, block, at) == E_OK;
    if (err)
        blocks_prune(file);
    return err;
}

/* E_AGAIN: another node has mapped the file writable since the restart. */
static err_t renew_claim(struct file *file)
{
    struct fs *fs = file->fs;
    const struct range_lock claim = {.server = fs->incarnation,
                                     .node = (uint16_t)fs->node,
                                     .owner = FS_LOCK_MAPPING,
                                     .opener = fs_token(fs),
                                     .last = UINT64_MAX,
                                     .type = FILE_LOCK_EXCLUSIVE};
    TRY(locks_set(file, claim, OWNER_ADMIN, file->mapping->origin.writer.task));
    file->mapping->claim = claim.opener;
    file->mapping->needs_claim = false;
    return E_OK;
}

static err_t try_fault(struct file *file, uint64_t offset, bool writes)
{
    if (writes && file->mapping->needs_claim)
        TRY(renew_claim(file));
    TRY(mapping_catch_up(file));
    if (offset >= file->mapping->bytes)
        return E_RANGE;
    if (writes)
        return pin(file, offset);
    if (host_pages_read(file->mapping->cache, offset, &(uint8_t){0}, 1))
        return E_OK;
    return supply_block(file, offset);
}

/* Cleaning frees the space that pinned blocks hold. It must have committed something, or an instruction that writes to
 * two blocks could pin them alternately forever. */
static err_t serve_fault(struct file *file, uint64_t offset, bool writes)
{
    struct mapping *m = file->mapping;
    clean_if_due(file); /* a stream of faults keeps tend_task away */
    const uint32_t edits = m->cleaned_edits;
    err_t err = try_fault(file, offset, writes);
    if (err == E_FULL && clean(file) == E_OK && file->edits != edits)
        err = try_fault(file, offset, writes);
    if ((err == E_FULL || err == E_QUOTA) && journal_give_way(file->fs, m->origin.writer, err))
        err = try_fault(file, offset, writes);
    if ((err == E_FULL || err == E_QUOTA) && !m->has_refused) {
        m->has_refused = true;
        host_log_error(file->fs, "a store to a mapped file raises SIGBUS: %s",
                       err == E_FULL ? "/data is full" : "its owner's quota is used up");
    }
    if (err == E_NO_MEMORY)
        (void)clean(file);
    return err;
}

err_t mapping_fault(struct file *file, uint64_t offset, bool writes)
{
    ASSERT(offset % PAGE_BYTES == 0);
    file->refs++;
    mutex_lock(&file->mutex);
    err_t err = E_GONE;
    if (file->mapping)
        err = serve_fault(file, offset, writes);
    mutex_unlock(&file->mutex);
    file_put(file);
    return err;
}

/* ---- lifetime ---- */

static void destroy(struct file *file)
{
    forget_pages_from(file, 0);
    if (file->mapping->claim)
        locks_release(file, file->mapping->claim);
    host_pages_destroy(file->mapping->cache);
    host_pages_destroy(file->mapping->baseline);
    release(file->mapping);
    file->mapping = NULL;
    file->fs->mappings->count--;
    ASSERT(file->refs > 1);
    file->refs--;
}

static bool awaits_space(const struct file *file)
{
    return file->mapping->failure == E_FULL && !inode_is_removed(&file->inode);
}

static void tend(struct file *file)
{
    if (host_pages_are_mapped(file->mapping->cache) || awaits_space(file)) {
        clean_if_due(file);
        return;
    }
    const err_t err = clean(file);
    if (awaits_space(file))
        return;
    if (err)
        mapping_drop_dirty(file, err);
    destroy(file);
}

static void tend_if_idle(struct file *file, void *unused)
{
    if (!file->mapping || file->mutex.held)
        return;
    mutex_lock(&file->mutex);
    tend(file);
    mutex_unlock(&file->mutex);
}

/* The mapped writes of a file can take long to commit, and must not delay write_back_task. */
static void tend_task(struct fs *fs, void *unused)
{
    while (fs->mappings->count) {
        pause_for(NS_PER_S);
        files_visit_active(fs, tend_if_idle, NULL);
    }
    fs->mappings->is_tending = false;
}

/* The replicas may take long to answer, so the mutex is taken only afterwards. After a failure, the next period tries
 * again. */
static void follow(struct file *file, void *unused)
{
    struct value *value;
    if (!file->mapping || id_is_alias(file->id) || !host_pages_are_mapped(file->mapping->cache))
        return;
    const bool is_read = register_read_leased(file->fs, &file->id, 1, &value) == E_OK;
    const bool is_changed = is_read && !value_same(value, file->inode.value);
    value_drop(value);
    if (!is_changed && !(file->mapping && file->mapping->seen != unseen_changes(file)))
        return;
    mutex_lock(&file->mutex);
    if (file_follow(file) == E_OK && file->mapping && file->mapping->seen != unseen_changes(file))
        (void)mapping_catch_up(file);
    mutex_unlock(&file->mutex);
}

static void follow_task(struct fs *fs, void *unused)
{
    while (fs->mappings->count) {
        pause_for(FOLLOW_PERIOD);
        files_visit_active(fs, follow, NULL);
    }
    fs->mappings->is_following = false;
}

/* Completes `m`, which has a cache. */
static err_t attach(struct file *file, struct mapping m)
{
    struct fs *fs = file->fs;
    ASSERT(!file->mapping);
    TRY(host_pages_create(NULL, &m.baseline));
    err_t err = E_OK;
    if (m.bytes != PAGE_BYTES)
        err = host_pages_resize(m.baseline, m.bytes);
    if (err) {
        host_pages_destroy(m.baseline);
        return err;
    }
    m.cleaned_at = host_now();
    m.period_lease = fs->lease->tenure;
    m.basis = mapping_basis_now(file);
    m.cleaned_edits = file->edits;
    file->mapping = memcpy(allocate(sizeof m), &m, sizeof m);
    file_activate(file);
    file->refs++;
    fs->mappings->count++;
    if (!fs->mappings->is_tending)
        host_spawn(fs, tend_task, NULL);
    if (!fs->mappings->is_following)
        host_spawn(fs, follow_task, NULL);
    fs->mappings->is_tending = fs->mappings->is_following = true;
    return E_OK;
}

static err_t create(struct file *file)
{
    struct mapping m = {.bytes = PAGE_BYTES};
    TRY(host_pages_create(file, &m.cache));
    const err_t err = attach(file, m);
    if (err)
        host_pages_destroy(m.cache);
    if (err)
        return err;
    return mapping_catch_up(file);
}

err_t mapping_resume(struct file *file, struct host_pages *cache, const struct mapping_notes *notes)
{
    TRY(file_refresh(file));
    return attach(file, (struct mapping){.cache = cache,
                                         .bytes = notes->high,
                                         .low = notes->low,
                                         .high = notes->high,
                                         .origin = notes->origin,
                                         .is_writable = notes->is_writable,
                                         .is_limited = notes->is_limited,
                                         .needs_claim = notes->is_writable});
}

/* Nothing tells which program has written a byte, so no task that shares the mapped writes can be undone. */
static err_t set_origin(struct file *file, struct origin origin, bool is_shared)
{
    const char *const deed = "mapped a file in /data that another program stores to";
    struct mapping *m = file->mapping;
    const struct writer before = m->origin.writer;
    if (m->is_writable && memcmp(&before, &origin.writer, sizeof before) != 0) {
        TRY(mapping_commit_dirty(file));
        if (is_shared && before.task != origin.writer.task) {
            const err_t err = journal_abandon_for(file->fs, before, deed);
            TRY(err == E_STALE_FENCE ? E_OK : err);
            TRY(journal_abandon_for(file->fs, origin.writer, deed));
            origin.writer = (struct writer){0};
        }
    }
    m->origin = origin;
    return E_OK;
}

err_t mapping_open(const struct opener *o, const struct mapping_request *request)
{
    struct file *file = o->file;
    TRY(file->mapping ? mapping_refresh(file) : create(file));
    struct mapping *m = file->mapping;
    const bool is_used = host_pages_are_mapped(m->cache);
    if (request->writes)
        TRY(set_origin(file, request->origin, is_used && !request->is_alone));
    if (request->writes || (o->flags & OPEN_WRITE && !m->is_writable))
        m->is_limited = o->is_limited;
    m->low = is_used ? smaller(request->low, m->low) : request->low;
    m->high = is_used ? larger(request->high, m->high) : request->high;
    m->is_writable |= request->writes;
    mapping_note(file, false);
    return E_OK;
}
