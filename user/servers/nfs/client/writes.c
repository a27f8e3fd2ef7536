/* Write-behind. An *extent* holds written bytes until they are durable.
 *
 *     DIRTY -> SENDING -> UNSTABLE -> COMMITTING -> freed
 *
 * 1. An extent is freed when its WRITE was answered with FILE_SYNC, or when a COMMIT that began after the WRITE's reply
 *    returns the same verifier. With another verifier the server has restarted, and the extent is sent again.
 * 2. Otherwise it is freed only with an error, which is counted in the inode. Each open file then reports it.
 * 3. A file's extents are sorted and never overlap, so the order of their calls does not matter. None crosses a
 *    multiple of the server's WRITE size. The bytes of a SENDING one do not change.
 * 4. A file's extents are one user's. Another user's write waits until they have ended.
 * 5. A writer waits while the extents of all files fill their limit.
 * 6. No extent is sent while a lock on its file is in doubt, and none that is older than the loss of one. */
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>

#include "contents.h"
#include "host.h"

#define EXTENTS_MAX  1024u /* of a file, since they are searched one by one */
#define DELAY_NS     NS_PER_S
#define COMMIT_SHARE 4u /* of the limit: so many unstable bytes of one file start a COMMIT */

enum state { DIRTY, SENDING, UNSTABLE_DATA, COMMITTING, STATES };

struct extent {
    struct list in_file;
    struct inode *inode;
    uint64_t offset;
    uint32_t bytes, capacity;
    enum state state;
    bool must_be_stable; /* a server that restarts again and again would never confirm a COMMIT */
    bool is_fenced;      /* by rule 6 */
    writeverf3 verifier;
    char *data;
};

struct writes {
    struct list extents, in_unwritten;
    struct inode *inode;
    const struct identity *who;
    uint32_t counts[STATES], count;
    uint64_t unstable_bytes, hurried_ns;
    bool wants_commit, is_committing;
};

static struct list unwritten = LIST_INIT(unwritten);
static uint64_t held_bytes;
static pthread_cond_t freed = PTHREAD_COND_INITIALIZER;

static void on_written(struct call *call);
static void on_committed(struct call *call);

static struct extent *extent_of(const struct list *item)
{
    return container_of(item, struct extent, in_file);
}

static uint64_t end_of(const struct extent *e)
{
    return e->offset + e->bytes;
}

/* ---- extents ---- */

static void set_state(struct extent *e, enum state state)
{
    struct writes *w = e->inode->writes;
    w->unstable_bytes -= e->state == UNSTABLE_DATA ? e->bytes : 0;
    w->counts[e->state]--;
    e->state = state;
    w->counts[state]++;
    w->unstable_bytes += state == UNSTABLE_DATA ? e->bytes : 0;
}

static bool reserve(struct extent *e, uint32_t capacity)
{
    char *data = realloc(e->data, capacity);
    if (!data)
        return false;
    held_bytes += capacity - e->capacity;
    e->data = data;
    e->capacity = capacity;
    return true;
}

static struct extent *insert(struct inode *inode, struct list *after, uint64_t offset, uint32_t capacity)
{
    struct extent *e = calloc(1, sizeof *e);
    if (!e || !reserve(e, capacity)) {
        free(e);
        return NULL;
    }
    e->inode = inode;
    e->offset = offset;
    list_prepend(after, &e->in_file);
    inode->writes->count++;
    inode->writes->counts[DIRTY]++;
    held_bytes += sizeof *e;
    return e;
}

void writes_note_error(struct inode *inode, err_t err)
{
    inode->write_error = err;
    inode->write_errors++;
    inode_distrust(inode);
}

static void retire(struct extent *e, err_t err)
{
    struct writes *w = e->inode->writes;
    if (err)
        writes_note_error(e->inode, err);
    reads_spoil(e->inode, e->offset, end_of(e));
    set_state(e, DIRTY);
    w->counts[DIRTY]--;
    w->count--;
    held_bytes -= e->capacity + sizeof *e;
    list_remove(&e->in_file);
    free(e->data);
    free(e);
    pthread_cond_broadcast(&freed);
}

uint64_t writes_end(const struct inode *inode)
{
    return inode->writes && inode->writes->count ? end_of(extent_of(inode->writes->extents.prev)) : 0;
}

