/* Open file descriptions: access checks, positions and error reporting. */
#include "files/opener.h"
#include "files/accounts/buffering.h"
#include "files/accounts/quota.h"
#include "files/accounts/removals.h"
#include "files/accounts/reservations.h"
#include "files/journaling.h"
#include "files/names/observer.h"
#include "files/uses.h"
#include "quorum/garbage.h"
#include "quorum/lease.h"
#include "store/chunks.h"

#define MISFITS_MAX 8u /* after which writes fail at once for a second */

#define CHANGE_TIME_STEP NS_PER_S /* a change that sets nothing new moves the change time only by this much or more */

enum whence { FROM_START, FROM_POSITION, FROM_END };

struct read_request {
    uint64_t opener, offset;
    void *to;
    uint32_t bytes, count;
    struct buffer *chunk; /* not NULL: it has the bytes, and `to` does not */
};

struct change_request {
    struct attribute_change change;
    struct writer writer;
    struct claim_attempts claims;
    uint32_t lease;
    uint32_t term;   /* in which other nodes have committed their writes, or NO_TERM */
    bool is_current; /* the file's inode was read during this request */
};

/* Each function named for `enter` returns with the file's mutex held, unless it fails. `leave` releases it. */
static struct file *enter(const struct opener *o)
{
    mutex_lock(&o->file->mutex);
    struct value *cached = register_cached(o->file->fs, o->file->id);
    if (cached) /* link and rename bypass the open file */
        file_adopt(o->file, cached);
    value_drop(cached);
    return o->file;
}

struct file *opener_enter(struct opener *o)
{
    return enter(o);
}

static err_t leave(const struct opener *o, err_t err)
{
    mutex_unlock(&o->file->mutex);
    return err;
}

static err_t check_access(const struct opener *o, uint32_t needed)
{
    if (o->file->inode.fields.header.type == FILE_DIRECTORY)
        return E_IS_DIRECTORY;
    return o->flags & needed ? E_OK : E_ACCESS;
}

static void forget(struct write_place *written)
{
    write_place_set(written, (struct write_place){0});
}

static uint32_t shared_failures(const struct file *file)
{
    return file->failures - file->fenced_failures;
}

static void collect_failures(struct opener *o)
{
    const struct outcome *outcome = o->last_write.outcome;
    if (o->failures_seen != shared_failures(o->file)) {
        o->failures_seen = shared_failures(o->file);
        o->owed.to_write = o->owed.to_sync = o->file->last_failure;
    }
    if (outcome && outcome->loss) {
        o->owed.to_write = o->owed.to_sync = o->owed.to_any_call = outcome->loss;
        forget(&o->last_write);
    }
}

bool opener_owes_error(struct opener *o)
{
    collect_failures(o);
    return o->flags & OPEN_WRITE && o->owed.to_sync;
}

/* The caller holds the mutex. Returns that error of o->owed, which is then no longer owed. */
static err_t take_owed(struct opener *o, err_t *owed)
{
    file_drop_fenced_writes(o->file);
    collect_failures(o);
    const err_t err = *owed;
    *owed = o->owed.to_any_call = E_OK;
    return err;
}

/* The same for a call that changes no data. */
static err_t untold_loss(struct opener *o)
{
    if (!o->last_write.outcome && !o->owed.to_any_call)
        return E_OK;
    return take_owed(o, &o->owed.to_any_call);
}

static struct permit_range range_of(uint64_t offset, uint64_t bytes)
{
    ASSERT(bytes > 0);
    return (struct permit_range){offset, offset + smaller(bytes - 1, UINT64_MAX - offset)};
}

static uint64_t offset_of(const struct opener *o, uint64_t offset)
{
    return offset == FILE_OFFSET_OWN ? o->position : offset;
}

static bool is_append(const struct opener *o, uint64_t offset)
{
    return offset == FILE_OFFSET_OWN && o->flags & OPEN_APPEND;
}

