/* The kernel's caches and timed grants (vfs/caches.h). Whoever knows a ticket has its grant. */
#include "sim.h"

#include <stdlib.h>

struct page {
    uint64_t offset;
    uint8_t bytes[PAGE_BYTES];
};

struct cache {
    uint64_t bytes; /* 0: the handle is free */
    uint64_t ticket;
    struct grant_deadline deadline;
    struct page *pages;
    size_t page_count;
};

static struct cache *caches;
static size_t cache_count;

static struct cache *cache_of(handle_t handle)
{
    EXPECT(handle && handle <= cache_count && caches[handle - 1].bytes);
    return &caches[handle - 1];
}

static struct page *page_at(const struct cache *c, uint64_t offset)
{
    for (size_t i = 0; i < c->page_count; i++)
        if (offset - c->pages[i].offset < PAGE_BYTES)
            return &c->pages[i];
    return NULL;
}

err_t vfs_cache_create(uint64_t bytes, handle_t *cache_out)
{
    size_t index = 0;
    while (index < cache_count && caches[index].bytes)
        index++;
    if (index == cache_count)
        caches = reallocarray(caches, ++cache_count, sizeof *caches);
    EXPECT(caches);
    caches[index] = (struct cache){.bytes = bytes};
    *cache_out = (handle_t)index + 1;
    return E_OK;
}

void vfs_cache_destroy(handle_t cache)
{
    free(cache_of(cache)->pages);
    *cache_of(cache) = (struct cache){0};
}

bool vfs_cache_read(handle_t cache, uint64_t offset, void *to, size_t bytes)
{
    for (size_t done = 0, part; done < bytes; done += part) {
        const struct page *page = page_at(cache_of(cache), offset + done);
        const size_t skipped = (offset + done) % PAGE_BYTES;
        if (!page)
            return false;
        part = smaller(bytes - done, PAGE_BYTES - skipped);
        memcpy((char *)to + done, page->bytes + skipped, part);
    }
    return true;
}

void vfs_cache_supply(handle_t cache, uint64_t offset, const void *from, size_t bytes)
{
    struct cache *c = cache_of(cache);
    EXPECT(offset % PAGE_BYTES == 0 && offset + bytes <= c->bytes);
    for (size_t done = 0; done < bytes; done += PAGE_BYTES) {
        struct page *page = page_at(c, offset + done);
        if (!page) {
            c->pages = reallocarray(c->pages, ++c->page_count, sizeof *page);
            EXPECT(c->pages);
            page = &c->pages[c->page_count - 1];
        }
        *page = (struct page){.offset = offset + done};
        memcpy(page->bytes, (const char *)from + done, smaller(bytes - done, PAGE_BYTES));
    }
}

uint64_t vfs_cache_lend(handle_t cache, handle_t reply, struct grant_deadline deadline)
{
    static uint64_t tickets;
    struct cache *c = cache_of(cache);
    if (!c->ticket)
        c->ticket = ++tickets << 32 | cache;
    c->deadline = deadline;
    return c->ticket;
}

void vfs_cache_recall(handle_t cache)
{
    cache_of(cache)->ticket = 0;
}

err_t read_lent(struct fs *fs, uint64_t ticket, uint64_t offset, void *to, size_t bytes)
{
    const handle_t cache = (handle_t)ticket;
    const struct host_clocks now = host_clocks(fs);
    if (!ticket || caches[cache - 1].ticket != ticket)
        return E_BAD_HANDLE;
    const struct grant_deadline deadline = cache_of(cache)->deadline;
    if (now.monotonic >= deadline.monotonic_ns || (deadline.hardware_s && now.hardware_s >= deadline.hardware_s))
        return E_BAD_HANDLE;
    return vfs_cache_read(cache, offset, to, bytes) ? E_OK : E_NOT_FOUND;
}

uint64_t host_member_until(uint32_t group, uint32_t user)
{
    return vfs_has_member && vfs_has_member(group, user) ? host_now() + MEMBERSHIP_TIME : 0;
}
