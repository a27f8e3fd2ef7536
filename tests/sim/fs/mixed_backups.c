/* The snapshots and backups of the mixed workload. A snapshot must satisfy the model for the time at which it was
 * taken, and never change. The previous backup and the extents that the server exports must add up to the same bytes.
 */
#include "mixed.h"
#include "snapshots/catalog.h"
#include "snapshots/transfer.h"

struct backup {
    uint32_t number, epoch;
    uint8_t data[MIXED_FILES][SPAN_BYTES_MAX];
};

static struct backup last, next;
static uint8_t seen[SPAN_BYTES_MAX];

static err_t read_snapshot(struct fs *fs, const struct backup *backup, const struct modeled_file *file)
{
    char path[64];
    snprintf(path, sizeof path, ".snapshots/%u/%s", backup->number, file->path);
    return read_span(fs, file, path, seen);
}

static err_t apply_extents(struct fs *fs, const struct modeled_file *file, uint8_t *copy)
{
    struct file_attributes live, frozen;
    char path[64];
    const uint64_t span = file->starts[file->cells];
    snprintf(path, sizeof path, ".snapshots/%u/%s", next.number, file->path);
    TRY(path_describe(fs, file->path, &live));
    TRY(path_describe(fs, path, &frozen));
    EXPECT(frozen.bytes <= span);
    memset(copy + frozen.bytes, 0, span - frozen.bytes);
    for (struct comparison c = {next.epoch, last.epoch, live.inode, .rows_bytes_max = 64}; c.position < frozen.bytes;) {
        TRY(export_extents(fs, &c));
        EACH (const struct transfer_extent, extent, c.rows) {
            memcpy(copy + extent->offset, seen + extent->offset, extent->bytes);
        }
        array_free(&c.rows);
        c.position = c.next;
        if (c.is_cut) {
            memset(copy + c.next, 0, span - c.next);
            c.base = 0;
            c.is_cut = false;
        }
    }
    return E_OK;
}

static err_t reread_last(struct fs *fs)
{
    for (uint32_t i = 0; last.epoch && i < MIXED_FILES; i++) {
        const struct modeled_file *file = &mixed.files[i];
        TRY(read_snapshot(fs, &last, file));
        if (memcmp(seen, last.data[i], file->starts[file->cells]) != 0)
            fail("%s has changed in snapshot %u", file->path, last.number);
    }
    return E_OK;
}

static err_t back_up(struct fs *fs)
{
    char name[16];
    snprintf(name, sizeof name, "%u", ++next.number);
    const uint64_t began = history_tick();
    TRY(snapshot_create(fs, name, FS_SNAPSHOT_MANUAL, &next.epoch));
    const uint64_t ended = history_tick();
    for (uint32_t i = 0; i < MIXED_FILES; i++) {
        struct modeled_file *file = &mixed.files[i];
        TRY(read_snapshot(fs, &next, file));
        history_check(&(struct actor){file, .fetched_at = began}, (struct cells){0, file->cells}, seen, 0, ended);
        TRY(apply_extents(fs, file, memcpy(next.data[i], last.data[i], file->starts[file->cells])));
        if (memcmp(seen, next.data[i], file->starts[file->cells]) != 0)
            fail("the backup of %s differs from snapshot %u", file->path, next.number);
    }
    TRY(reread_last(fs));
    const uint32_t base = last.epoch;
    last = next;
    if (base)
        return snapshot_remove(fs, base);
    return E_OK;
}

void run_backups(struct fs *fs)
{
    for (; !mixed.is_stopping; pause_for(NS_PER_S)) {
        err_t err = E_OK;
        if (!below(20))
            err = back_up(fs);
        if (mixed.is_calm)
            OK(err);
    }
    mixed.clients[machine_of(fs->node)]--;
}

void end_backups(struct fs *fs)
{
    OK(reread_last(fs));
    memset(&last, 0, sizeof last);
}
