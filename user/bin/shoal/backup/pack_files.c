/* Writes the records that turn the base's files into the snapshot's. Files are known by inode, so a rename sends no
 * data. A directory comes before its entries, and loses entries before it gains any. What cannot be read becomes a gap.
 */
#include "whole.h"

#include <idl/file.h>
#include <os/syscall.h>

#define GRAIN_BYTES 32u /* in which changed blocks are compared; about the size of a record */

static uint32_t snapshot, base;
static struct bytes path;        /* of the present entry, from "/data" on; a zero byte follows */
static struct hash_table shared; /* the first path of each packed inode that may have others */
static struct bytes jobs_entry;
static struct os_memory block, old_block;
static bool lacks_data; /* of the present file */

static void require(err_t err)
{
    data_require(err, "read", (const char *)path.at);
}

/* Without a quorum each further read would wait and fail, so that ends the backup. */
static bool is_damage(err_t err)
{
    if ((err == E_IO || err == E_CORRUPT) && data_is_available())
        return true;
    require(err);
    return false;
}

static void record_gap(enum gap gap)
{
    archive_record(RECORD_GAP, &(uint8_t){(uint8_t)gap}, 1, path.at, path.count + 1);
    gap_report(gap, (const char *)path.at);
}

static void path_cut(size_t count)
{
    ASSERT(count <= path.count);
    bytes_extend(&path, 1);
    path.at[path.count = count] = 0;
}

static void record_entry(enum record_kind kind, const struct transfer_entry *e)
{
    struct transfer_entry head = *e;
    head.data_bytes = kind == RECORD_CREATE ? e->data_bytes : 0;
    const uint32_t bytes = e->kind == FILE_REGULAR ? transfer_data_offset(e) : transfer_entry_bytes(&head);
    archive_record(kind, &head, sizeof head, e + 1, bytes - sizeof head);
}

static void record_range(enum record_kind kind, struct file_range range, const void *data)
{
    archive_record(kind, &range, sizeof range, data, data ? range.bytes : 0);
}

/* HANDLE_NONE after damage. */
static handle_t open_in(uint32_t epoch, uint64_t inode)
{
    handle_t file;
    ASSERT(epoch);
    return is_damage(transfer_open(DATA_CALL, epoch, inode, shoal_cluster(), &file)) ? HANDLE_NONE : file;
}

/* Returns 0 after damage. */
static uint32_t read_block(handle_t file, uint64_t offset, uint64_t bytes, struct os_memory *to)
{
    uint32_t count;
    ASSERT(bytes && bytes <= BLOCK_BYTES);
    data_block(to);
    return !file || is_damage(file_read_bulk(file, DEADLINE_NEVER, offset, to->handle, 0, bytes, &count)) ? 0 : count;
}

/* Reads the start of the extent into `block`, and removes it from the extent. */
static uint32_t take_block(handle_t file, struct transfer_extent *extent)
{
    const uint32_t wanted = (uint32_t)smaller(extent->bytes, BLOCK_BYTES);
    uint32_t count = read_block(file, extent->offset, wanted, &block);
    ASSERT(count <= wanted);
    if (!count) {
        count = wanted;
        memset(block.at, 0, count);
        lacks_data = true;
    }
    extent->offset += count;
    extent->bytes -= count;
    return count;
}

/* Joins adjacent ones, so that a file without holes has one extent, whatever its size. */
static void append_extents(struct bytes *extents, const struct transfer_extent *more, size_t count)
{
    struct transfer_extent *last = extents->count ? (void *)(extents->at + extents->count - sizeof *last) : NULL;
    if (last && count && last->offset + last->bytes == more->offset) {
        last->bytes += more->bytes;
        more++;
        count--;
    }
    bytes_add(extents, more, count * sizeof *more);
}