void writes_overlay(const struct inode *inode, uint64_t offset, char *to, uint64_t bytes)
{
    if (!inode->writes)
        return;
    list_for_each(item, &inode->writes->extents)
    {
        const struct extent *e = extent_of(item);
        const uint64_t first = larger(offset, e->offset), end = smaller(offset + bytes, end_of(e));
        if (first < end)
            memcpy(to + (first - offset), e->data + (first - e->offset), end - first);
    }
}

/* ---- calls. One that cannot start for lack of memory is left to the next tick. ---- */

static void send_extent(struct extent *e, bool is_stable)
{
    struct inode *inode = e->inode;
    WRITE3args arguments = {
        handle_of(inode), e->offset, e->bytes, is_stable || e->must_be_stable ? FILE_SYNC : UNSTABLE, {0, e->data}};
    struct call_text text = inode_call_text(inode, inode->writes->who, &nfs_WRITE, &arguments);
    text.data = e->data;
    text.data_bytes = e->bytes;
    ASSERT(e->state == DIRTY && e->bytes);
    if (!locks_are_in_doubt(inode) && rpc_start(&the_mount.link, &text, on_written, e))
        set_state(e, SENDING);
}

static void send_dirty(struct writes *w, bool is_stable)
{
    for (struct list *item = w->extents.next; w->counts[DIRTY] && item != &w->extents; item = item->next)
        if (extent_of(item)->state == DIRTY)
            send_extent(extent_of(item), is_stable);
}

static void commit_if_due(struct writes *w)
{
    const bool is_due = (w->wants_commit && !w->counts[SENDING]) ||
                        w->unstable_bytes >= the_mount.limits.unwritten_bytes / COMMIT_SHARE;
    if (!is_due || w->is_committing || !w->counts[UNSTABLE_DATA])
        return;
    const struct call_text text =
        inode_call_text(w->inode, w->who, &nfs_COMMIT, &(COMMIT3args){handle_of(w->inode), 0, 0});
    if (!rpc_start(&the_mount.link, &text, on_committed, w))
        return;
    w->is_committing = true;
    w->wants_commit &= w->counts[SENDING] != 0;
    list_for_each(item, &w->extents)
    {
        if (extent_of(item)->state == UNSTABLE_DATA)
            set_state(extent_of(item), COMMITTING);
    }
}

/* After each change. May free `w`. */
static void advance(struct writes *w)
{
    struct inode *inode = w->inode;
    commit_if_due(w);
    pthread_cond_broadcast(&inode->progress);
    if (w->count || w->is_committing)
        return;
    list_remove(&w->in_unwritten);
    free(w);
    inode->writes = NULL;
    pthread_cond_broadcast(&freed);
    inode_release(inode);
}

/* The rest after a short write becomes an extent of its own. */
static bool split(struct extent *e, uint32_t bytes)
{
    struct extent *rest = insert(e->inode, &e->in_file, e->offset + bytes, e->bytes - bytes);
    if (!rest)
        return false;
    rest->bytes = e->bytes - bytes;
    rest->must_be_stable = e->must_be_stable;
    memcpy(rest->data, e->data + bytes, rest->bytes);
    e->bytes = bytes;
    send_extent(rest, false);
    return true;
}

static void on_written(struct call *call)
{
    struct extent *e = call->context;
    struct writes *w = e->inode->writes;
    WRITE3res result;
    const WRITE3resok *ok = &result.WRITE3res_u.resok;
    err_t err = inode_result(w->inode, call, &result);
    if (!err && (!ok->count || ok->count > e->bytes || (e->is_fenced && ok->count < e->bytes)))
        err = E_IO;
    if (!err)
        inode_written(w->inode, &ok->file_wcc, call);
    if (!err && ok->count < e->bytes && !split(e, ok->count)) {
        set_state(e, DIRTY);
    } else if (err || ok->committed == FILE_SYNC) {
        retire(e, err);
    } else {
        memcpy(e->verifier, ok->verf, sizeof e->verifier);
        set_state(e, UNSTABLE_DATA);
    }
    advance(w);
}

