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
    struct list in_node;
    struct node *node;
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

static struct list cached = LIST_INIT(cached); /* the nodes with pages, the least recently read first */
static uint32_t cached_count, fetches_ahead;

/* ---- the cache ---- */

void reads_drop_pages(struct node *node)
{
    if (!node->pages)
        return;
    host_pages_destroy(node->pages);
    node->pages = NULL;
    node->storer = NULL;
    list_remove(&node->in_cached);
    cached_count--;
}

static void mark_recent(struct node *node)
{
    list_remove(&node->in_cached);
    list_append(&cached, &node->in_cached);
}

struct pages *reads_pages(struct node *node)
{
    for (int tries = 8; tries && !node->pages && cached_count >= the_mount.limits.cached_files; tries--) {
        struct node *oldest = container_of(cached.next, struct node, in_cached);
        if (oldest->uses)
            mark_recent(oldest);
        else
            reads_drop_pages(oldest);
    }
    if (!node->pages) {
        node->pages = host_pages_create(node);
        if (!node->pages)
            return NULL;
        cached_count++;
    }
    mark_recent(node);
    return node->pages;
}

void reads_forget(struct node *node)
{
    if (node->pages)
        host_pages_evict(node->pages, 0, UINT64_MAX);
    list_for_each(item, &node->fetches) container_of(item, struct fetch, in_node)->is_outdated = true;
}

void reads_clear_tail(struct node *node, uint64_t end)
{
    static const char zeros[PAGE_BYTES];
    if (node->storer && end != page_end(end))
        host_pages_patch(node->pages, end, zeros, page_end(end) - end);
}

static bool overlaps(const struct fetch *f, uint64_t offset, uint64_t end)
{
    return f->offset < end && offset < f->offset + f->bytes;
}

void reads_spoil(struct node *node, uint64_t offset, uint64_t end)
{
    list_for_each(item, &node->fetches)
    {
        struct fetch *f = container_of(item, struct fetch, in_node);
        f->is_spoiled |= overlaps(f, offset, end);
    }
}

static bool is_in_flight(const struct node *node, uint64_t offset, uint64_t end)
{
    list_for_each(item, &node->fetches)
    {
        const struct fetch *f = container_of(item, struct fetch, in_node);
        if (overlaps(f, offset, end) && !f->is_outdated && !f->is_spoiled)
            return true;
    }
    return false;
}

/* ---- fetches ---- */

static READ3args begin_fetch(struct fetch *f, struct node *node, uint64_t offset, uint64_t end)
{
    ASSERT(offset == page_start(offset) && offset < end);
    *f = (struct fetch){.node = node,
                        .offset = offset,
                        .changes = node->changes,
                        .bytes = (uint32_t)smaller(page_end(end) - offset, the_mount.read_bytes)};
    list_append(&node->fetches, &f->in_node);
    return (READ3args){handle_of(node), offset, f->bytes};
}

static void end_fetch(struct fetch *f)
{
    list_remove(&f->in_node);
    pthread_cond_broadcast(&f->node->progress);
}

/* Between the server's end of the file and this client's lie a hole and writes that the server has not seen. */
static err_t take_reply(const struct fetch *f, const READ3resok *ok, const struct call *call, struct fetched *out)
{
    struct node *node = f->node;
    const uint32_t count = ok->data.data_len;
    if (count > f->bytes || (!count && !ok->eof))
        return E_IO;
    node_observe(node, &ok->file_attributes, call);
    const bool is_short = ok->eof && count < f->bytes && f->offset + count < node->bytes;
    if (is_short && !node->writes && node->changes == f->changes) {
        node_distrust(node);
        node_set_bytes(node, f->offset + count);
    }
    const uint64_t left = node->bytes - smaller(f->offset, node->bytes);
    *out = (struct fetched){ok->data.data_val, (uint32_t)smaller(ok->eof ? f->bytes : count, left), NULL};
    if (out->bytes > count) {
        out->allocated = calloc(1, out->bytes);
        if (!out->allocated)
            return E_NO_MEMORY;
        out->at = memcpy(out->allocated, ok->data.data_val, count);
    }
    writes_overlay(node, f->offset, (char *)out->at, out->bytes);
    if (node->pages && !f->is_outdated && !f->is_spoiled)
        host_pages_supply(node->pages, f->offset, out->at, out->bytes == left ? left : page_start(out->bytes));
    return E_OK;
}

/* An error is left for the reader's own fetch to find. */
static void on_read_ahead(struct call *call)
{
    struct fetch *f = call->context;
    struct fetched data = {0};
    READ3res result;
    end_fetch(f);
    if (!node_result(f->node, call, &result))
        (void)take_reply(f, &result.READ3res_u.resok, call, &data);
    free(data.allocated);
    node_release(f->node);
    free(f);
    fetches_ahead--;
}