/* The caller holds the mutex. */
static void complete_origin(const struct opener *o, struct permit permit, struct origin *origin)
{
    origin->clears_set_ids = o->user != OWNER_ADMIN;
    origin->foreign_losses = o->file->locks.bytes ? (uint16_t)locks_lost_by_others(o->file, o->id, o->user) : 0;
    origin->term = permit.term;
}

err_t opener_change_bytes(struct opener *o, struct permit_range range, struct origin origin,
                          err_t (*change)(struct opener *, struct origin, void *), void *context)
{
    err_t err;
    do {
        struct permit permit;
        TRY(permit_begin(o->file, PERMIT_WRITE, range, &permit));
        permit_end(enter(o), permit);
        file_commit(o->file);
        complete_origin(o, permit, &origin);
        err = take_owed(o, &o->owed.to_write);
        if (!err)
            err = change(o, origin, context);
        if (err && err != TERM_ENDED)
            (void)take_owed(o, &o->owed.to_write);
        leave(o, err);
    } while (err == TERM_ENDED);
    return err;
}

/* A read that meets the end of the file depends on all writes beyond it. */
static struct permit_range range_of_read(const struct opener *o, uint64_t offset, uint64_t bytes)
{
    const struct permit_range range = range_of(offset_of(o, offset), bytes);
    const uint64_t size = o->file->inode.fields.bytes;
    return range.last < size ? range : (struct permit_range){smaller(range.first, size), UINT64_MAX};
}

static err_t enter_and_follow(const struct opener *o)
{
    struct file *file = enter(o);
    err_t err;
    if (o->flags & OPEN_DIRECT)
        err = file_refresh(file);
    else
        err = file_follow(file);
    if (err)
        return leave(o, err);
    file_drop_fenced_writes(file);
    return E_OK;
}

/* The caller holds the mutex. */
static void take_position(struct opener *o, bool is_alone)
{
    struct file *file = o->file;
    const struct write_place append = o->last_append;
    if (!append.outcome)
        return;
    if (append.outcome == file->outcome && !is_alone)
        file_commit(file);
    if (append.outcome == file->outcome && append.outcome->reported_offset == OFFSET_UNKNOWN)
        append.outcome->reported_offset = file->inode.fields.bytes;
    if (append.outcome == file->outcome)
        o->position = append.outcome->reported_offset + append.appended_end;
    else if (append.outcome->appended_at != OFFSET_UNKNOWN)
        o->position = append.outcome->appended_at + append.appended_end;
    else if (append.outcome->loss)
        o->position = file->inode.fields.bytes;
    forget(&o->last_append);
}

/* If no other node has written for a while, the record stays buffered. A program that asks after each append would
 * otherwise wait for a commit each time. */
err_t opener_settle_position(struct opener *o)
{
    struct permit permit;
    if (!o->last_append.outcome)
        return E_OK;
    if (o->last_append.outcome != o->file->outcome) {
        enter(o);
        take_position(o, false);
        return leave(o, E_OK);
    }
    TRY(permit_begin(o->file, PERMIT_WRITE, WHOLE_RANGE, &permit));
    const err_t err = enter_and_follow(o);
    const bool is_alone = permit_end(o->file, permit) && permit.term == o->file->origin.term &&
                          o->file->permits.is_sole_writer && permits_has_whole(o->file, PERMIT_WRITE);
    TRY(err);
    take_position(o, is_alone);
    return leave(o, E_OK);
}

/* A program's close returns before opener_close begins, so a writer also counts for the node's other openers. */
static bool reads_in_order(const struct opener *o)
{
    return o->flags & OPEN_WRITE || o->file->permits.writers;
}