static void on_committed(struct call *call)
{
    struct writes *w = call->context;
    COMMIT3res result;
    const COMMIT3resok *ok = &result.COMMIT3res_u.resok;
    const err_t err = inode_result(w->inode, call, &result);
    if (!err)
        inode_written(w->inode, &ok->file_wcc, call);
    w->is_committing = false;
    list_for_each_safe(item, &w->extents)
    {
        struct extent *e = extent_of(item);
        if (e->state != COMMITTING)
            continue;
        if (err || !memcmp(e->verifier, ok->verf, sizeof e->verifier)) {
            retire(e, err);
        } else if (e->is_fenced) {
            retire(e, E_IO);
        } else {
            e->must_be_stable = w->wants_commit = true;
            set_state(e, DIRTY);
            send_extent(e, true);
        }
    }
    advance(w);
}

/* A small file so takes one call. */
void writes_hurry(struct inode *inode)
{
    struct writes *w = inode->writes;
    if (!w)
        return;
    send_dirty(w, w->count == 1);
    w->wants_commit = true;
    w->hurried_ns = host_now();
    commit_if_due(w);
}

void writes_fence(struct inode *inode)
{
    struct writes *w = inode->writes;
    if (!w)
        return;
    list_for_each_safe(item, &w->extents)
    {
        struct extent *e = extent_of(item);
        e->is_fenced = true;
        if (e->state == DIRTY)
            retire(e, E_IO);
    }
    advance(w);
}

static void hurry_older_than(uint64_t ns)
{
    const uint64_t now = host_now();
    list_for_each(item, &unwritten)
    {
        struct writes *w = container_of(item, struct writes, in_unwritten);
        if (now - w->hurried_ns >= ns)
            writes_hurry(w->inode);
    }
}

void writes_tick(void)
{
    hurry_older_than(DELAY_NS);
}

/* ---- waiting ---- */

err_t writes_send(struct inode *inode)
{
    while (inode->writes && (inode->writes->counts[DIRTY] || inode->writes->counts[SENDING])) {
        send_dirty(inode->writes, false);
        TRY(client_wait(&inode->progress));
    }
    return E_OK;
}

err_t writes_commit(struct inode *inode)
{
    while (inode->writes) {
        writes_hurry(inode);
        TRY(client_wait(&inode->progress));
    }
    return E_OK;
}

err_t writes_flush(struct inode *inode)
{
    TRY(appends_settle(inode));
    if (!inode->writes && !inode->storer)
        return E_OK;
    TRY(mutex_lock(&inode->mutex));
    writes_collect_stores(inode);
    const err_t err = writes_commit(inode);
    mutex_unlock(&inode->mutex);
    return err;
}

err_t writes_commit_all(void)
{
    TRY(appends_settle_all());
    while (!list_empty(&unwritten)) {
        hurry_older_than(0);
        TRY(client_wait(&freed));
    }
    return E_OK;
}

/* ---- adding ---- */

static struct writes *writes_of(struct inode *inode, const struct identity *who)
{
    struct writes *w = inode->writes;
    if (w)
        return w;
    w = malloc(sizeof *w);
    if (!w)
        return w;
    *w = (struct writes){.inode = inode_hold(inode), .who = who, .hurried_ns = host_now()};
    list_init(&w->extents);
    list_append(&unwritten, &w->in_unwritten);
    return inode->writes = w;
}

/* The extent to which bytes at `offset` are appended. `before` is the last that begins before them, or the head. */
static struct extent *extent_for(struct writes *w, struct list *before, uint64_t offset, uint32_t bytes)
{
    const uint32_t size = the_mount.write_bytes, left = size - (uint32_t)(offset % size);
    struct extent *e = before == &w->extents ? NULL : extent_of(before);
    const bool continues = e && end_of(e) == offset;
    if (!continues || e->state != DIRTY || left == size)
        return insert(w->inode, before, offset, continues && left == size && e->bytes == size ? size : bytes);
    if (e->bytes + bytes <= e->capacity)
        return e;
    return reserve(e, (uint32_t)smaller(larger(4ull * e->capacity, e->bytes + bytes), e->bytes + left)) ? e : NULL;
}

