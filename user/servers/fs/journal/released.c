/* Writes the journals of abi/journal.h, which nodes of release 0.3 can read. They undo only appends and new files. */
#include "files/file.h"
#include "journal/journal.h"

#include <base/crc32c.h>
#include <base/format.h>

#define CREATED_KEPT 4096u /* beyond that, new files count as older ones */

static void add_record(struct batch *b, struct journal_record record, const char *text)
{
    struct array bytes = {0};
    const size_t length = strlen(text);
    record.version = JOURNAL_VERSION;
    record.text_bytes = length ? (uint16_t)((length + 8) & ~7u) : 0;
    array_add(&bytes, SLICE_OF(record));
    array_add(&bytes, (struct slice){text, length});
    array_add(&bytes, (struct slice){&(uint64_t){0}, record.text_bytes - length});
    struct journal_record *stored = bytes.at;
    stored->checksum = crc32c(0, &stored->version, bytes.bytes - sizeof record.checksum);
    batch_append(b, array_slice(&bytes));
    array_free(&bytes);
}

static err_t record(struct journal *j, struct journal_record record, const char *text)
{
    struct batch b = batch_begin(j);
    add_record(&b, record, text);
    return batch_finish(&b);
}

err_t released_abandon(struct journal *j, const char *deed)
{
    TRY(record(j, (struct journal_record){.kind = JOURNAL_INVALID}, deed ? deed : "filled /data"));
    j->state = JOURNAL_ABANDONED;
    return E_OK;
}

static bool has_created(const struct journal *j, uint64_t inode)
{
    return ids_contain(array_slice(&j->created), inode);
}

static bool only_appends(const struct file *file, const struct inode *next)
{
    const uint64_t size = file->inode.fields.bytes;
    EACH (const struct block, block, file->blocks) {
        const struct byte_range *first = block->ranges.at;
        if (block->fate == BLOCK_PUNCHED || (block->chunk && block->index * CHUNK_BYTES < size) ||
            (block->ranges.bytes && block->index * CHUNK_BYTES + first->start < size))
            return false;
    }
    return next->fields.bytes >= size;
}

static err_t checksum_of(struct file *file, uint64_t offset, uint64_t end, uint32_t *crc)
{
    uint8_t *bytes = allocate(CHUNK_BYTES);
    err_t err = E_OK;
    for (size_t part; !err && offset < end; offset += part) {
        part = smaller(end - offset, CHUNK_BYTES - offset % CHUNK_BYTES);
        err = blocks_read(file, offset, bytes, part);
        *crc = crc32c(*crc, bytes, part);
    }
    release(bytes);
    return err;
}

err_t released_contents(struct journal *j, struct file *file, const struct inode *next)
{
    struct journal_record r = {.kind = JOURNAL_GROWN,
                               .inode = file->id,
                               .base = file->inode.fields.bytes,
                               .bytes = next->fields.bytes,
                               .is_new = has_created(j, file->id)};
    if (!only_appends(file, next))
        return released_abandon(j, "overwritten or truncated a file in /data before `upgrade finalize`");
    if (r.bytes == r.base)
        return E_OK;
    TRY(checksum_of(file, r.base, r.bytes, &r.crc));
    return record(j, r, "");
}

/* `inode` is NULL for a new file, and `added` if no name is new. */
err_t released_name(struct journal *j, const struct inode *inode, const char *removed, const char *added)
{
    char deed[128];
    if (inode && (!has_created(j, inode->value->id) || inode->fields.header.type == FILE_DIRECTORY)) {
        base_format(deed, sizeof deed, "removed, renamed or replaced /data%s", removed);
        return released_abandon(j, deed);
    }
    if (added)
        return record(j, (struct journal_record){.kind = JOURNAL_CREATED}, added);
    return E_OK;
}

void released_name_ended(struct journal *j, const char *added, err_t outcome, uint64_t created)
{
    if (created && j->created.bytes < CREATED_KEPT * sizeof created)
        array_add(&j->created, SLICE_OF(created));
    if (outcome == E_EXISTS)
        (void)record(j, (struct journal_record){.kind = JOURNAL_NOT_CREATED}, added);
}