static bool seems_cached(const struct node *node, uint64_t offset, uint64_t end)
{
    char byte;
    return host_pages_read(node->pages, offset, &byte, 1) && host_pages_read(node->pages, end - 1, &byte, 1);
}

static void read_ahead(struct node *node, const struct identity *who, struct reader *r)
{
    const uint64_t step = smaller(r->window / 2, the_mount.read_bytes);
    r->ahead_end = larger(r->ahead_end, page_end(r->next));
    while (r->ahead_end < node->bytes && r->ahead_end + step <= r->next + r->window &&
           fetches_ahead < FETCHES_AHEAD_MAX) {
        const uint64_t offset = r->ahead_end, end = smaller(offset + step, node->bytes);
        r->ahead_end = page_end(end);
        if (is_in_flight(node, offset, end) || seems_cached(node, offset, end))
            continue;
        struct fetch *f = malloc(sizeof *f);
        if (!f)
            return;
        READ3args arguments = begin_fetch(f, node, offset, end);
        const struct call_text text = node_call_text(node, who, &nfs_READ, &arguments);
        if (!rpc_start(&the_mount.link, &text, on_read_ahead, f)) {
            end_fetch(f);
            free(f);
            return;
        }
        node_hold(node);
        fetches_ahead++;
    }
}

/* Pinned pages have stores that no reply knows of. */
static void overlay_stores(const struct node *node, uint64_t offset, char *to, uint32_t bytes)
{
    for (uint64_t at = offset, end; node->storer && at < offset + bytes; at = end) {
        end = smaller(page_end(at + 1), offset + bytes);
        (void)host_pages_read(node->pages, at, to + (at - offset), end - at);
    }
}

/* May give no bytes. A server may answer with less than a page, so a fetch without the cache starts at `offset`. */
static err_t fetch_own(struct node *node, const struct identity *who, struct reader *r, uint64_t offset, char *to,
                       uint32_t bytes, uint32_t *count_out)
{
    SCOPED_CALL call = NULL;
    struct fetch f;
    struct fetched data = {0};
    READ3res result;
    const uint64_t start = page_start(offset), least = r->window ? FIRST_BYTES : RANDOM_BYTES;
    READ3args arguments = begin_fetch(&f, node, start, smaller(larger(offset + bytes, start + least), node->bytes));
    err_t err = node_call(node, who, &nfs_READ, &arguments, &call, &result);
    const READ3resok *ok = &result.READ3res_u.resok;
    if (!err && !ok->eof && ok->data.data_len <= offset - start) {
        f.offset = arguments.offset = offset;
        f.bytes = arguments.count = (uint32_t)smaller(bytes, page_end(offset + 1) - offset);
        f.is_outdated = true;
        err = node_call(node, who, &nfs_READ, &arguments, &call, &result);
    }
    end_fetch(&f);
    TRY(err);
    TRY(take_reply(&f, ok, call, &data));
    *count_out = 0;
    if (!f.is_spoiled && offset < f.offset + data.bytes) {
        *count_out = (uint32_t)smaller(bytes, f.offset + data.bytes - offset);
        if (to) {
            memcpy(to, data.at + (offset - f.offset), *count_out);
            overlay_stores(node, offset, to, *count_out);
        }
        r->ahead_end = larger(r->ahead_end, page_start(f.offset + data.bytes));
    }
    free(data.allocated);
    return E_OK;
}

err_t reads_copy(struct node *node, const struct identity *who, struct reader *r, uint64_t offset, void *to,
                 uint32_t bytes, uint32_t *count_out)
{
    uint32_t done = 0;
    if (offset != r->next && (offset < r->next || offset > r->ahead_end)) /* a program reads cached pages by itself */
        *r = (struct reader){0};
    else
        r->window =
            (uint32_t)smaller(larger(r->window + 2ull * bytes, FIRST_BYTES), WINDOW_BYTES_MAX) & -(2 * PAGE_BYTES);
    while (done < bytes && offset < node->bytes) {
        uint32_t count = (uint32_t)smaller(smaller(bytes - done, node->bytes - offset), FIRST_BYTES);
        char *at = to ? (char *)to + done : NULL;
        if (!reads_pages(node) ||
            !(at ? host_pages_read(node->pages, offset, at, count) : seems_cached(node, offset, offset + count))) {
            if (node->pages && is_in_flight(node, offset, offset + count)) {
                TRY(client_wait(&node->progress));
                continue;
            }
            TRY(fetch_own(node, who, r, offset, at, count, &count));
        }
        done += count;
        offset += count;
    }
    r->next = offset;
    *count_out = done;
    if (r->window && node->pages)
        read_ahead(node, who, r);
    return E_OK;
}
