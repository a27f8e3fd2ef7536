/* This file buffers the writes to a file until commit.c commits them.
 *
 * A *batch* is the buffered writes of one file. `commit_at` is the time at which it is due, or 0 if there is none.
 *
 * 1. The buffered writes have one origin and one tenure of the node's lease, and either all or none of them are
 *    appends. A write that differs first commits the earlier ones.
 * 2. A failed commit drops its writes. The file's writers learn of it through `failures`, and those that made them also
 *    through their `outcome`. Its chunks are kept if the swap may have taken effect.
 * 3. A batch has a fixed bound, so a recall never waits for a long commit. The node's buffers have the limit that
 *    write_back.c sets, of which the files of one owner get a share. A write beyond either commits its batch. */
#include "files/accounts/holdings.h"
#include "files/accounts/usage.h"
#include "files/contents/commit.h"
#include "files/file.h"
#include "quorum/ids.h"
#include "quorum/lease.h"

#define COMMIT_DELAY       NS_PER_S
#define APPENDED_BYTES_MAX (448u << 10)

static void count_buffered(struct file *file)
{
    size_t bytes = file->appended.capacity;
    EACH (const struct block, block, file->blocks) {
        bytes += block->data.capacity + block->ranges.capacity;
    }
    if (bytes == file->buffered_bytes)
        return;
    ASSERT(file->buffered_bytes <= file->fs->files->buffered_bytes);
    holding_end(file->fs, (struct holding){file->buffered_for, RESOURCE_BUFFERED_BYTES, file->buffered_bytes});
    file->fs->files->buffered_bytes += bytes - file->buffered_bytes;
    file->buffered_bytes = bytes;
    file->buffered_for = payer_of(file->inode.fields.user, file->inode.fields.group);
    holding_add(file->fs, (struct holding){file->buffered_for, RESOURCE_BUFFERED_BYTES, bytes});
}

/* Rule 3. */
static bool is_full(const struct file *file)
{
    const struct files *files = file->fs->files;
    if (file->buffered_bytes > BATCH_BYTES_MAX || file->appended.bytes >= APPENDED_BYTES_MAX ||
        file->counts.changed >= COMMIT_BLOCKS_MAX)
        return true;
    if ((uint64_t)file->counts.changed * CHUNK_BYTES > larger(files->batch_bytes_max, BATCH_BYTES_MAX))
        return true;
    return files->buffered_bytes > BATCH_BYTES_MAX &&
           !holding_room(file->fs, file->buffered_for, RESOURCE_BUFFERED_BYTES, files->buffered_bytes_max);
}

static void outcome_drop(struct outcome *outcome)
{
    if (outcome && !--outcome->refs)
        release(outcome);
}

void write_place_set(struct write_place *written, struct write_place from)
{
    if (from.outcome)
        from.outcome->refs++;
    outcome_drop(written->outcome);
    *written = from;
}

err_t commit_end(struct file *file, err_t err, bool maybe_applied)
{
    array_free(&file->appended);
    blocks_clear(file, !maybe_applied);
    count_buffered(file);
    if (err && file->commit_at && !(file->can_withdraw && (err == TERM_ENDED || err == E_FULL))) {
        if (err == TERM_ENDED) {
            host_log_event(file->fs, LOG_EVENT_WRITES_LOST, LOG_SEVERITY_WARNING,
                           "writes were lost: another node needed them before they could be committed");
            err = E_IO;
        }
        file->failures++;
        if (err == E_STALE_FENCE)
            file->fenced_failures++;
        file->last_failure = file->outcome->loss = err;
        file->fs->mapped->lose_writes(file);
    }
    outcome_drop(file->outcome);
    file->outcome = NULL;
    file->can_withdraw = false;
    if (file->commit_at)
        file->fs->files->unsynced--;
    file->commit_at = 0;
    file->batches++;
    host_wake(&file->batch_ended);
    permits_end_batch(file);
    return err;
}

void file_drop_fenced_writes(struct file *file)
{
    if (!file->commit_at)
        return;
    if (file->lease != file->fs->lease->tenure || term_has_ended(&file->inode, file->origin.term))
        (void)file_commit(file);
}

static bool can_join(const struct file *file, bool appends, uint32_t lease, const struct origin *origin)
{
    return appends == (file->appended.bytes > 0) && lease == file->lease &&
           memcmp(origin, &file->origin, sizeof *origin) == 0;
}

err_t file_buffer_write(struct file *file, uint64_t offset, struct slice data, struct origin origin,
                        struct write_place *written)
{
    bool appends = offset == FILE_OFFSET_OWN;
    if (!appends && offset > FILE_BYTES_MAX - data.bytes)
        return E_TOO_BIG;
    const uint32_t lease = file->fs->lease->tenure;
    TRY(fs_reserve_ids(file->fs));
    if (file->commit_at && !can_join(file, appends, lease, &origin)) {
        const bool are_own = !written || written->outcome == file->outcome;
        const err_t loss = file_commit(file);
        if (loss && (are_own || loss != E_STALE_FENCE)) /* this write could leave a gap after the lost ones */
            return loss;
    }
    file->origin = origin;
    file->written_ns = host_calendar_time();
    file->edits++;
    if (!file->commit_at) {
        file->commit_at = host_now() + COMMIT_DELAY;
        file->lease = lease;
        file->can_withdraw = written != NULL;
        file->outcome = allocate(sizeof *file->outcome);
        *file->outcome = (struct outcome){1, E_OK, OFFSET_UNKNOWN, OFFSET_UNKNOWN};
        file->fs->files->unsynced++;
        file_activate(file);
    }
    ASSERT(appends || !file->appended.bytes); /* rule 1 */
    err_t err = E_OK;
    if (appends)
        array_add(&file->appended, data);
    else
        err = blocks_write(file, offset, data, true);
    if (written)
        write_place_set(written, (struct write_place){file->outcome, file->appended.bytes});
    if (err)
        return commit_end(file, err, false);
    count_buffered(file);
    if (is_full(file) || host_now() >= file->commit_at + WRITE_BACK_INTERVAL) /* which is late for a busy file */
        return file_commit(file);
    return E_OK;
}
