/* Reading, with the page cache and read-ahead.
 *
 * 1. A cached page has the server's bytes with this client's writes laid over them.
 * 2. A *fetch* is a READ in flight. A reader that finds neither its pages nor a fetch makes one of its own, and copies
 *    from the reply. It so makes progress even if no page can be cached.
 * 3. A fetch is *outdated* if the file has changed meanwhile: it serves its own reader, but is not cached. It is
 *    *spoiled* if it may lack a write of this client that has ended: it serves nobody. */
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>

#include "contents.h"
#include "host.h"

#define RANDOM_BYTES      (16u << 10)  /* the least that a fetch asks for */
#define FIRST_BYTES       (128u << 10) /* the same for a sequential reader, and its first window */
#define WINDOW_BYTES_MAX  (4u << 20)
#define FETCHES_AHEAD_MAX 256u /* of all files */

struct fetch {
    struct list in_inode;
    struct inode *inode;
    uint64_t offset, changes;
    uint32_t bytes;
    bool is_outdated, is_spoiled;
};

/* What a reply says about the file's bytes from the fetch's offset on. */
struct fetched {
    const char *at;
    uint32_t bytes;
    char *allocated;
};

static struct list cached = LIST_INIT(cached); /* the inodes with pages, the least recently read first */
static uint32_t cached_count, fetches_ahead;

/* ---- the cache ---- */

void reads_drop_pages(struct inode *inode)
{
    if (!inode->pages)
        return;
    host_pages_destroy(inode->pages);
    inode->pages = NULL;
    inode->storer = NULL;
    list_remove(&inode->in_cached);
    cached_count--;
}

static void mark_recent(struct inode *inode)
{
    list_remove(&inode->in_cached);
    list_append(&cached, &inode->in_cached);
}

struct pages *reads_pages(struct inode *inode)
{
    for (int tries = 8; tries && !inode->pages && cached_count >= the_mount.limits.cached_files; tries--) {
        struct inode *oldest = container_of(cached.next, struct inode, in_cached);
        if (oldest->uses)
            mark_recent(oldest);
        else
            reads_drop_pages(oldest);
    }
    if (!inode->pages) {
        inode->pages = host_pages_create(inode);
        if (!inode->pages)
            return NULL;
        cached_count++;
    }
    mark_recent(inode);
    return inode->pages;
}

void reads_forget(struct inode *inode)
{
    if (inode->pages)
        host_pages_evict(inode->pages, 0, UINT64_MAX);
    list_for_each(item, &inode->fetches) container_of(item, struct fetch, in_inode)->is_outdated = true;
}

void reads_clear_tail(struct inode *inode, uint64_t end)
{
    static const char zeros[PAGE_BYTES];
    if (inode->storer && end != page_end(end))
        host_pages_patch(inode->pages, end, zeros, page_end(end) - end);
}

static bool overlaps(const struct fetch *f, uint64_t offset, uint64_t end)
{
    return f->offset < end && offset < f->offset + f->bytes;
}

void reads_spoil(struct inode *inode, uint64_t offset, uint64_t end)
{
    list_for_each(item, &inode->fetches)
    {
        struct fetch *f = container_of(item, struct fetch, in_inode);
        f->is_spoiled |= overlaps(f, offset, end);
    }
}

static bool is_in_flight(const struct inode *inode, uint64_t offset, uint64_t end)
{
    list_for_each(item, &inode->fetches)
    {
        const struct fetch *f = container_of(item, struct fetch, in_inode);
        if (overlaps(f, offset, end) && !f->is_outdated && !f->is_spoiled)
            return true;
    }
    return false;
}

/* ---- fetches ---- */

static READ3args begin_fetch(struct fetch *f, struct inode *inode, uint64_t offset, uint64_t end)
{
    ASSERT(offset == page_start(offset) && offset < end);
    *f = (struct fetch){.inode = inode,
                        .offset = offset,
                        .changes = inode->changes,
                        .bytes = (uint32_t)smaller(page_end(end) - offset, the_mount.read_bytes)};
    list_append(&inode->fetches, &f->in_inode);
    return (READ3args){handle_of(inode), offset, f->bytes};
}

static void end_fetch(struct fetch *f)
{
    list_remove(&f->in_inode);
    pthread_cond_broadcast(&f->inode->progress);
}

/* Between the server's end of the file and this client's lie a hole and writes that the server has not seen. */
static err_t take_reply(const struct fetch *f, const READ3resok *ok, const struct call *call, struct fetched *out)
{
    struct inode *inode = f->inode;
    const uint32_t count = ok->data.data_len;
    if (count > f->bytes || (!count && !ok->eof))
        return E_IO;
    inode_observe(inode, &ok->file_attributes, call);
    const bool is_short = ok->eof && count < f->bytes && f->offset + count < inode->bytes;
    if (is_short && !inode->writes && inode->changes == f->changes) {
        inode_distrust(inode);
        inode_set_bytes(inode, f->offset + count);
    }
    const uint64_t left = inode->bytes - smaller(f->offset, inode->bytes);
    *out = (struct fetched){ok->data.data_val, (uint32_t)smaller(ok->eof ? f->bytes : count, left), NULL};
    if (out->bytes > count) {
        out->allocated = calloc(1, out->bytes);
        if (!out->allocated)
            return E_NO_MEMORY;
        out->at = memcpy(out->allocated, ok->data.data_val, count);
    }
    writes_overlay(inode, f->offset, (char *)out->at, out->bytes);
    if (inode->pages && !f->is_outdated && !f->is_spoiled)
        host_pages_supply(inode->pages, f->offset, out->at, out->bytes == left ? left : page_start(out->bytes));
    return E_OK;
}

