/* This file commits the writes to a file, which batch.c has buffered.
 *
 * A *swap* is a compare-and-swap of the file's inode. A *write* comes from a request, and a *mapped write* from a
 * shared mapping (mapped.c). The *origin* of a write says who made it, and under which *fence*, the token of a cluster
 * lock.
 *
 * 1. A commit first makes its new chunks durable. One swap then makes all of its changes visible at once.
 * 2. After a conflict, the commit is built again on the newer inode. An append gets its offset anew in each attempt,
 *    so it overwrites no other node's append. If a program has been told that offset, the commit fails at any other.
 * 3. A commit fails if the term of its permits has ended, if locks were lost that it may rely on, or if the inode has
 *    seen a newer token of the same lock. The inode remembers the tokens of the last FENCES_MAX locks.
 * 4. Mapped writes and other writes never share a commit.
 * 5. A server that finds others committing the file offers its writes for a joint commit (files/joint/joint.h). If it
 *    cannot, it queues (quorum/queues.h). */
#include "files/contents/commit.h"
#include "files/accounts/reservations.h"
#include "files/joint/joint.h"
#include "quorum/garbage.h"
#include "quorum/handover.h"
#include "quorum/ids.h"
#include "quorum/lease.h"

#include <vfs/vfs.h>

#define FENCES_MAX        8u
#define LATECOMER_DIVISOR 4u

err_t fences_add(struct slice earlier, struct fence fence, struct array *fences)
{
    if (fence.token)
        array_add(fences, SLICE_OF(fence));
    EACH (const struct fence, seen, earlier) {
        bool same_lock = fence.token && seen->lock == fence.lock;
        if (same_lock && seen->token > fence.token)
            return E_STALE_FENCE;
        if (!same_lock && fences->bytes < FENCES_MAX * sizeof fence)
            array_add(fences, SLICE_OF(*seen));
    }
    return E_OK;
}

static bool has_reported_offset(const struct file *file)
{
    return file->appended.bytes && file->outcome->reported_offset != OFFSET_UNKNOWN;
}

/* The checks hold at the moment of the swap, because it compares the whole inode. */
static err_t check_fences(const struct file *file, const struct commit *commit, struct array *fences)
{
    if (locks_lost(file) > commit->origin.foreign_losses)
        return E_STALE_FENCE;
    TRY(fences_add(file->inode.fences, commit->origin.fence, fences));
    if (has_reported_offset(file) && file->outcome->reported_offset != file->inode.fields.bytes)
        return E_IO;
    return term_has_ended(&file->inode, commit->origin.term) ? TERM_ENDED : E_OK;
}

static err_t swap_contents(struct file *file, const struct inode *next, struct conditions conditions)
{
    const uint64_t before = inode_attributes(&file->inode).allocated_bytes;
    file->swapping_bytes = larger(inode_attributes(next).allocated_bytes, before) - before;
    const err_t err = file_swap(file, next, conditions);
    file->swapping_bytes = 0;
    if (!err)
        blocks_committed(file);
    return err;
}

err_t commit_try(struct file *file, void *context)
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
    inode_mark_written(&next.fields, commit->resizes ? host_calendar_time() : file->written_ns);
    if (commit->origin.clears_set_ids)
        next.fields.mode = (uint16_t)vfs_without_set_ids(next.fields.mode);
    commit->changed = commit->change && inode_change(&next, commit->change) == E_OK;
    err_t outcome = E_CONFLICT;
    err_t err = E_TOO_BIG;
    if (next.fields.bytes <= FILE_BYTES_MAX)
        err = check_fences(file, commit, &fences);
    next.fences = array_slice(&fences);
    if (!err && file->uploaded && file->upload_generation != next.fields.generation)
        err = blocks_upload_again(file);
    if (!err && !commit->keeps_tenure)
        err = file->fs->journaling->contents(file, &next, file->counts.changed, commit->origin.writer, &commit->claims);
    if (!err)
        err = manifest_build(file, &change, &scratch);
    bool grows = next.data.bytes > file->inode.fields.bytes || next.patches.bytes > file->inode.patches.bytes;
    if (!err) {
        const struct conditions conditions = {
            .growth = grows, .lease = commit->lease, .joint_epoch = commit->joint_epoch};
        outcome = swap_contents(file, &next, conditions);
        err = outcome;
    }
    if (!err && file->appended.bytes)
        file->outcome->appended_at = next.fields.bytes - file->appended.bytes;
    commit->maybe_applied = outcome != E_CONFLICT;
    tree_change_end(&change, outcome, file->inode.value);
    array_free(&fences);
    array_free(&scratch);
    return err;
}

err_t file_commit_jointly(struct file *file, uint32_t epoch, bool keeps_tenure, bool *maybe_applied)
{
    struct commit commit = {.origin = file->origin, .joint_epoch = epoch, .keeps_tenure = keeps_tenure};
    const err_t err = commit_try(file, &commit);
    *maybe_applied = commit.maybe_applied;
    return err;
}

/* A mapping needs to know the contents that the commit replaces. A joint commit could move an append. The rivals of a
 * single task end its tenure. */
static bool may_offer(const struct file *file, const struct commit *commit)
{
    const struct writer writer = commit->origin.writer;
    if (has_reported_offset(file))
        return false;
    if (writer.journal && !(writer.journal & JOURNAL_OF_JOB))
        return false;
    return !commit->change && !writer.undone_token && !file->mapping;
}

/* Rule 6 of joint.h. The records for one base serve all that have the same tenure. E_NOT_SUPPORTED: the writer must
 * claim the inode, which takes a swap of its own. */
