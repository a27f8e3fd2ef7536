/* Observes the calls on open files, and checks the errors that they owe. */
#include "../../wrap.h"
#include "files/contents/allocate.h"
#include "files/lending/lending.h"
#include "mappings/mapped.h"
#include "oracles.h"
#include "quorum/lease.h"

PROBE(opener_open);
PROBE(opener_close);
PROBE(opener_read);
PROBE(opener_write);
PROBE(opener_seek);
PROBE(opener_truncate);
PROBE(opener_allocate);
PROBE(opener_sync);
PROBE(opener_sync_and_refresh);
PROBE(opener_link);
PROBE(opener_attributes);
PROBE(opener_change);
PROBE(opener_lock);
PROBE(mapping_open);
PROBE(mapping_resume);

enum call_kind { WRITES, SYNCS, OTHER };

struct opener_call {
    struct observed_call call;
    struct observed_opener *opener;
    bool has_loss;    /* its last write was dropped before the call */
    bool had_writers; /* on its node */
};

/* "Once the node learns that its lease has ended, its buffered writes fail." */
static bool is_lost(const struct opener *o, const struct outcome *outcome)
{
    const struct file *file = o->file;
    if (outcome == file->outcome && !file->is_committing && file->lease != file->fs->lease->tenure)
        return true;
    return outcome->loss != E_OK;
}

static struct opener_call begin(const struct opener *o)
{
    struct observed_opener *opener = observed_opener_of(o);
    return (struct opener_call){call_begin(o->file->fs), opener,
                                opener->last.outcome && is_lost(o, opener->last.outcome), o->file->permits.writers > 0};
}

static err_t end(struct opener_call c, enum call_kind kind, err_t err)
{
    struct observed_opener *opener = c.opener;
    if (!err && (c.has_loss || (kind != OTHER && opener->owes_write_error)))
        violated("a descriptor whose own writes are lost gets the error from its very next call", "on node %u",
                 opener->fs->node);
    if (err && opener->last.outcome && opener->last.outcome->loss == err) {
        write_place_set(&opener->last, (struct write_place){0});
        opener->owes_write_error = true;
    }
    if (err && kind != OTHER)
        opener->owes_write_error = false;
    /* Stores to a mapping are also lost with their lock, or if another node cuts them off. byte_history.c judges that.
     */
    service_note_call(c.call, opener->file->has_unseen_changes ? 0 : opener->opened_at, err);
    return err;
}

static bool sees_unsynced(const struct opener *o, struct opener_call c)
{
    return o->flags & OPEN_WRITE || (c.had_writers && o->file->permits.writers);
}

/* names.c begins the truncation, since only it learns the inode in time. */
err_t probe_opener_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                        struct fence fence, struct opener *o)
{
    struct observed_open open = {.fence = fence};
    const struct observed_call call = call_begin(fs);
    const uint64_t lease = fs->lease->grant.fence;
    names_expect_open(&open);
    const err_t err = real_opener_open(fs, caller, path, flags, mode, fence, o);
    if (open.truncation && err)
        change_failed(open.truncation);
    else if (open.truncation)
        change_committed(observed_opener_of(o)->file, open.truncation, UINT64_MAX);
    if (!err)
        observed_opener_of(o)->lease = lease;
    if (!err)
        borrower_asks(o, observed_opener_of(o));
    if (open.truncation)
        service_note_call(call, call.begun_at, err);
    return err;
}

static err_t end_sync(struct opener_call c, err_t err)
{
    contents_sync(c.opener, c.call.begun, err);
    return end(c, SYNCS, err);
}

err_t probe_opener_close(struct opener *o)
{
    const struct opener_call c = begin(o);
    locks_note_close(c.opener);
    const err_t err = end_sync(c, real_opener_close(o));
    observed_opener_end(c.opener);
    return err;
}

err_t probe_opener_sync(struct opener *o)
{
    const struct opener_call c = begin(o);
    return end_sync(c, real_opener_sync(o));
}

