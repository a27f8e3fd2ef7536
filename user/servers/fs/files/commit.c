/* Buffers writes and commits them: new chunks become durable first, then one swap of the inode makes them visible. */
#include "accounts/quota.h"
#include "files/file.h"
#include "heal/heal.h"
#include "journal/journal.h"

#include <vfs/vfs.h>

#define COMMIT_DELAY       SECOND
#define BUFFERED_BYTES_MAX (2u << 20) /* on a node */
#define APPENDED_BYTES_MAX (448u << 10)
#define BLOCKS_MAX         256u
#define FENCES_MAX         8u

struct commit {
    uint32_t lease;
    bool resizes;
    uint64_t bytes;     /* the new size */
    uint64_t only_from; /* unless 0, the size that the file must have for it */
    struct origin origin;
    struct claim_attempts claims;
    const struct attribute_change *change; /* may be NULL */
    bool changed, maybe_applied;
};

/* The checks hold at the moment of the swap, because it compares the whole inode. */
static err_t check_fences(const struct file *file, const struct commit *commit, struct array *fences)
{
    struct fence fence = commit->origin.fence;
    if (locks_lost(file))
        return E_STALE_FENCE;
    if (fence.token)
        array_add(fences, SLICE_OF(fence));
    EACH (const struct fence, seen, file->inode.fences) {
        bool same_lock = fence.token && seen->lock == fence.lock;
        if (same_lock && seen->token > fence.token)
            return E_STALE_FENCE;
        if (!same_lock && fences->bytes < FENCES_MAX * sizeof fence)
            array_add(fences, SLICE_OF(*seen));
    }
    return E_OK;
}

static err_t try_commit(struct file *file, void *context)
{
    struct commit *commit = context;
    struct inode next = file->inode;
    struct tree_change change = {.fs = file->fs, .inode = &next};
    struct array fences = {0}, scratch = {0};
    if (commit->only_from && next.fields.bytes != commit->only_from)
        return next.fields.bytes == commit->bytes ? E_OK : E_BUSY;
    if (file->appended.bytes) {
        blocks_clear(file, false);
        blocks_write(file, next.fields.bytes, array_slice(&file->appended), false);
    }
    next.fields.bytes = commit->resizes && commit->bytes != FILE_SIZE_KEPT ? commit->bytes : file_size(file, &next);
    next.fields.modified_ns = next.fields.changed_ns = commit->resizes ? host_calendar_time() : file->written_ns;
    if (commit->origin.clears_set_ids)
        next.fields.mode = (uint16_t)vfs_without_set_ids(next.fields.mode);
    commit->changed = commit->change && inode_change(&next, commit->change) == E_OK;
    err_t outcome = E_CONFLICT;
    err_t err = next.fields.bytes > FILE_BYTES_MAX ? E_TOO_BIG : check_fences(file, commit, &fences);
    next.fences = array_slice(&fences);
    if (!err && file->uploaded && file->upload_generation != next.fields.generation)
        err = blocks_upload_again(file);
    if (!err)
        err = journal_contents(file, &next, file->blocks.bytes, commit->origin.writer, &commit->claims);
    if (!err)
        err = manifest_build(file, &change, &scratch);
    quota_end_writes(file); /* from now on the stores may count them */
    bool grows = next.data.bytes > file->inode.fields.bytes || next.patches.bytes > file->inode.patches.bytes;
    if (!err)
        err = outcome = file_swap(file, &next, (struct terms){.growth = grows, .lease = commit->lease});
    commit->maybe_applied = outcome != E_CONFLICT;
    tree_change_end(&change, outcome, file->inode.value);
    array_free(&fences);
    array_free(&scratch);
    return err;
}

static void count_buffered(struct file *file)
{
    size_t bytes = file->appended.capacity;
    EACH (const struct block, block, file->blocks) {
        bytes += block->data.capacity + block->ranges.capacity;
    }
    file->fs->files.buffered_bytes += bytes - file->buffered_bytes;
    file->buffered_bytes = bytes;
}

/* Failed writes are dropped, and every writer of the file is told. */
static err_t end_writes(struct file *file, err_t err, bool maybe_applied)
{
    array_free(&file->appended);
    blocks_clear(file, !maybe_applied);
    count_buffered(file);
    if (err && file->commit_at) {
        file->failures++;
        file->last_failure = err;
    }
    file->commit_at = 0;
    quota_end_writes(file);
    return err;
}