err_t opener_enter_to_read(const struct opener *o, uint64_t offset, uint64_t bytes)
{
    struct permit permit;
    if (!reads_in_order(o) || !bytes)
        return enter_and_follow(o);
    for (;;) {
        const struct permit_range asked = range_of_read(o, offset, bytes);
        TRY(permit_begin(o->file, PERMIT_READ, asked, &permit));
        permit_end(o->file, permit);
        TRY(enter_and_follow(o));
        const struct permit_range needed = range_of_read(o, offset, bytes);
        if (asked.first <= needed.first && needed.last <= asked.last && !term_has_ended(&o->file->inode, permit.term))
            return E_OK;
        leave(o, E_OK);
    }
}

/* Programs that append ask for the size when they open the file, and must not hold each other up for that. */
static err_t enter_for_size(struct opener *o)
{
    TRY(opener_enter_to_read(o, FILE_BYTES_MAX, o->flags & OPEN_APPEND ? 0 : 1));
    const err_t loss = untold_loss(o);
    if (loss)
        return leave(o, loss);
    return E_OK;
}

struct opener opener_of_file(struct file *file, uint32_t flags, uint32_t user, uint64_t task)
{
    const uint64_t id = fs_token(file->fs);
    if (flags & (OPEN_WRITE | OPEN_CREATE))
        uses_add(file, id, user, task);
    const bool is_writer = (flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
    if (is_writer)
        file->permits.writers++;
    return (struct opener){.file = file,
                           .id = id,
                           .flags = flags,
                           .failures_seen = shared_failures(file),
                           .user = user,
                           .retirements = file->retirements,
                           .is_limited = user != OWNER_ADMIN,
                           .is_writer = is_writer};
}

err_t opener_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                  struct fence fence, struct opener *o)
{
    struct inode inode;
    bool is_new;
    const uint64_t began_at = host_now();
    const uint32_t recalls = fs->order->recalls;
    TRY(path_open(fs, caller, path, flags, mode, &inode, &is_new));
    struct file *file = file_acquire(fs, &inode);
    value_drop(inode.value);
    if (recalls == fs->order->recalls) /* or a new arbiter may have sent one */
        file->permits.arbiter_until = larger(file->permits.arbiter_until, began_at + PERMIT_TIME);
    if (file->commit_at) { /* writes that are lost already do not concern the new opener */
        mutex_lock(&file->mutex);
        file_drop_fenced_writes(file);
        mutex_unlock(&file->mutex);
    }
    const bool truncates = flags & OPEN_TRUNCATE && !is_new && inode.fields.header.type == FILE_REGULAR;
    *o = opener_of_file(file, flags | (truncates ? OPEN_WRITE : 0), caller->user, caller->writer.task);
    err_t err = E_OK;
    if (truncates)
        err = opener_truncate(o, 0, (struct origin){fence, .writer = caller->writer});
    o->flags = flags;
    o->has_truncated = truncates;
    if (err) {
        if (o->is_writer)
            file->permits.writers--;
        uses_remove(file, o->id);
        file_put(file);
    }
    return err;
}

/* Has other nodes commit their earlier writes, provided that `term` is still the file's. */
static err_t await_other_writers(struct file *file, uint32_t *term)
{
    struct permit permit;
    if (!file->inode.arbiter.bytes)
        return E_OK;
    TRY(permit_begin(file, PERMIT_READ, WHOLE_RANGE, &permit));
    permit_end(file, permit);
    *term = permit.term;
    return E_OK;
}

static bool is_last_use_of_removed(const struct file *file)
{
    const struct inode *inode = &file->inode;
    return !inode->links.bytes && file->refs == 1 && inode->fields.header.type == FILE_REGULAR &&
           inode->value->payload.bytes && !inode->value->snapshot;
}

static bool holds_something(const struct opener *o)
{
    EACH (const struct range_lock, held, o->file->locks) {
        if (held->opener == o->id)
            return true;
    }
    return o->file->reservation.opener == o->id;
}

