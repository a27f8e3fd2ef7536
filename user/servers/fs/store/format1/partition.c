/* An SQLite VFS that maps the database and its write-ahead log to regions of the partition, and keeps a checksum in
 * the last 8 bytes of every page. File sizes are not stored: the database header has a page count, and log recovery
 * stops at the first invalid frame. */
#include "store/format1/format1.h"

#define WINDOW_BYTES      CHUNK_BYTES
#define PAGE_COUNT_OFFSET 28
#define PAGE_BODY_BYTES   (BLOCK_BYTES - sizeof(uint64_t))

struct region {
    sqlite3_file file;
    struct store *store;
    bool is_log;
};

static err_t write_window(struct store *s)
{
    struct partition *p = &s->v1->partition;
    size_t partial = p->window_bytes % BLOCK_BYTES, whole = p->window_bytes - partial;
    if (!p->window_dirty)
        return E_OK;
    TRY(medium_write(s, p->window_offset / BLOCK_BYTES, (struct slice){p->window, p->window_bytes}));
    memmove(p->window, p->window + whole, partial);
    p->window_offset += whole;
    p->window_bytes = partial;
    p->window_dirty = false;
    return E_OK;
}

/* Zeroes the rest of the last block. That is safe because pages are whole blocks and the log is only appended to:
 * with cache_spill off, SQLite does not rewrite frames. */
static err_t write_bytes(struct store *s, uint64_t offset, struct slice bytes)
{
    struct partition *p = &s->v1->partition;
    if (offset != p->window_offset + p->window_bytes) {
        TRY(write_window(s));
        p->window_bytes = offset % BLOCK_BYTES;
        p->window_offset = offset - p->window_bytes;
        if (p->window_bytes)
            TRY(medium_read(s, p->window_offset / BLOCK_BYTES, p->window, 1));
    }
    while (bytes.bytes) {
        size_t part = smaller(bytes.bytes, WINDOW_BYTES - p->window_bytes);
        memcpy(p->window + p->window_bytes, bytes.at, part);
        p->window_bytes += part;
        p->window_dirty = true;
        bytes = slice_from(bytes, part);
        if (p->window_bytes == WINDOW_BYTES)
            TRY(write_window(s));
    }
    return E_OK;
}