static err_t commit_writes(struct file *file, struct commit *commit)
{
    if (!file->commit_at)
        return E_OK;
    reaper_throttle(file->fs);
    err_t err = uploads_wait(file->fs, &file->uploads);
    if (!err)
        err = file_retry(file, try_commit, commit);
    return end_writes(file, err, commit->maybe_applied);
}

err_t file_commit(struct file *file)
{
    return commit_writes(file, &(struct commit){file->lease, .origin = file->origin});
}

bool file_commit_and_change(struct file *file, const struct attribute_change *change, struct writer writer)
{
    if (memcmp(&writer, &file->origin.writer, sizeof writer) != 0) {
        file_commit(file);
        return false;
    }
    struct commit commit = {file->lease, .origin = file->origin, .change = change};
    return commit_writes(file, &commit) == E_OK && commit.changed;
}

static err_t resize(struct file *file, struct commit commit)
{
    TRY(fs_reserve_ids(file->fs));
    TRY(file_commit(file));
    return end_writes(file, file_retry(file, try_commit, &commit), true);
}

err_t file_resize(struct file *file, uint64_t bytes, struct origin origin)
{
    return resize(file, (struct commit){file->fs->lease.generation, .resizes = true, .bytes = bytes, .origin = origin});
}

err_t file_take_back(struct file *file, uint64_t from, uint64_t to)
{
    return resize(file, (struct commit){file->fs->lease.generation, .resizes = true, .bytes = to, .only_from = from});
}

struct chosen_commit {
    struct commit commit;
    err_t (*choose)(struct file *, void *);
    void *context;
};

static err_t try_commit_chosen(struct file *file, void *context)
{
    struct chosen_commit *c = context;
    blocks_clear(file, false);
    TRY(c->choose(file, c->context));
    return try_commit(file, &c->commit);
}

err_t file_commit_chosen(struct file *file, err_t (*choose)(struct file *, void *), void *context, struct origin origin)
{
    struct chosen_commit c = {
        {file->fs->lease.generation, .resizes = true, .bytes = FILE_SIZE_KEPT, .origin = origin}, choose, context};
    ASSERT(!file->commit_at);
    TRY(fs_reserve_ids(file->fs));
    return end_writes(file, file_retry(file, try_commit_chosen, &c), true);
}

static err_t write_changes(struct file *file, uint64_t offset, struct slice data, const uint8_t *before)
{
    const uint8_t *now = data.at;
    for (size_t first = 0, end; first < data.bytes; first = end + 1) {
        for (end = first; end < data.bytes && now[end] != before[end];)
            end++;
        if (end > first)
            TRY(blocks_write(file, offset + first, (struct slice){now + first, end - first}, true));
    }
    return E_OK;
}

err_t file_buffer_write(struct file *file, uint64_t offset, struct slice data, struct origin origin)
{
    return file_buffer_changes(file, offset, data, NULL, origin);
}

err_t file_buffer_changes(struct file *file, uint64_t offset, struct slice data, const uint8_t *before,
                          struct origin origin)
{
    bool appends = offset == FILE_OFFSET_OWN;
    if (!appends && offset > FILE_BYTES_MAX - data.bytes)
        return E_TOO_BIG;
    uint32_t lease = file->fs->lease.generation;
    TRY(fs_reserve_ids(file->fs));
    if (appends != (file->appended.bytes > 0) || lease != file->lease ||
        memcmp(&origin, &file->origin, sizeof origin) != 0)
        file_commit(file); /* a failure reaches those writers through `failures` */
    file->origin = origin;
    file->written_ns = host_calendar_time();
    if (!file->commit_at) {
        file->commit_at = host_now() + COMMIT_DELAY;
        file->lease = lease;
        host_wake(&file->fs->files.dirtied);
    }
    err_t err = E_OK;
    if (appends)
        array_add(&file->appended, data);
    else
        err = before ? write_changes(file, offset, data, before) : blocks_write(file, offset, data, true);
    if (err)
        return end_writes(file, err, false);
    count_buffered(file);
    bool due = file->fs->files.buffered_bytes > BUFFERED_BYTES_MAX || file->appended.bytes >= APPENDED_BYTES_MAX ||
               file->blocks.bytes >= BLOCKS_MAX * sizeof(struct block) || host_now() >= file->commit_at;
    return due ? file_commit(file) : E_OK;
}