err_t opener_close(struct opener *o)
{
    err_t err = E_OK;
    uint32_t term;
    const uint64_t began_at = host_now();
    const uint32_t failures = o->file->mutex.failures;
    if (o->flags & OPEN_WRITE)
        err = opener_sync(o);
    err_t last_err = err;
    forget(&o->last_write);
    forget(&o->last_append);
    if (!err && o->is_writer) /* ranks close a file without waiting for each other, and may then open it for reading */
        last_err = await_other_writers(o->file, &term); /* the writers of the other nodes learn of a failure */
    ASSERT(o->file->permits.writers >= o->is_writer);
    if (o->is_writer)
        o->file->permits.writers--;
    if (err != E_IO || holds_something(o)) { /* or it could wait as long again, behind a call that has just come */
        (void)file_end_step(enter(o), began_at, last_err);
        if (last_err == E_IO && o->file->mutex.failures != failures) /* it has waited for a call that gave up */
            o->file->mutex.has_failed = true;
        locks_release(o->file, o->id);
        if (o->file->reservation.opener == o->id)
            reservation_end(o->file);
        leave(o, E_OK);
    }
    uses_remove(o->file, o->id);
    if (o->flags & OPEN_UNNAMED || is_last_use_of_removed(o->file)) {
        const struct inode_fields *fields = &o->file->inode.fields;
        reaper_add(o->file->fs, (struct garbage){GARBAGE_LINK, o->file->id, 0});
        removals_note(o->file->fs, (struct removal_payers){payer_of(fields->user, fields->group), fields->group});
    }
    file_put(o->file);
    return err;
}

/* Whoever sees the name also sees what was written before. */
err_t opener_link(struct opener *o, const struct caller *caller, const char *to)
{
    TRY(o->flags & OPEN_WRITE ? opener_sync(o) : E_OK);
    TRY(path_link_inode(o->file->fs, caller, o->file->id, o->flags, to));
    o->flags &= ~OPEN_UNNAMED;
    return E_OK;
}

static err_t try_read(struct file *file, void *context)
{
    struct read_request *r = context;
    if (file->locks.bytes && locks_lost_by(file, r->opener))
        return E_STALE_FENCE;
    uint64_t size = file_size(file, &file->inode);
    r->count = r->offset < size ? (uint32_t)smaller(r->bytes, size - r->offset) : 0;
    TRY(blocks_share(file, r->offset, r->count, &r->chunk));
    if (r->chunk)
        return E_OK;
    return blocks_read(file, r->offset, r->to, r->count);
}

err_t opener_read_shared(struct opener *o, uint64_t offset, void *to, uint32_t bytes, struct slice *data,
                         struct buffer **chunk)
{
    *data = NO_BYTES;
    *chunk = NULL;
    TRY(check_access(o, OPEN_READ));
    struct file *file = o->file;
    if (offset == FILE_OFFSET_OWN && o->last_append.outcome)
        TRY(opener_settle_position(o));
    TRY(opener_enter_to_read(o, offset, bytes));
    if (file->appended.bytes)
        file_commit(file);
    err_t err = untold_loss(o);
    struct read_request r = {o->id, offset_of(o, offset), to, bytes, 0, NULL};
    if (!err)
        err = file_retry(file, try_read, &r);
    if (!err)
        blocks_read_ahead(file, r.offset, r.count);
    if (!err && file->mapping && !r.chunk)
        file->fs->mapped->add_dirty(file, r.offset, to, r.count);
    if (!err && offset == FILE_OFFSET_OWN)
        o->position += r.count;
    ASSERT(!err || !r.chunk);
    *data = (struct slice){r.chunk ? slice_from(chunk_data(r.chunk), r.offset % CHUNK_BYTES).at : to, r.count};
    *chunk = r.chunk;
    return leave(o, err);
}

err_t opener_read(struct opener *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count)
{
    struct slice data;
    struct buffer *chunk;
    const err_t err = opener_read_shared(o, offset, to, bytes, &data, &chunk);
    if (chunk)
        host_copy(to, data);
    buffer_drop(chunk);
    *count = (uint32_t)data.bytes;
    return err;
}