/* Appends some, and advances the offset. Returns whether the base's data is of no use from there on. */
static bool find_extents(uint32_t since, const struct transfer_entry *e, uint64_t *offset, struct bytes *extents)
{
    static struct transfer_extent rows[TRANSFER_EXTENTS_ROWS_MAX / sizeof(struct transfer_extent)];
    uint64_t next;
    uint32_t bytes;
    bool is_cut;
    if (is_damage(transfer_extents(DATA_CALL, snapshot, since, e->inode, *offset, shoal_cluster(), &next, &is_cut, rows,
                                   sizeof rows, &bytes))) {
        if (since) /* it may be the base's */
            return true;
        lacks_data = true;
        *offset = e->bytes;
        return false;
    }
    ASSERT(next <= e->bytes && (is_cut ? since != 0 : next > *offset));
    *offset = next;
    append_extents(extents, rows, bytes / sizeof *rows);
    return is_cut;
}

/* ---- new inodes ---- */

static void pack_large(const struct transfer_entry *e)
{
    static struct bytes found;
    found.count = 0;
    for (uint64_t offset = 0; offset < e->bytes;)
        (void)find_extents(0, e, &offset, &found);
    struct transfer_extent *extents = (void *)found.at;
    struct member m = {(const char *)path.at + 1, e, NULL, extents, found.count / sizeof *extents, 0};
    for (size_t i = 0; i < m.extent_count; i++)
        m.data_bytes += extents[i].bytes;
    ASSERT(m.data_bytes <= e->bytes);
    archive_member(&m);
    record_entry(RECORD_CREATE, e);
    for (size_t i = 0; i < m.extent_count; i++)
        record_range(RECORD_EXTENT, (struct file_range){e->inode, extents[i].offset, extents[i].bytes}, NULL);
    record_entry(RECORD_SET, e);
    const handle_t file = open_in(snapshot, e->inode);
    for (size_t i = 0; i < m.extent_count; i++) {
        while (extents[i].bytes) {
            const uint32_t count = take_block(file, &extents[i]);
            archive_data(extents[i].offset - count, block.at, count);
        }
    }
    os_handle_close(file);
    archive_member_end();
}

static void pack_new(const struct transfer_entry *e)
{
    const struct member m = {(const char *)path.at + 1, e, .data_bytes = e->kind == FILE_REGULAR ? e->bytes : 0};
    if (m.data_bytes > e->data_bytes) {
        pack_large(e);
        return;
    }
    archive_member(&m);
    if (e->inode != TRANSFER_ROOT)
        record_entry(RECORD_CREATE, e);
    archive_data(0, (const char *)e + transfer_data_offset(e), m.data_bytes);
    archive_member_end();
}

/* ---- changed files ---- */

static void pack_differences(uint64_t inode, uint64_t offset, size_t bytes, size_t old_bytes)
{
    const uint8_t *now = block.at, *before = old_block.at;
    for (size_t first = 0, end; first < bytes; first = end + GRAIN_BYTES) {
        for (end = first; end < bytes; end = smaller(end + GRAIN_BYTES, bytes)) {
            const size_t grain = smaller(GRAIN_BYTES, bytes - end);
            if (end + grain <= old_bytes && memcmp(now + end, before + end, grain) == 0)
                break;
        }
        if (end > first)
            record_range(RECORD_WRITE, (struct file_range){inode, offset + first, end - first}, now + first);
    }
}

static void pack_changes(const struct transfer_entry *e)
{
    static struct bytes found;
    const handle_t file = open_in(snapshot, e->inode), old_file = open_in(base, e->inode);
    uint32_t since = base;
    for (uint64_t next = 0; next < e->bytes;) {
        found.count = 0;
        const bool is_cut = find_extents(since, e, &next, &found);
        struct transfer_extent *extents = (void *)found.at;
        for (size_t i = 0; i < found.count / sizeof *extents; i += extents[i].bytes ? 0 : 1) {
            const uint64_t offset = extents[i].offset;
            const uint32_t count = take_block(file, &extents[i]);
            pack_differences(e->inode, offset, count, since ? read_block(old_file, offset, count, &old_block) : 0);
            progress_show();
        }
        if (is_cut) {
            record_range(RECORD_CUT, (struct file_range){e->inode, next, 0}, NULL);
            since = 0;
        }
    }
    os_handle_close(file);
    os_handle_close(old_file);
}