static err_t read_bytes(struct store *s, uint64_t offset, void *to, size_t bytes)
{
    struct partition *p = &s->v1->partition;
    if (offset < p->window_offset + p->window_bytes && offset + bytes > p->window_offset)
        TRY(write_window(s));
    size_t skip = offset % BLOCK_BYTES, span = (skip + bytes + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    if (span > CHUNK_BYTES)
        return E_RANGE;
    uint8_t *blocks = host_resize(NULL, span);
    err_t err = medium_read(s, offset / BLOCK_BYTES, blocks, span / BLOCK_BYTES);
    if (!err)
        memcpy(to, blocks + skip, bytes);
    s->corrupt |= err == E_CORRUPT;
    release(blocks);
    return err;
}

/* SQLite ignores errors of automatic checkpoints, so the store records them itself. */
static int result_of(struct store *s, err_t err)
{
    s->failed |= err != E_OK;
    return s->failed ? SQLITE_IOERR : SQLITE_OK;
}

static uint64_t page_checksum(const void *page, int64_t offset)
{
    return checksum((struct slice){page, PAGE_BODY_BYTES}, (uint64_t)offset);
}

static bool page_is_valid(const void *page, int64_t offset)
{
    uint64_t sum = page_checksum(page, offset);
    return memcmp((const uint8_t *)page + PAGE_BODY_BYTES, &sum, sizeof sum) == 0;
}

static int region_size(sqlite3_file *file, sqlite3_int64 *bytes)
{
    const struct region *r = (struct region *)file;
    *bytes = (int64_t)(r->is_log ? r->store->v1->partition.log_bytes : r->store->v1->partition.index_bytes);
    return SQLITE_OK;
}

static uint64_t region_start(const struct region *r)
{
    return r->is_log ? LOG_OFFSET : space_index_start(r->store);
}

static int region_read(sqlite3_file *file, void *to, int bytes, sqlite3_int64 offset)
{
    struct region *r = (struct region *)file;
    sqlite3_int64 size;
    region_size(file, &size);
    if (offset + bytes > size) {
        memset(to, 0, (size_t)bytes);
        return SQLITE_IOERR_SHORT_READ;
    }
    err_t err = read_bytes(r->store, region_start(r) + (uint64_t)offset, to, (size_t)bytes);
    if (!err && !r->is_log && bytes == BLOCK_BYTES && !page_is_valid(to, offset))
        return SQLITE_CORRUPT;
    return result_of(r->store, err);
}

static err_t write_page(struct store *s, const void *page, int64_t offset)
{
    uint64_t sum = page_checksum(page, offset), at = space_index_start(s) + (uint64_t)offset;
    TRY(write_bytes(s, at, (struct slice){page, PAGE_BODY_BYTES}));
    s->v1->partition.index_bytes = larger(s->v1->partition.index_bytes, (uint64_t)offset + BLOCK_BYTES);
    return write_bytes(s, at + PAGE_BODY_BYTES, SLICE_OF(sum));
}

static int region_write(sqlite3_file *file, const void *from, int bytes, sqlite3_int64 offset)
{
    struct region *r = (struct region *)file;
    struct store *s = r->store;
    uint64_t at = region_start(r) + (uint64_t)offset;
    if (at + (uint64_t)bytes > (r->is_log ? space_index_start(s) : space_index_end(s)))
        return SQLITE_FULL;
    if (s->failed || (!r->is_log && bytes != BLOCK_BYTES))
        return SQLITE_IOERR;
    return result_of(s,
                     r->is_log ? write_bytes(s, at, (struct slice){from, (size_t)bytes}) : write_page(s, from, offset));
}

static int region_sync(sqlite3_file *file, int flags)
{
    struct store *s = ((struct region *)file)->store;
    err_t err = E_IO;
    if (!s->failed)
        err = write_window(s);
    if (!err)
        err = medium_flush(s);
    return result_of(s, err);
}

static int region_truncate(sqlite3_file *file, sqlite3_int64 bytes)
{
    struct region *r = (struct region *)file;
    if (r->is_log)
        return SQLITE_IOERR_TRUNCATE;
    r->store->v1->partition.index_bytes = (uint64_t)bytes;
    return SQLITE_OK;
}

static int region_close(sqlite3_file *file)
{
    return SQLITE_OK;
}

static int region_lock(sqlite3_file *file, int level)
{
    return SQLITE_OK;
}

static int region_is_reserved(sqlite3_file *file, int *reserved)
{
    *reserved = 0;
    return SQLITE_OK;
}

static int region_control(sqlite3_file *file, int op, void *argument)
{
    return SQLITE_NOTFOUND;
}

static int region_sector_size(sqlite3_file *file)
{
    return BLOCK_BYTES;
}

/* No POWERSAFE_OVERWRITE: SQLite then pads each sync, so that the next one does not rewrite its last block. */
static int region_characteristics(sqlite3_file *file)
{
    return 0;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *granted)
{
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = region_close,
                                               .xRead = region_read,
                                               .xWrite = region_write,
                                               .xTruncate = region_truncate,
                                               .xSync = region_sync,
                                               .xFileSize = region_size,
                                               .xLock = region_lock,
                                               .xUnlock = region_lock,
                                               .xCheckReservedLock = region_is_reserved,
                                               .xFileControl = region_control,
                                               .xSectorSize = region_sector_size,
                                               .xDeviceCharacteristics = region_characteristics};
    file->pMethods = NULL;
    if (!(flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)))
        return SQLITE_CANTOPEN;
    *(struct region *)file = (struct region){{&methods}, vfs->pAppData, flags & SQLITE_OPEN_WAL};
    if (granted)
        *granted = flags;
    return SQLITE_OK;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync)
{
    return SQLITE_OK;
}

static int vfs_access(sqlite3_vfs *vfs, const char *name, int flags, int *exists)
{
    *exists = strstr(name, "-wal") != NULL;
    return SQLITE_OK;
}

static int vfs_full_path(sqlite3_vfs *vfs, const char *name, int capacity, char *path)
{
    sqlite3_snprintf(capacity, path, "%s", name);
    return SQLITE_OK;
}

static int vfs_random(sqlite3_vfs *vfs, int bytes, char *to)
{
    for (int i = 0; i < bytes; i++)
        to[i] = (char)host_random();
    return bytes;
}

/* A first page that a power cut tore is in the log, with the true size. */
static uint64_t stored_index_bytes(struct store *s)
{
    uint32_t pages = 0;
    uint8_t *page = allocate(BLOCK_BYTES);
    result_of(s, read_bytes(s, space_index_start(s), page, BLOCK_BYTES));
    if (page_is_valid(page, 0))
        memcpy(&pages, page + PAGE_COUNT_OFFSET, sizeof pages);
    release(page);
    return pages ? (uint64_t)__builtin_bswap32(pages) * BLOCK_BYTES : s->bytes - space_index_start(s);
}

void partition_attach(struct store *s)
{
    struct partition *p = &s->v1->partition;
    *p = (struct partition){.vfs = {.iVersion = 1,
                                    .szOsFile = sizeof(struct region),
                                    .mxPathname = 64,
                                    .zName = p->name,
                                    .pAppData = s,
                                    .xOpen = vfs_open,
                                    .xDelete = vfs_delete,
                                    .xAccess = vfs_access,
                                    .xFullPathname = vfs_full_path,
                                    .xRandomness = vfs_random},
                            .log_bytes = p->log_bytes,
                            .window = allocate(WINDOW_BYTES)};
    p->index_bytes = stored_index_bytes(s);
    sqlite3_snprintf(sizeof p->name, p->name, "%llx", (unsigned long long)s->fs->incarnation);
    sqlite3_vfs_register(&p->vfs, true);
}

void partition_detach(struct store *s)
{
    sqlite3_vfs_unregister(&s->v1->partition.vfs);
    release(s->v1->partition.window);
    s->v1->partition.window = NULL;
}