static err_t admit(struct opener *o, uint64_t offset, size_t bytes)
{
    TRY(reservations_admit_write(o->file, bytes, o->is_limited));
    if (!o->is_limited || !bytes)
        return E_OK;
    const bool is_at_position = offset == FILE_OFFSET_OWN && !(o->flags & OPEN_APPEND);
    return leave(o, quota_admit_write(enter(o), is_at_position ? o->position : offset, bytes));
}

/* A writer that a commit holds up is awaited for the next one. It is not awaited again unless it syncs. */
static void expect_sync(struct opener *o)
{
    if (!o->file->is_committing || o->owes_sync)
        return;
    o->file->arrivals++;
    o->owes_sync = true;
}

/* A write may begin a chunk, unless it continues the buffered ones. */
static uint64_t space_for_write(const struct opener *o, uint64_t offset, size_t bytes)
{
    const struct file *file = o->file;
    if (file->commit_at && (is_append(o, offset) || offset_of(o, offset) == file->end))
        return bytes;
    return bytes + CHUNK_BYTES;
}

/* A program that ignores its errors would otherwise wait for a commit in each write. */
static void note_fit(struct opener *o, err_t err)
{
    if (err != E_FULL) {
        o->misfits = 0;
        return;
    }
    o->owed.to_sync = err; /* for a program that checks only its close */
    if (++o->misfits >= MISFITS_MAX)
        o->refuses_until = host_now() + NS_PER_S;
}

/* The caller holds the mutex. Ends the permit. Without `has_space`, the write gets a commit of its own, so that its
 * failure costs no other. */
static err_t write_with_permit(struct opener *o, uint64_t offset, struct slice data, struct origin origin,
                               struct permit permit, bool has_space)
{
    struct file *file = o->file;
    bool own = offset == FILE_OFFSET_OWN, appends = is_append(o, offset);
    const uint64_t at = own && !appends ? o->position : offset;
    complete_origin(o, permit, &origin);
    if (!has_space)
        (void)file_commit(file);
    err_t err = take_owed(o, &o->owed.to_write);
    if (!err)
        err = file_buffer_write(file, at, data, origin, &o->last_write);
    const bool may_buffer = permit_end(file, permit);
    if (!err && (o->flags & OPEN_DIRECT || !may_buffer || !has_space))
        err = file_commit(file);
    file->can_withdraw = false;
    if (!err && file->mapping)
        file->fs->mapped->written(file, appends ? file_size(file, &file->inode) - data.bytes : at, data);
    if (!err && appends)
        write_place_set(&o->last_append, o->last_write);
    if (err == TERM_ENDED)
        return err;
    note_fit(o, err);
    if (err)
        (void)take_owed(o, &o->owed.to_write);
    else if (own)
        o->position = appends ? file_size(file, &file->inode) : o->position + data.bytes;
    return err;
}

/* Asks for a new permit if another call has moved the position meanwhile, or if the permit's term has ended. */
static err_t write_in_order(struct opener *o, uint64_t offset, struct slice data, struct origin origin)
{
    const bool has_space = buffering_admit(o->file->fs, space_for_write(o, offset, data.bytes));
    if (!has_space && host_now() < o->refuses_until) {
        o->owed.to_sync = E_FULL;
        return E_FULL;
    }
    for (;;) {
        struct permit permit;
        const uint64_t at = offset_of(o, offset);
        const bool appends = is_append(o, offset);
        TRY(permit_begin(o->file, appends ? PERMIT_APPEND : PERMIT_WRITE, range_of(at, data.bytes), &permit));
        enter(o);
        const bool is_in_place = appends == is_append(o, offset) && (appends || at == offset_of(o, offset));
        if (!is_in_place || term_has_ended(&o->file->inode, permit.term)) {
            permit_end(o->file, permit);
            leave(o, E_OK);
            continue;
        }
        const err_t err = leave(o, write_with_permit(o, offset, data, origin, permit, has_space));
        if (err != TERM_ENDED)
            return err;
    }
}

