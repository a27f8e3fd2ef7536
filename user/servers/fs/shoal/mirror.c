/* file.memory. files/mapped.c serves MAP_SHARED, and private_maps.c large private mappings.
 *
 * Other private mappings and program text get a mirror: a Memory with a copy of a range of the file. It is loaded at
 * once, because another node may delete the chunks. It never changes: the server forgets it instead. */
#include "files/mapped.h"
#include "shoal/pager.h"

#include <abi/sizes.h>

#define LINGER (10 * SECOND) /* for which an unused mirror awaits the next exec */

struct mirror {
    struct hash_link link; /* its hash is the inode */
    struct file *file;     /* a reference */
    handle_t memory;
    uint64_t low, high; /* the range that was asked for, in whole pages */
    uint64_t bytes;     /* of the Memory: up to the end of the file, or `high` */
    uint32_t seen;      /* changes_of() when it was loaded */
    uint64_t used_at;
};

static const uint8_t zeros[PAGE_BYTES];
static struct hash_table all;
static bool tending;

static uint64_t page_floor(uint64_t offset)
{
    return offset & ~(PAGE_BYTES - 1);
}

static uint32_t changes_of(const struct file *file)
{
    return file->overtaken + file->failures + file->edits;
}

/* ---- lifetime ---- */

static void forget(struct mirror *m)
{
    hash_remove(&all, &m->link);
    os_handle_close(m->memory);
    file_put(m->file);
    release(m);
}

static void forget_unused(uint64_t linger)
{
    for (struct hash_link *link = hash_after(&all, NULL), *next; link; link = next) {
        struct mirror *m = HASH_ITEM(link, struct mirror, link);
        const bool is_stale = m->seen != changes_of(m->file);
        next = hash_after(&all, link);
        if (!is_stale && os_control(m->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > 0)
            m->used_at = host_now();
        else if (is_stale || host_now() >= m->used_at + linger)
            forget(m);
    }
}

void mirrors_drop_unused(void)
{
    forget_unused(0);
}

static void tend_task(void *unused)
{
    while (all.count) {
        pause_for(SECOND);
        forget_unused(LINGER);
    }
    tending = false;
}

/* Pages of zeros stay holes. */
static err_t load(const struct mirror *m)
{
    uint8_t *block = allocate(CHUNK_BYTES);
    err_t err = os_control(m->memory, OP_MEMORY_RESIZE, m->bytes, 0, 0, 0).err;
    for (uint64_t offset = m->low, bytes; !err && offset < m->bytes; offset += bytes) {
        bytes = min64(m->bytes - offset, CHUNK_BYTES - offset % CHUNK_BYTES);
        err = file_read_range(m->file, offset, block, bytes);
        for (uint64_t at = 0, done; !err && at < bytes; at += PAGE_BYTES) {
            const size_t part = min64(bytes - at, PAGE_BYTES);
            if (memcmp(block + at, zeros, part) != 0)
                err = os_memory_rw(m->memory, offset + at, block + at, part, IPC_LEND_OUT, &done);
        }
    }
    release(block);
    return err;
}

static err_t create(struct file *file, uint64_t low, uint64_t high, struct mirror **created)
{
    handle_t budget;
    if (all.count >= MAPPED_FILES_MAX)
        return E_NO_MEMORY;
    if (file->appended.bytes)
        file_commit(file);
    const uint64_t bytes = min64(file_size(file, &file->inode), high);
    struct mirror m = {.file = file, .low = low, .high = high, .bytes = bytes, .seen = changes_of(file)};
    TRY(pages_budget_for_copies(&budget));
    TRY(os_create(budget, OBJECT_MEMORY, PAGE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &m.memory));
    err_t err = load(&m);
    if (!err && !tending && task_start(tend_task, NULL) != E_OK)
        err = E_NO_MEMORY;
    if (err) {
        os_handle_close(m.memory);
        return err;
    }
    tending = true;
    file->refs++;
    *created = memcpy(allocate(sizeof m), &m, sizeof m);
    hash_add(&all, &(*created)->link, file->id);
    return E_OK;
}

/* ---- the request. These block, and keep the file's mutex meanwhile. ---- */

static err_t give(handle_t memory, uint64_t bytes, uint32_t rights, struct file_memory_out *out)
{
    *out = (struct file_memory_out){.memory_give = true, .bytes = bytes};
    return os_handle_dup(memory, rights, &out->memory);
}

static err_t map_private(struct file *file, uint64_t low, uint64_t high, struct file_memory_out *out)
{
    TRY(file_commit_stores(file));
    const err_t err = private_map(file, low, high, out);
    if (err != E_NOT_SUPPORTED)
        return err;
    struct mirror *m = HASH_ITEM(hash_find(&all, file->id), struct mirror, link);
    if (m && (m->seen != changes_of(file) || low < m->low || min64(high, file_size(file, &file->inode)) > m->high)) {
        forget(m);
        m = NULL;
    }
    if (!m)
        TRY(create(file, low, high, &m));
    m->used_at = host_now();
    return give(m->memory, m->bytes, READER_RIGHTS, out);
}

static err_t prepare(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                     struct file_memory_out *out)
{
    struct file *file = o->file;
    uint64_t low = page_floor(in->first), size = file_size(file, &file->inode);
    if (low >= MEMORY_BYTES_BOUND || (in->length > MEMORY_BYTES_BOUND - in->first && size > MEMORY_BYTES_BOUND))
        return E_TOO_BIG;
    uint64_t high =
        min64(page_floor(in->first + min64(in->length, MEMORY_BYTES_BOUND) + PAGE_BYTES - 1), MEMORY_BYTES_BOUND);
    if (!(in->flags & FILE_MAP_SHARED))
        return map_private(file, low, high, out);
    const bool writable = (o->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
    const struct mapping_request request = {low, high, writable && (in->flags & FILE_MAP_STORES), is_alone, origin};
    TRY(mapping_open(o, &request));
    return give(pages_memory(file->mapping->cache), file_size(file, &file->inode),
                READER_RIGHTS | (writable ? RIGHT_WRITE : 0), out);
}

err_t mirror_map(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                 struct file_memory_out *out)
{
    struct file *file = o->file;
    if (file->inode.fields.header.type != FILE_REGULAR)
        return E_NOT_SUPPORTED;
    if (!(o->flags & OPEN_READ))
        return E_ACCESS;
    mutex_lock(&file->mutex);
    err_t err = prepare(o, in, origin, is_alone, out);
    if (err == E_NO_MEMORY) {
        mirrors_drop_unused();
        err = prepare(o, in, origin, is_alone, out);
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
    const struct mapping *m = file->mapping;
    if (!m)
        return;
    saved->memory = pages_serial(m->cache);
    saved->mapped_low = m->low;
    saved->mapped_high = m->high;
    saved->has_stores = m->has_stores;
}
