/* Reads a register in a snapshot.
 *
 * 1. A change from before the cut may have reached one replica, and could still be chosen. A value of such an epoch
 *    counts only once all replicas have it, or after it was written again. What a snapshot shows thus never changes.
 * 2. A value tells nothing about a snapshot that was removed before it was read. */
#include "files/history/frozen.h"
#include "files/file.h"
#include "files/history/versions.h"
#include "files/names/directory.h"

#define ALIAS_BIT (1ull << 63)
#define SCATTER   0x9e3779b97f4a7c15ull
#define GATHER    0xf1de83e19937733dull
static_assert(SCATTER * GATHER == 1, "one undoes the other");

uint64_t alias_of(uint32_t snapshot, uint64_t id)
{
    return snapshot ? (id * SCATTER ^ checksum(SLICE_OF(snapshot), 0)) | ALIAS_BIT : id;
}

static uint64_t id_of(uint32_t snapshot, uint64_t alias)
{
    return snapshot ? (alias ^ checksum(SLICE_OF(snapshot), 0)) * GATHER & ~ALIAS_BIT : alias;
}

uint64_t value_register(const struct value *value)
{
    return id_of(value->snapshot, value->id);
}

/* Each entry names the root, and has its snapshot in place of a link. */
static struct value *make_catalog(const struct roster *roster)
{
    struct inode inode = inode_new(FILE_DIRECTORY, 0555);
    struct array entries = {0};
    for (const struct fs_snapshot *s = roster->snapshots.at; s < roster->snapshots.at + roster->snapshots.count; s++) {
        const struct slice name = {s->name, strlen(s->name)};
        const struct entry head = {directory_hash(ROOT_INODE, name), ROOT_INODE, s->epoch, FILE_DIRECTORY,
                                   (uint8_t)name.bytes};
        size_t offset = 0;
        for (const struct entry *e = NULL;;) {
            e = directory_next_entry(&inode, e);
            if (!e || e->hash >= head.hash)
                break;
            offset += sizeof *e + e->name_bytes;
        }
        array_insert(&entries, offset, name);
        array_insert(&entries, offset, SLICE_OF(head));
        inode.data = array_slice(&entries);
        inode.fields.accessed_ns = inode.fields.modified_ns = inode.fields.changed_ns = s->created_ns;
    }
    struct buffer *encoded = inode_encode(&inode);
    struct value *value = value_of_bytes(buffer_slice(encoded));
    buffer_drop(encoded);
    array_free(&entries);
    return value;
}

static err_t read_final(struct fs *fs, uint32_t snapshot, uint64_t id, struct value **now)
{
    TRY(register_read_final(fs, id, snapshot, now));
    if (record_type(*now) != RECORD_INTENT || (*now)->birth_epoch >= snapshot)
        return E_OK;
    value_drop(*now);
    return record_read(fs, id, now);
}

/* If a majority lacks it, the silent replica may still have it. */
static err_t await_version(struct fs *fs, uint32_t snapshot, uint64_t chunk, struct value **value)
{
    struct retry retry = retry_for(PATIENCE);
    err_t err = version_read(fs, chunk, value);
    while (err == E_NOT_FOUND && roster_snapshot(fs->roster, snapshot) && retry_again(&retry))
        err = version_read(fs, chunk, value);
    return err == E_NOT_FOUND ? E_IO : err;
}

static err_t read_as_of(struct fs *fs, uint32_t snapshot, uint64_t id, struct value **value)
{
    struct value *now;
    uint64_t chunk = 0;
    TRY(read_final(fs, snapshot, id, &now));
    EACH (const struct version, version, now->versions) {
        if (version->from < snapshot && snapshot <= version->until)
            chunk = version->chunk;
    }
    ASSERT(!chunk || now->birth_epoch >= snapshot);
    if (!chunk)
        *value = value_of_bytes(now->birth_epoch < snapshot ? now->payload : NO_BYTES);
    value_drop(now);
    if (chunk)
        return await_version(fs, snapshot, chunk, value);
    return E_OK;
}

err_t frozen_read(struct fs *fs, uint32_t snapshot, uint64_t id, struct value **value)
{
    struct value *found = register_cached(fs, alias_of(snapshot, id));
    err_t err = E_OK;
    if (!found || found->snapshot != snapshot) {
        value_drop(found);
        found = snapshot == CATALOG ? make_catalog(fs->roster) : NULL;
    }
    if (!found && roster_snapshot(fs->roster, snapshot))
        err = read_as_of(fs, snapshot, id, &found);
    if (snapshot != CATALOG && !roster_snapshot(fs->roster, snapshot))
        err = E_NO_ENTRY;
    if (err) {
        value_drop(found);
        return err;
    }
    ASSERT(found);
    found->id = alias_of(snapshot, id);
    found->snapshot = snapshot;
    if (snapshot != CATALOG && found->payload.bytes) /* a birth may still fill an empty register */
        register_cache(fs, found);
    *value = found;
    return E_OK;
}

/* The oldest snapshot above `after`, or 0. */
static uint32_t next_snapshot(const struct roster *roster, uint32_t after)
{
    for (uint32_t i = 0; i < roster->snapshots.count; i++)
        if (roster->snapshots.at[i].epoch > after)
            return roster->snapshots.at[i].epoch;
    return 0;
}

err_t frozen_read_alias(struct fs *fs, uint64_t alias, struct value **value)
{
    const struct file *file = file_find(fs, alias);
    if (file)
        return frozen_read(fs, file->inode.value->snapshot, value_register(file->inode.value), value);
    if (alias == alias_of(CATALOG, ROOT_INODE))
        return frozen_read(fs, CATALOG, ROOT_INODE, value);
    for (uint32_t snapshot = next_snapshot(fs->roster, 0); snapshot; snapshot = next_snapshot(fs->roster, snapshot)) {
        const uint64_t id = id_of(snapshot, alias);
        const err_t err = frozen_read(fs, snapshot, id, value);
        if (err == E_NO_ENTRY)
            continue;
        if (err || (*value)->payload.bytes || id == ROOT_INODE)
            return err;
        value_drop(*value);
    }
    return E_NO_ENTRY;
}