err_t opener_write(struct opener *o, uint64_t offset, struct slice data, struct origin origin)
{
    TRY(check_access(o, OPEN_WRITE));
    expect_sync(o);
    TRY(o->file->fs->journaling->watch_space(o->file->fs, origin.writer, data.bytes, 0));
    const err_t refusal = admit(o, offset, data.bytes);
    if (refusal && !o->file->fs->journaling->give_way(o->file->fs, origin.writer, refusal))
        return refusal;
    if (refusal)
        TRY(admit(o, offset, data.bytes));
    if (!data.bytes) {
        enter(o);
        return leave(o, take_owed(o, &o->owed.to_write));
    }
    if (o->last_append.outcome && offset == FILE_OFFSET_OWN && !is_append(o, offset))
        TRY(opener_settle_position(o));
    return write_in_order(o, offset, data, origin);
}

err_t opener_seek(struct opener *o, int64_t offset, uint32_t whence)
{
    struct file *file = o->file;
    err_t err = whence > FROM_END ? E_INVALID : E_OK;
    uint64_t base;
    if (whence == FROM_POSITION)
        TRY(opener_settle_position(o));
    if (whence == FROM_END) {
        TRY(enter_for_size(o));
        base = file_size(file, &file->inode);
    } else {
        enter(o);
        if (!err)
            err = untold_loss(o);
        base = whence == FROM_POSITION ? o->position : 0;
    }
    if (!err && base + (uint64_t)offset > INT64_MAX)
        err = E_INVALID;
    if (!err) {
        o->position = base + (uint64_t)offset;
        forget(&o->last_append);
    }
    return leave(o, err);
}

static err_t resize(struct opener *o, struct origin origin, void *bytes)
{
    return file_resize(o->file, *(const uint64_t *)bytes, origin);
}

err_t opener_truncate(struct opener *o, uint64_t bytes, struct origin origin)
{
    TRY(check_access(o, OPEN_WRITE));
    if (bytes > FILE_BYTES_MAX)
        return E_TOO_BIG;
    return opener_change_bytes(o, (struct permit_range){bytes, UINT64_MAX}, origin, resize, &bytes);
}

/* Another sync may commit the writes. Those that follow them are not this one's concern. */
err_t opener_sync(struct opener *o)
{
    const uint32_t batches = o->file->batches;
    o->owes_sync = false;
    const struct gathered_sync sync = sync_gather(o->file, o->user);
    if (enter(o)->batches == batches)
        file_commit(o->file);
    sync_end(o->file->fs, sync);
    const err_t of_dirty = o->file->fs->mapped->commit_dirty(o->file);
    const err_t of_writes = take_owed(o, &o->owed.to_sync);
    o->owed.to_write = E_OK;
    return leave(o, of_writes ? of_writes : of_dirty);
}

/* A read needs no fsync to see the commits of other nodes, but a mapping would be late. */
err_t opener_sync_and_refresh(struct opener *o)
{
    TRY(opener_sync(o));
    if (!o->file->mapping)
        return E_OK;
    struct file *file = enter(o);
    err_t err = file_follow(file);
    if (!err)
        err = file->fs->mapped->catch_up(file);
    return leave(o, err);
}

/* Blocks for a directory. */
static struct file_attributes describe(struct fs *fs, const struct file *file, const struct inode *inode)
{
    struct file_attributes attributes = inode_attributes(inode);
    if (file && file->commit_at) {
        attributes.bytes = larger(attributes.bytes, file_size(file, &file->inode));
        struct inode_fields written = inode->fields;
        inode_mark_written(&written, file->written_ns);
        attributes.modified_ns = written.modified_ns;
        attributes.changed_ns = written.changed_ns;
        if (file->origin.clears_set_ids)
            attributes.mode = vfs_without_set_ids(attributes.mode);
    }
    if (file && (file->commit_at || file->blocks.bytes))
        attributes.allocated_bytes =
            smaller(larger(attributes.allocated_bytes, file_allocated_bytes(file)), attributes.bytes);
    if (attributes.kind == FILE_DIRECTORY)
        attributes.links = directory_count_links(fs, inode);
    return attributes;
}