err_t probe_opener_sync_and_refresh(struct opener *o)
{
    const struct opener_call c = begin(o);
    return end_sync(c, real_opener_sync_and_refresh(o));
}

err_t probe_opener_link(struct opener *o, const struct caller *caller, const char *to)
{
    const struct opener_call c = begin(o);
    return end_sync(c, real_opener_link(o, caller, to));
}

/* An offset that an append has left is known only once the call has returned. */
err_t probe_opener_read(struct opener *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count)
{
    const struct opener_call c = begin(o);
    err_t err = E_OK;
    if (!borrower_reads(o, c.opener, offset, to, bytes, count)) {
        err = real_opener_read(o, offset, to, bytes, count);
        borrower_asks(o, c.opener);
        lent_files_note_read(o, offset, err ? 0 : *count);
    }
    if (!err && locks_passed_on(c.opener) < c.call.begun)
        violated("the old holder's reads of that file fail", "on node %u", c.call.fs->node);
    if (err == E_STALE_FENCE && !c.opener->has_locked && !c.opener->last.outcome)
        violated("a lost lock fences only its holder's reads", "on node %u", c.call.fs->node);
    if (err == E_NO_ENTRY && is_granted(c.opener->lease) && !o->file->inode.value->snapshot && !world.may_lose_data)
        violated("a deleted file stays readable while a node that holds its lease has it open", "on node %u",
                 c.call.fs->node);
    if (!err)
        contents_check_read(c.opener, c.call, offset == FILE_OFFSET_OWN ? o->position - *count : offset, bytes,
                            (struct slice){to, *count}, sees_unsynced(o, c));
    if (err == E_ACCESS)
        return err;
    return end(c, OTHER, err);
}

err_t probe_opener_write(struct opener *o, uint64_t offset, struct slice data, struct origin origin)
{
    const bool appends = offset == FILE_OFFSET_OWN && o->flags & OPEN_APPEND;
    if (offset == FILE_OFFSET_OWN && !appends)
        TRY(opener_settle_position(o));
    const struct opener_call c = begin(o);
    const uint64_t first = offset == FILE_OFFSET_OWN ? o->position : offset;
    struct write_place before = {0};
    if (!data.bytes || (!appends && first > FILE_BYTES_MAX))
        return end(c, WRITES, real_opener_write(o, offset, data, origin));
    struct byte_change *change = appends ? change_begin(c.opener, OFFSET_UNKNOWN, data.bytes - 1, data.at, origin.fence)
                                         : change_begin(c.opener, first, first + data.bytes - 1, data.at, origin.fence);
    write_place_set(&before, c.opener->last);
    const err_t err = end(c, WRITES, real_opener_write(o, offset, data, origin));
    if (!err && before.outcome && before.outcome->loss)
        violated("a program that stops at its first error leaves no gap in its file", "on node %u", c.call.fs->node);
    write_place_set(&before, (struct write_place){0});
    if (err) {
        change_failed(change);
        return err;
    }
    change_buffered(change, o->last_write);
    write_place_set(&c.opener->last, o->last_write);
    if (appends)
        c.opener->append = change_moment(change);
    else if (offset == FILE_OFFSET_OWN)
        c.opener->append = 0;
    return E_OK;
}

err_t probe_opener_seek(struct opener *o, int64_t offset, uint32_t whence)
{
    const struct opener_call c = begin(o);
    const err_t err = real_opener_seek(o, offset, whence);
    if (!err && whence == SEEK_CUR && c.opener->append)
        contents_note_position(c.opener, o->position - (uint64_t)offset);
    if (!err && whence == SEEK_END)
        contents_check_size(c.opener->file, c.call, o->position - (uint64_t)offset,
                            sees_unsynced(o, c) && !(o->flags & OPEN_APPEND));
    if (!err)
        c.opener->append = 0;
    return end(c, OTHER, err);
}