/* An error is left for the reader's own fetch to find. */
static void on_read_ahead(struct call *call)
{
    struct fetch *f = call->context;
    struct fetched data = {0};
    READ3res result;
    end_fetch(f);
    if (!inode_result(f->inode, call, &result))
        (void)take_reply(f, &result.READ3res_u.resok, call, &data);
    free(data.allocated);
    inode_release(f->inode);
    free(f);
    fetches_ahead--;
}

static bool seems_cached(const struct inode *inode, uint64_t offset, uint64_t end)
{
    char byte;
    return host_pages_read(inode->pages, offset, &byte, 1) && host_pages_read(inode->pages, end - 1, &byte, 1);
}

static void read_ahead(struct inode *inode, const struct identity *who, struct reader *r)
{
    const uint64_t step = smaller(r->window / 2, the_mount.read_bytes);
    r->ahead_end = larger(r->ahead_end, page_end(r->next));
    while (r->ahead_end < inode->bytes && r->ahead_end + step <= r->next + r->window &&
           fetches_ahead < FETCHES_AHEAD_MAX) {
        const uint64_t offset = r->ahead_end, end = smaller(offset + step, inode->bytes);
        r->ahead_end = page_end(end);
        if (is_in_flight(inode, offset, end) || seems_cached(inode, offset, end))
            continue;
        struct fetch *f = malloc(sizeof *f);
        if (!f)
            return;
        READ3args arguments = begin_fetch(f, inode, offset, end);
        const struct call_text text = inode_call_text(inode, who, &nfs_READ, &arguments);
        if (!rpc_start(&the_mount.link, &text, on_read_ahead, f)) {
            end_fetch(f);
            free(f);
            return;
        }
        inode_hold(inode);
        fetches_ahead++;
    }
}

/* Pinned pages have stores that no reply knows of. */
static void overlay_stores(const struct inode *inode, uint64_t offset, char *to, uint32_t bytes)
{
    for (uint64_t at = offset, end; inode->storer && at < offset + bytes; at = end) {
        end = smaller(page_end(at + 1), offset + bytes);
        (void)host_pages_read(inode->pages, at, to + (at - offset), end - at);
    }
}

/* May give no bytes. A server may answer with less than a page, so a fetch without the cache starts at `offset`. */
static err_t fetch_own(struct inode *inode, const struct identity *who, struct reader *r, uint64_t offset, char *to,
                       uint32_t bytes, uint32_t *count_out)
{
    SCOPED_CALL call = NULL;
    struct fetch f;
    struct fetched data = {0};
    READ3res result;
    const uint64_t start = page_start(offset), least = r->window ? FIRST_BYTES : RANDOM_BYTES;
    READ3args arguments = begin_fetch(&f, inode, start, smaller(larger(offset + bytes, start + least), inode->bytes));
    err_t err = inode_call(inode, who, &nfs_READ, &arguments, &call, &result);
    const READ3resok *ok = &result.READ3res_u.resok;
    if (!err && !ok->eof && ok->data.data_len <= offset - start) {
        f.offset = arguments.offset = offset;
        f.bytes = arguments.count = (uint32_t)smaller(bytes, page_end(offset + 1) - offset);
        f.is_outdated = true;
        err = inode_call(inode, who, &nfs_READ, &arguments, &call, &result);
    }
    end_fetch(&f);
    TRY(err);
    TRY(take_reply(&f, ok, call, &data));
    *count_out = 0;
    if (!f.is_spoiled && offset < f.offset + data.bytes) {
        *count_out = (uint32_t)smaller(bytes, f.offset + data.bytes - offset);
        if (to) {
            memcpy(to, data.at + (offset - f.offset), *count_out);
            overlay_stores(inode, offset, to, *count_out);
        }
        r->ahead_end = larger(r->ahead_end, page_start(f.offset + data.bytes));
    }
    free(data.allocated);
    return E_OK;
}

err_t reads_copy(struct inode *inode, const struct identity *who, struct reader *r, uint64_t offset, void *to,
                 uint32_t bytes, uint32_t *count_out)
{
    uint32_t done = 0;
    if (offset != r->next && (offset < r->next || offset > r->ahead_end)) /* a program reads cached pages by itself */
        *r = (struct reader){0};
    else
        r->window =
            (uint32_t)smaller(larger(r->window + 2ull * bytes, FIRST_BYTES), WINDOW_BYTES_MAX) & -(2 * PAGE_BYTES);
    while (done < bytes && offset < inode->bytes) {
        uint32_t count = (uint32_t)smaller(smaller(bytes - done, inode->bytes - offset), FIRST_BYTES);
        char *at = to ? (char *)to + done : NULL;
        if (!reads_pages(inode) ||
            !(at ? host_pages_read(inode->pages, offset, at, count) : seems_cached(inode, offset, offset + count))) {
            if (inode->pages && is_in_flight(inode, offset, offset + count)) {
                TRY(client_wait(&inode->progress));
                continue;
            }
            TRY(fetch_own(inode, who, r, offset, at, count, &count));
        }
        done += count;
        offset += count;
    }
    r->next = offset;
    *count_out = done;
    if (r->window && inode->pages)
        read_ahead(inode, who, r);
    return E_OK;
}