err_t opener_attributes(struct opener *o, struct file_attributes *attributes)
{
    TRY(enter_for_size(o));
    *attributes = describe(o->file->fs, o->file, &o->file->inode);
    return leave(o, E_OK);
}

/* Takes the reference. */
static err_t describe_in_order(struct file *file, struct file_attributes *attributes)
{
    struct opener o = opener_of_file(file, OPEN_READ, OWNER_ADMIN, 0);
    const err_t err = opener_attributes(&o, attributes);
    (void)opener_close(&o);
    return err;
}

/* Whether another node may have writes that the file must show, or this node writes that it must not. */
static bool needs_opener(const struct file *file, const struct inode *current)
{
    if (file->commit_at && (file->lease != file->fs->lease->tenure || term_has_ended(current, file->origin.term)))
        return true;
    return file->permits.writers &&
           (!permits_has_whole(file, PERMIT_READ) || term_has_ended(current, file->permits.term));
}

err_t path_describe(struct fs *fs, const struct caller *caller, const char *path, struct file_attributes *attributes)
{
    struct inode inode;
    TRY(path_lookup(fs, caller, path, &inode));
    const struct file *file = file_find(fs, inode.value->id);
    if (file && needs_opener(file, &inode)) {
        struct file *written = file_acquire(fs, &inode);
        value_drop(inode.value);
        return describe_in_order(written, attributes);
    }
    bool overtaken = file && file->inode.value->history.version > inode.value->history.version;
    *attributes = describe(fs, file, overtaken ? &file->inode : &inode);
    value_drop(inode.value);
    return E_OK;
}

static bool is_needless(struct inode_fields old, const struct inode_fields *next)
{
    bool is_recent = next->changed_ns - old.changed_ns < CHANGE_TIME_STEP;
    old.changed_ns = next->changed_ns;
    return is_recent && memcmp(&old, next, sizeof old) == 0;
}

/* `tar` and `cp -p` mostly set the owner and the mode that a new file has already. */
static err_t try_change(struct file *file, void *context)
{
    struct change_request *r = context;
    struct inode next = file->inode;
    if (term_has_ended(&next, r->term))
        return TERM_ENDED;
    TRY(inode_change(&next, &r->change));
    if (!is_needless(file->inode.fields, &next.fields) || r->writer.undone_token) {
        TRY(file->fs->journaling->contents(file, &next, false, r->writer, &r->claims));
        return file_swap(file, &next, (struct conditions){.lease = r->lease});
    }
    bool was_current = r->is_current;
    r->is_current = true; /* file_retry reads it after a conflict */
    return was_current ? E_OK : E_CONFLICT;
}

/* The caller holds the mutex. */
static err_t change_entered(struct opener *o, struct change_request *r)
{
    struct file *file = o->file;
    TRY(untold_loss(o));
    if (r->term != NO_TERM && file->origin.term != r->term) /* the commit would not check this term */
        file_commit(file);
    if (file_commit_and_change(file, &r->change, r->writer))
        return E_OK;
    TRY(untold_loss(o));
    return file_retry(file, try_change, r);
}

static err_t change(struct opener *o, uint32_t which, const struct file_attributes *values, struct writer writer,
                    const struct file_ids *ids, bool is_current)
{
    struct change_request r = {
        {o->user, which, values, ids}, writer, .lease = o->file->fs->lease->tenure, .is_current = is_current};
    if (o->file->inode.value->snapshot)
        return E_READ_ONLY;
    if (o->is_limited && which & CHANGE_GROUP)
        TRY(leave(o, quota_admit_change(enter(o), &r.change)));
    struct file *file = o->file;
    err_t err;
    do {
        if (which & CHANGE_MODIFIED && file->permits.writers)
            TRY(await_other_writers(file, &r.term));
        enter(o);
        err = leave(o, change_entered(o, &r));
        r.term = NO_TERM;
    } while (err == TERM_ENDED);
    TRY(err);
    if (file->fs->observer)
        file->fs->observer->attributes_changed(file, which);
    return E_OK;
}

