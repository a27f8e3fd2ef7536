/* The simulated memory of shared mappings, for the server (host.h) and for programs (mapper.h). */
#include "mapper.h"
#include "mappings/mapped.h"

#define FAULTS_MAX 1000u /* for one access */

enum page_state { MISSING, CACHED, PINNED, DIRTY };

struct page {
    enum page_state state;
    uint8_t *bytes;
};

struct host_pages {
    struct file *file;
    struct array all; /* struct page */
    uint32_t mappers;
    struct mapping_notes notes;
};

uint64_t pinnable_bytes = 64u << 20;

static uint64_t size_of(const struct host_pages *pages)
{
    return pages->all.bytes / sizeof(struct page) * PAGE_BYTES;
}

static struct page *page_at(const struct host_pages *pages, uint64_t offset)
{
    EXPECT(offset < size_of(pages));
    return (struct page *)pages->all.at + offset / PAGE_BYTES;
}

static void free_page(struct page *page)
{
    release(page->bytes);
    *page = (struct page){0};
}

/* ---- the server's side ---- */

err_t host_pages_create(struct file *file, struct host_pages **pages)
{
    *pages = allocate(sizeof **pages);
    (*pages)->file = file;
    return host_pages_resize(*pages, PAGE_BYTES);
}

void host_pages_destroy(struct host_pages *pages)
{
    EXPECT(!pages->mappers);
    OK(host_pages_resize(pages, 0));
    array_free(&pages->all);
    release(pages);
}

uint64_t host_pages_bytes_max(void)
{
    return pinnable_bytes;
}

bool host_pages_are_mapped(const struct host_pages *pages)
{
    return pages->mappers > 0;
}

err_t host_pages_resize(struct host_pages *pages, uint64_t bytes)
{
    const uint64_t count = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    for (uint64_t at = count * PAGE_BYTES; at < size_of(pages); at += PAGE_BYTES)
        free_page(page_at(pages, at));
    array_grow(&pages->all, count * sizeof(struct page));
    pages->all.bytes = count * sizeof(struct page);
    return E_OK;
}

bool host_pages_read(const struct host_pages *pages, uint64_t offset, void *to, size_t bytes)
{
    const struct page *page = page_at(pages, offset);
    EXPECT(offset % PAGE_BYTES + bytes <= PAGE_BYTES);
    if (page->state != MISSING)
        memcpy(to, page->bytes + offset % PAGE_BYTES, bytes);
    return page->state != MISSING;
}

bool host_pages_write(struct host_pages *pages, uint64_t offset, struct slice data)
{
    const struct page *page = page_at(pages, offset);
    EXPECT(offset % PAGE_BYTES + data.bytes <= PAGE_BYTES);
    if (page->state != MISSING)
        memcpy(page->bytes + offset % PAGE_BYTES, data.at, data.bytes);
    return page->state != MISSING;
}

err_t host_pages_supply(struct host_pages *pages, uint64_t offset, struct slice data, bool pins)
{
    EXPECT(offset % PAGE_BYTES == 0);
    for (; data.bytes; offset += PAGE_BYTES, data = slice_from(data, PAGE_BYTES)) {
        struct page *page = page_at(pages, offset);
        if (page->state >= PINNED)
            continue;
        free_page(page);
        page->state = pins ? PINNED : CACHED;
        page->bytes = memcpy(allocate(PAGE_BYTES), data.at, smaller(data.bytes, PAGE_BYTES));
    }
    return E_OK;
}

bool host_pages_take_dirty(struct host_pages *pages, uint64_t *offset, uint64_t *end)
{
    while (*offset < size_of(pages) && page_at(pages, *offset)->state != DIRTY)
        *offset += PAGE_BYTES;
    for (*end = *offset; *end < size_of(pages) && page_at(pages, *end)->state == DIRTY; *end += PAGE_BYTES)
        page_at(pages, *end)->state = PINNED;
    return *end > *offset;
}

bool host_pages_unpin(struct host_pages *pages, uint64_t offset)
{
    struct page *page = page_at(pages, offset);
    EXPECT(page->state >= PINNED);
    if (page->state == PINNED)
        page->state = CACHED;
    return page->state == CACHED;
}

void host_pages_note(struct host_pages *pages, const struct mapping_notes *notes)
{
    pages->notes = *notes;
}

void host_pages_evict(struct host_pages *pages)
{
    EACH (struct page, page, pages->all) {
        if (page->state == CACHED)
            free_page(page);
    }
}

/* ---- the program's side ---- */

static bool is_writable(const struct mapper *m)
{
    return m->opener->flags & OPEN_WRITE;
}