static err_t record_offer(struct file *file, struct commit *commit, bool *keeps_tenure)
{
    struct inode next = file->inode;
    const uint64_t token = inode_tenure(&next).token;
    next.fields.bytes = file_size(file, &next);
    if (!token || token != commit->claims.tenure.token)
        TRY(file->fs->journaling->contents(file, &next, true, commit->origin.writer, &commit->claims));
    *keeps_tenure = next.tenure.bytes != 0;
    return *keeps_tenure && inode_tenure(&next).token != token ? E_NOT_SUPPORTED : E_OK;
}

static err_t try_offer(struct file *file, struct commit *commit)
{
    struct array fences = {0};
    err_t err = check_fences(file, commit, &fences);
    array_free(&fences);
    TRY(err);
    if (file->uploaded && file->upload_generation != file->inode.fields.generation)
        TRY(blocks_upload_again(file));
    bool keeps_tenure;
    TRY(record_offer(file, commit, &keeps_tenure));
    file->swapping_bytes = file_allocated_bytes(file) - inode_attributes(&file->inode).allocated_bytes;
    err = offer_writes(file, commit->lease, keeps_tenure);
    file->swapping_bytes = 0;
    commit->maybe_applied = err != E_CONFLICT && err != E_NOT_SUPPORTED;
    return err;
}

/* The combiner waits for the offers that it has answered with a newer base, so they come again without a pause.
 * They then wait only briefly for the others, which may be waiting for them at a barrier. */
static err_t offer_on_each_base(struct file *file, struct commit *commit)
{
    const uint64_t deadline = host_now() + RPC_PATIENCE;
    for (;;) {
        const uint64_t base = file->inode.value->history.version;
        const bool was_urgent = offer_is_urgent(file);
        const err_t err = try_offer(file, commit);
        if (err == E_CONFLICT && was_urgent != offer_is_urgent(file))
            continue;
        if (err != E_CONFLICT || file->inode.value->history.version == base || host_now() >= deadline)
            return err;
        file->nodes.patience /= LATECOMER_DIVISOR;
    }
}

/* Rule 5. One stale inode shows no rival, since the file may have changed long ago. A server leaves the queue before it
 * offers, since the combiner may be waiting behind it. */
static err_t try_commit_writes(struct file *file, void *context)
{
    struct commit *commit = context;
    if (!commit->is_alone && may_offer(file, commit)) {
        const bool must_offer = file->nodes.expected > 1 || offer_is_urgent(file);
        const err_t rival = must_offer ? E_BUSY : handover_request(file->fs, file->inode.value);
        if (!rival)
            return commit_try(file, commit);
        if (rival == E_CONFLICT && !commit->was_stale) {
            commit->was_stale = true;
            return E_CONFLICT;
        }
        queues_leave(file->fs, &file->places);
        const err_t err = offer_on_each_base(file, commit);
        if (err != E_NOT_SUPPORTED)
            return err;
        file->nodes = (struct gathering){0};
        commit->is_alone = true;
    }
    TRY(queues_admit(file->fs, &file->places, file->inode.value));
    return commit_try(file, commit);
}

static err_t commit_writes(struct file *file, struct commit *commit)
{
    ASSERT(file->commit_at || !file->appended.bytes);
    if (!file->commit_at)
        return E_OK;
    const uint64_t began_at = host_now();
    file->is_committing = true;
    reaper_throttle(file->fs);
    err_t err = uploads_wait(file->fs, &file->uploads);
    if (!err)
        err = file_retry(file, try_commit_writes, commit);
    file->is_committing = false;
    file->syncs = gathering_after(file->syncs, file->arrivals, began_at);
    file->arrivals = 0;
    return commit_end(file, err, commit->maybe_applied);
}

err_t file_commit(struct file *file)
{
    return commit_writes(file, &(struct commit){file->lease, .origin = file->origin});
}

err_t file_commit_both(struct file *file)
{
    file_commit(file);
    return file->fs->mapped->commit_dirty(file);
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

static err_t end_resizing(struct file *file, const struct commit *commit, err_t err)
{
    file->edits++;
    TRY(commit_end(file, err, true));
    file->fs->mapped->resized(file, commit->bytes != FILE_SIZE_KEPT);
    return E_OK;
}

static err_t resize(struct file *file, struct commit commit)
{
    TRY(fs_reserve_ids(file->fs));
    TRY(file_commit(file));
    if (commit.bytes <= file->inode.fields.bytes)
        reservation_end(file);
    return end_resizing(file, &commit, file_retry(file, commit_try, &commit));
}

err_t file_resize(struct file *file, uint64_t bytes, struct origin origin)
{
    return resize(file, (struct commit){file->fs->lease->tenure, .resizes = true, .bytes = bytes, .origin = origin});
}

err_t file_take_back(struct file *file, uint64_t from, uint64_t to)
{
    return resize(file, (struct commit){file->fs->lease->tenure, .resizes = true, .bytes = to, .only_from = from});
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
    return commit_try(file, &c->commit);
}

err_t file_commit_chosen(struct file *file, uint64_t bytes, err_t (*choose)(struct file *, void *), void *context,
                         struct origin origin)
{
    struct chosen_commit c = {
        {file->fs->lease->tenure, .resizes = true, .bytes = bytes, .origin = origin}, choose, context};
    ASSERT(!file->commit_at);
    TRY(fs_reserve_ids(file->fs));
    return end_resizing(file, &c.commit, file_retry(file, try_commit_chosen, &c));
}