err_t opener_change(struct opener *o, uint32_t which, const struct file_attributes *values, struct writer writer,
                    const struct file_ids *ids)
{
    return change(o, which, values, writer, ids, false);
}

err_t path_change(struct fs *fs, const struct caller *caller, const char *path, uint32_t which,
                  const struct file_attributes *values)
{
    struct opener o;
    struct caller finder = *caller;
    finder.follows = !(which & CHANGE_LINK);
    TRY(opener_open(fs, &finder, path, OPEN_NAME_ONLY, 0, (struct fence){0}, &o));
    err_t err = change(&o, which, values, caller->writer, caller->ids, true);
    opener_close(&o);
    return err;
}

static bool holds_flock(const struct opener *o, uint8_t type)
{
    EACH (const struct range_lock, held, o->file->locks) {
        if (held->owner == FILE_LOCK_FLOCK && held->opener == o->id && held->type == type)
            return !locks_lost_by(o->file, o->id);
    }
    return false;
}

static bool is_taken(const struct opener *o, struct range_lock lock, uint64_t task)
{
    return leave(o, locks_test(enter(o), &lock, task)) == E_OK && lock.type != FILE_UNLOCKED;
}

/* As on Linux, a conversion first drops the old lock, so that two upgrades cannot deadlock. */
static err_t set_flock(struct opener *o, struct range_lock lock, bool wait, uint64_t task)
{
    struct range_lock unlock = lock;
    unlock.type = FILE_UNLOCKED;
    if (holds_flock(o, lock.type))
        return E_OK;
    err_t err = leave(o, locks_set(enter(o), unlock, o->user, task));
    if (lock.type == FILE_UNLOCKED)
        return err;
    struct file_grant grant;
    err = locks_queue(o->file, lock.type, wait, o->user, &grant);
    if (err == E_FULL && !wait && is_taken(o, lock, task))
        return E_AGAIN; /* the caller may wait for it without a place in the queue */
    TRY(err);
    return leave(o, locks_set_flock(enter(o), lock, grant, task));
}

err_t opener_lock(struct opener *o, struct range_lock *lock, enum lock_call call, uint64_t task)
{
    if (lock->type > FILE_LOCK_EXCLUSIVE || lock->first > lock->last)
        return E_INVALID;
    if (o->flags & OPEN_NAME_ONLY)
        return E_BAD_HANDLE;
    if (o->file->inode.value->snapshot) { /* nothing changes there, so no lock is in another's way */
        lock->type = FILE_UNLOCKED;
        return E_OK;
    }
    lock->server = o->file->fs->incarnation;
    lock->node = (uint16_t)o->file->fs->node;
    lock->opener = o->id;
    if (call == LOCK_TEST)
        return leave(o, locks_test(enter(o), lock, task));
    if (lock->type != FILE_UNLOCKED && o->retirements != o->file->retirements)
        return E_STALE_FENCE;
    if (lock->type != FILE_UNLOCKED && (o->last_write.outcome || o->owed.to_any_call)) {
        enter(o);
        TRY(leave(o, untold_loss(o)));
    }
    if (lock->type != FILE_UNLOCKED)
        uses_add(o->file, o->id, o->user, task);
    if (lock->owner != FILE_LOCK_FLOCK)
        return leave(o, locks_set(enter(o), *lock, o->user, task));
    lock->first = 0;
    lock->last = UINT64_MAX;
    return set_flock(o, *lock, call == LOCK_QUEUE, task);
}
