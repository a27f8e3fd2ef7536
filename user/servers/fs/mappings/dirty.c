/* Commits the mapped writes. mapped.c has the rules. */
#include "files/contents/commit.h"
#include "mappings/mapped.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "quorum/lease.h"

#define DIRTY_BYTES_MAX (2u << 20) /* of memory for one commit of mapped writes */

/* Turns the mapped writes of the blocks from that position on into writes, as many as one commit takes. Returns their
 * end. */
static size_t buffer_dirty(struct file *file, size_t position)
{
    struct block *blocks = file->blocks.at;
    const size_t count = file->blocks.bytes / sizeof *blocks;
    for (size_t bytes = 0; position < count && bytes < DIRTY_BYTES_MAX && file->counts.changed < COMMIT_BLOCKS_MAX;
         position++) {
        mapping_buffer_dirty(file, &blocks[position]);
        bytes += blocks[position].data.capacity + blocks[position].ranges.capacity;
    }
    return position;
}

static err_t try_commit_dirty(struct file *file, void *context)
{
    if (mapping_has_successor(file))
        return E_IO;
    return commit_try(file, context);
}

/* Between two commits, the list has exactly the pinned blocks. */
static err_t commit_dirty(struct file *file)
{
    const uint32_t lease = file->fs->lease->tenure;
    file_commit(file); /* writes have their own origin, and a failure drops them */
    TRY(mapping_refresh(file));
    for (size_t position = 0; position < file->counts.pinned;) {
        struct commit commit = {lease, .origin = file->mapping->origin};
        TRY(fs_reserve_ids(file->fs));
        reaper_throttle(file->fs);
        ASSERT(!file->commit_at && !file->counts.changed);
        position = buffer_dirty(file, position);
        const uint64_t last = ((const struct block *)file->blocks.at)[position - 1].index;
        file->written_ns = host_calendar_time();
        if (file->counts.changed > 0)
            file->edits++;
        err_t err = E_OK;
        if (file->counts.changed)
            err = file_retry(file, try_commit_dirty, &commit);
        EACH (struct block, block, file->blocks) {
            if (!err && block->stored && block->index <= last)
                mapping_end_dirty(file, block);
            else if (err && commit.maybe_applied)
                mapping_mark_uncertain(block);
        }
        TRY(commit_end(file, err, commit.maybe_applied));
    }
    return E_OK;
}

err_t mapping_commit_dirty(struct file *file)
{
    struct mapping *m = file->mapping;
    if (!m)
        return E_OK;
    mapping_note(file, file->counts.pinned);
    const struct write_basis basis = mapping_basis_now(file);
    err_t err = E_OK;
    if (mapping_mark_dirty(file))
        err = commit_dirty(file);
    if (!err) {
        m->basis = basis;
        m->is_unlocked = false;
    }
    m->failure = err && !mapping_yield(file) ? err : E_OK;
    m->failed_at = file->foreign_edits;
    mapping_note(file, false);
    return err;
}

void mapping_leave_dirty(struct file *file)
{
    if (locks_lost(file))
        mapping_drop_dirty(file, E_STALE_FENCE); /* after the unlock, nothing would fence them */
    EACH (const struct range_lock, own, file->locks) {
        file->mapping->is_unlocked |= file->mapping->failure && own->owner != FS_LOCK_MAPPING;
    }
}

bool mapping_is_of_task(const struct file *file, uint64_t task)
{
    return file->mapping && file->mapping->origin.writer.task == task;
}