static bool has_server(const struct mapper *m)
{
    const struct fs *fs = m->opener->file->fs;
    return on(machine_of(fs->node)) == fs;
}

static err_t ask_for_memory(const struct mapper *m)
{
    const struct mapping_request request = {.high = UINT64_MAX, .writes = is_writable(m), .origin = m->origin};
    mutex_lock(&m->opener->file->mutex);
    const err_t err = mapping_open(m->opener, &request);
    mutex_unlock(&m->opener->file->mutex);
    return err;
}

err_t map_file(struct opener *o, struct origin origin, struct mapper *m)
{
    struct range_lock claim = {.owner = FS_LOCK_MAPPING, .last = UINT64_MAX, .type = FILE_LOCK_EXCLUSIVE};
    *m = (struct mapper){o, origin, NULL};
    err_t err = E_OK;
    if (is_writable(m))
        err = opener_lock(o, &claim, LOCK_TRY, origin.writer.task);
    TRY(err == E_AGAIN ? E_BUSY : err);
    TRY(ask_for_memory(m));
    m->pages = o->file->mapping->cache;
    m->pages->mappers++;
    return E_OK;
}

bool map_can_resume(const struct mapper *old)
{
    EACH (const struct page, page, old->pages->all) {
        if (page->state == DIRTY)
            return false;
    }
    return !old->pages->notes.is_locked && !old->pages->notes.has_marked_dirty;
}

err_t map_resume(const struct mapper *old, struct opener *o, uint64_t bytes, struct mapper *m)
{
    struct host_pages *pages = old->pages;
    pages->file = o->file;
    pages->mappers = 1;
    pages->notes.high = bytes;
    OK(host_pages_resize(pages, 0));
    OK(host_pages_resize(pages, bytes));
    mutex_lock(&o->file->mutex);
    err_t err = E_BUSY;
    if (!o->file->mapping)
        err = mapping_resume(o->file, pages, &pages->notes);
    mutex_unlock(&o->file->mutex);
    *m = (struct mapper){o, old->origin, err ? NULL : pages};
    return err;
}

/* Others run before the program repeats its access. */
static err_t touch(const struct mapper *m, uint64_t offset, enum page_state needed)
{
    for (uint32_t faults = 0; offset < size_of(m->pages); faults++) {
        if (page_at(m->pages, offset)->state >= needed)
            return E_OK;
        EXPECT(faults < FAULTS_MAX);
        TRY(has_server(m) ? mapping_fault(m->pages->file, offset - offset % PAGE_BYTES, needed == PINNED) : E_GONE);
        pause_for(below(NS_PER_MS / 10));
    }
    return E_RANGE;
}

err_t map_load(const struct mapper *m, uint64_t offset, void *to, size_t bytes)
{
    for (size_t done = 0, part; done < bytes; done += part) {
        part = smaller(bytes - done, PAGE_BYTES - (offset + done) % PAGE_BYTES);
        TRY(touch(m, offset + done, CACHED));
        EXPECT(host_pages_read(m->pages, offset + done, (uint8_t *)to + done, part));
    }
    return E_OK;
}

err_t map_store(const struct mapper *m, uint64_t offset, struct slice data)
{
    EXPECT(is_writable(m));
    for (size_t part; data.bytes; offset += part, data = slice_from(data, part)) {
        part = smaller(data.bytes, PAGE_BYTES - offset % PAGE_BYTES);
        TRY(touch(m, offset, PINNED));
        EXPECT(host_pages_write(m->pages, offset, (struct slice){data.at, part}));
        page_at(m->pages, offset)->state = DIRTY;
    }
    return E_OK;
}

err_t map_prepare_store(const struct mapper *m, uint64_t offset)
{
    TRY(touch(m, offset, PINNED));
    return offset < m->pages->file->mapping->bytes ? E_OK : E_RANGE;
}

static err_t write_back(const struct mapper *m)
{
    if (!is_writable(m))
        return E_OK;
    if (!has_server(m))
        return E_IO;
    return opener_sync(m->opener);
}

err_t map_sync(const struct mapper *m)
{
    TRY(write_back(m));
    if (!has_server(m))
        return E_IO;
    return ask_for_memory(m);
}

err_t map_unmap(struct mapper *m)
{
    const err_t err = write_back(m);
    map_abandon(m);
    return err;
}

void map_abandon(struct mapper *m)
{
    m->pages->mappers--;
    m->pages = NULL;
}

void map_evict(const struct mapper *m)
{
    EACH (struct page, page, m->pages->all) {
        if (page->state == CACHED && below(2))
            free_page(page);
    }
}