static err_t end_zeros(struct opener_call c, struct byte_change *change, uint64_t last, err_t err)
{
    if (err)
        change_failed(change);
    else
        change_committed(c.opener->file, change, last);
    return end(c, WRITES, err);
}

err_t probe_opener_truncate(struct opener *o, uint64_t bytes, struct origin origin)
{
    const struct opener_call c = begin(o);
    struct byte_change *change = change_begin(c.opener, smaller(bytes, FILE_BYTES_MAX), UINT64_MAX, NULL, origin.fence);
    return end_zeros(c, change, UINT64_MAX, real_opener_truncate(o, bytes, origin));
}

err_t probe_opener_allocate(struct opener *o, struct vfs_allocation *a, struct origin origin)
{
    const struct opener_call c = begin(o);
    if (a->action != ALLOCATE_PUNCH || a->offset >= a->end)
        return end(c, WRITES, real_opener_allocate(o, a, origin));
    struct byte_change *change = change_begin(c.opener, a->offset, a->end - 1, NULL, origin.fence);
    const err_t err = real_opener_allocate(o, a, origin);
    return end_zeros(c, change, a->offset - 1, err);
}

err_t probe_opener_attributes(struct opener *o, struct file_attributes *attributes)
{
    const struct opener_call c = begin(o);
    err_t err = E_OK;
    if (borrower_reads(o, c.opener, 0, NULL, 0, &(uint32_t){0})) {
        *attributes = c.opener->lent_attributes;
    } else {
        err = real_opener_attributes(o, attributes);
        borrower_asks(o, c.opener);
    }
    if (!err && attributes->kind == FILE_REGULAR) {
        contents_check_size(c.opener->file, c.call, attributes->bytes,
                            sees_unsynced(o, c) && !(o->flags & OPEN_APPEND));
        contents_check_times(c.opener->file, c.call, attributes);
    }
    return end(c, OTHER, err);
}

err_t probe_opener_change(struct opener *o, uint32_t which, const struct file_attributes *values, struct writer writer,
                          const struct file_ids *ids)
{
    const struct opener_call c = begin(o);
    c.opener->file->times.is_set_by_program |= (which & CHANGE_MODIFIED) != 0;
    return end(c, OTHER, real_opener_change(o, which, values, writer, ids));
}

err_t probe_opener_lock(struct opener *o, struct range_lock *lock, enum lock_call call, uint64_t task)
{
    const struct opener_call c = begin(o);
    const bool unlocks = lock->type == FILE_UNLOCKED, had_lock = locks_are_held(c.opener);
    if (call == LOCK_TEST || o->file->inode.value->snapshot)
        return real_opener_lock(o, lock, call, task);
    locks_note_call(c.opener, lock);
    c.opener->has_locked = true;
    const size_t locks_before = o->file->locks.bytes;
    const err_t err = real_opener_lock(o, lock, call, task);
    const bool has_unlocked = unlocks && had_lock && o->file->locks.bytes < locks_before;
    if (has_unlocked && c.opener->last.outcome && c.opener->last.outcome == o->file->outcome)
        violated("unlocking commits", "on node %u", c.call.fs->node);
    if (!err && !unlocks)
        locks_note_grant(c.opener, o->file, lock);
    if (!unlocks && call != LOCK_QUEUE)
        return end(c, OTHER, err);
    if (err && !unlocks)
        return end((struct opener_call){call_begin(c.call.fs), c.opener, c.has_loss, false}, OTHER, err);
    return err;
}

err_t probe_mapping_open(const struct opener *o, const struct mapping_request *request)
{
    observed_opener_of(o)->file->has_unseen_changes |= request->writes;
    return real_mapping_open(o, request);
}

err_t probe_mapping_resume(struct file *file, struct host_pages *cache, const struct mapping_notes *notes)
{
    observed_file_of(file->id)->has_unseen_changes = true;
    return real_mapping_resume(file, cache, notes);
}