/* Takes the first bytes. E_AGAIN: they are being sent. */
static err_t add_piece(struct writes *w, uint64_t offset, const char *from, uint32_t *bytes)
{
    struct list *before = w->extents.prev;
    while (before != &w->extents && extent_of(before)->offset > offset)
        before = before->prev;
    if (before != &w->extents && offset < end_of(extent_of(before))) {
        struct extent *e = extent_of(before);
        if (e->state == SENDING)
            return E_AGAIN;
        *bytes = (uint32_t)smaller(*bytes, end_of(e) - offset);
        memcpy(e->data + (offset - e->offset), from, *bytes);
        set_state(e, DIRTY);
        return E_OK;
    }
    const uint32_t left = the_mount.write_bytes - (uint32_t)(offset % the_mount.write_bytes);
    *bytes = (uint32_t)smaller(*bytes, left);
    if (before->next != &w->extents)
        *bytes = (uint32_t)smaller(*bytes, extent_of(before->next)->offset - offset);
    struct extent *e = extent_for(w, before, offset, *bytes);
    if (!e)
        return E_NO_MEMORY;
    memcpy(e->data + e->bytes, from, *bytes);
    e->bytes += *bytes;
    if (*bytes == left)
        send_extent(e, false);
    return E_OK;
}

static err_t await_capacity(struct inode *inode)
{
    while (held_bytes >= the_mount.limits.unwritten_bytes || (inode->writes && inode->writes->count >= EXTENTS_MAX)) {
        if (held_bytes >= the_mount.limits.unwritten_bytes)
            hurry_older_than(0);
        else
            writes_hurry(inode);
        TRY(client_wait(&freed));
    }
    return E_OK;
}

static void update_pages(struct inode *inode, uint64_t offset, const char *from, uint32_t bytes)
{
    host_pages_evict(inode->pages, page_start(offset), page_end(offset + bytes));
    for (uint64_t at = offset, end; inode->storer && at < offset + bytes; at = end) {
        end = smaller(page_end(at + 1), offset + bytes);
        host_pages_patch(inode->pages, at, from + (at - offset), end - at);
    }
}

/* Bytes that come from the pages need not be written to them. */
static err_t add(struct inode *inode, const struct identity *who, uint64_t offset, const char *from, uint32_t bytes,
                 bool is_from_pages, uint32_t *count)
{
    ASSERT(inode->mutex.is_locked);
    if (inode->writes && inode->writes->who != who)
        TRY(writes_commit(inode));
    while (*count < bytes) {
        TRY(await_capacity(inode));
        struct writes *w = writes_of(inode, who);
        if (!w)
            return E_NO_MEMORY;
        uint32_t part = bytes - *count;
        const err_t err = add_piece(w, offset, from + *count, &part);
        if (err == E_AGAIN) {
            TRY(client_wait(&inode->progress));
            continue;
        }
        if (err) {
            advance(w);
            return err;
        }
        inode->changes++;
        inode->version++;
        inode_set_bytes(inode, larger(inode->bytes, offset + part));
        if (inode->pages && !is_from_pages)
            update_pages(inode, offset, from + *count, part);
        offset += part;
        *count += part;
    }
    return E_OK;
}

err_t writes_add(struct inode *inode, const struct identity *who, uint64_t offset, const void *from, uint32_t bytes,
                 uint32_t *count_out)
{
    *count_out = 0;
    if (the_mount.omits_attributes && inode->pages && !inode->writes)
        TRY(inode_fetch_attributes(inode, who)); /* inodes.h, rule 5 */
    const err_t err = add(inode, who, offset, from, bytes, false, count_out);
    return *count_out ? E_OK : err;
}

/* The kernel reports a store only once, so this is finished even for a caller that has left. */
void writes_collect_stores(struct inode *inode)
{
    char page[PAGE_BYTES];
    if (!inode->storer)
        return;
    const struct caller *caller = client_work_for(NULL);
    inode->pins = 0;
    for (uint64_t at = 0, end; host_pages_take_stores(inode->pages, &at, &end);) {
        for (; at < end; at += PAGE_BYTES) {
            const uint32_t bytes = (uint32_t)smaller(PAGE_BYTES, inode->bytes - smaller(at, inode->bytes));
            err_t err = E_OK;
            if (bytes && host_pages_read(inode->pages, at, page, bytes))
                err = add(inode, inode->storer, at, page, bytes, true, &(uint32_t){0});
            host_pages_release(inode->pages, at);
            if (err)
                writes_note_error(inode, err);
        }
    }
    client_work_for(caller);
}