/* ---- the tree ---- */

static void pack_entry(const struct transfer_entry *e, void *directory_has_changed);

static void pack_removal(const struct transfer_entry *e, void *directory_has_changed)
{
    *(bool *)directory_has_changed = true;
    record_entry(RECORD_UNLINK, e);
}

/* /data/.jobs comes last. Its hidden links must not be the members that have the data of users' files. */
static void pack_or_defer(const struct transfer_entry *e, void *directory_has_changed)
{
    if (e->directory == TRANSFER_ROOT && entry_is_named(e, strrchr(STORE_ROOT, '/') + 1))
        bytes_add(&jobs_entry, e, transfer_entry_bytes(e));
    else
        pack_entry(e, directory_has_changed);
}

static void pack_directory(const struct transfer_entry *e)
{
    bool has_changed = e->flags & TRANSFER_IS_CHANGED || e->inode == TRANSFER_ROOT;
    err_t err = E_OK;
    if (!(e->flags & TRANSFER_IS_NEW))
        err = data_visit((struct listing){base, snapshot, e->inode, true}, pack_removal, &has_changed);
    if (!err)
        err = data_visit((struct listing){snapshot, base, e->inode, false}, pack_or_defer, &has_changed);
    if (is_damage(err))
        record_gap(GAP_ENTRIES);
    if (e->inode == TRANSFER_ROOT && jobs_entry.count)
        pack_entry((const void *)jobs_entry.at, &has_changed);
    if (has_changed)
        record_entry(RECORD_SET, e);
}

static void pack_inode(const struct transfer_entry *e)
{
    ASSERT(e->flags & TRANSFER_IS_NEW ? !(e->flags & TRANSFER_IS_CHANGED) : base != 0);
    lacks_data = false;
    if (e->flags & TRANSFER_IS_NEW)
        pack_new(e);
    if (e->flags & TRANSFER_IS_CHANGED && e->kind == FILE_REGULAR)
        pack_changes(e);
    if (lacks_data)
        record_gap(GAP_DATA);
    if (e->flags & TRANSFER_IS_CHANGED && e->kind != FILE_DIRECTORY)
        record_entry(RECORD_SET, e);
    if (e->flags & TRANSFER_IS_SHARED && e->flags & (TRANSFER_IS_NEW | TRANSFER_IS_CHANGED))
        item_set(&shared, e->inode, path.at + 1, path.count);
    if (e->kind == FILE_DIRECTORY && strcmp((const char *)path.at, KEY_LISTS) != 0)
        pack_directory(e);
}

static void pack_entry(const struct transfer_entry *e, void *directory_has_changed)
{
    const struct item *packed = item_find(&shared, e->inode);
    const size_t parent_bytes = path.count;
    bytes_add(&path, "/", e->name_bytes > 0);
    bytes_add(&path, transfer_name(e), e->name_bytes);
    path_cut(path.count);
    if (!e->kind && is_damage(E_IO)) {
        record_gap(GAP_INODE);
        path_cut(parent_bytes);
        return;
    }
    if (!packed && e->inode != TRANSFER_ROOT)
        progress.files++;
    *(bool *)directory_has_changed |= (e->flags & TRANSFER_IS_ADDED) != 0;
    if (e->flags & TRANSFER_IS_ADDED && (packed || !(e->flags & TRANSFER_IS_NEW)))
        record_entry(RECORD_LINK, e);
    if (!packed) {
        pack_inode(e);
    } else if (e->flags & TRANSFER_IS_NEW) {
        archive_member(&(struct member){(const char *)path.at + 1, e, .first_path = packed->at});
        archive_member_end();
    }
    path_cut(parent_bytes);
}

void pack_files(uint32_t snapshot_epoch, uint32_t base_epoch)
{
    snapshot = snapshot_epoch;
    base = base_epoch;
    bytes_add(&path, STORE_MOUNT, strlen(STORE_MOUNT));
    path_cut(path.count);
    require(data_visit((struct listing){snapshot, base, 0, false}, pack_entry, &(bool){false}));
}
