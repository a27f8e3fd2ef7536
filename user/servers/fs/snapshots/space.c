/* Goes through the versions in the stores, to free or to measure them. The work grows with what has changed since the
 * oldest snapshot, not with /data.
 *
 * 1. A version is garbage once no snapshot has it. Its header tells, so freeing it writes nothing and needs no room.
 * 2. Its chunks go before it does, so that an interrupted release is repeated. */
#include "files/history/referrers.h"
#include "files/history/versions.h"
#include "heal/sweep.h"
#include "mappings/kept_states.h"
#include "quorum/garbage.h"
#include "snapshots/catalog.h"
#include "store/drives.h"

#define RETRY_DELAY (10 * NS_PER_S)
#define SWEEP_DELAY (NS_PER_S / 2) /* for the catch-up of the new epoch, which copies back a half-deleted chunk */

static err_t recall_kept_states(struct fs *fs, uint64_t inode)
{
    struct value *now;
    TRY(record_read(fs, inode, &now));
    const err_t err = kept_states_recall_before(fs, now);
    value_drop(now);
    return err;
}

/* Deletes the chunks that only this version has; or adds the size of those that no later state has to `bytes`,
 * without those of the earlier snapshot `staying`, unless that is 0. */
static err_t visit_chunks(struct fs *fs, const struct chunk_header *header, uint32_t staying, uint64_t *bytes)
{
    const struct version version = version_of_chunk(header);
    struct array referrers = {0};
    struct buffer *stored;
    struct inode inode;
    if (!version_has_chunks(header))
        return E_OK;
    err_t err = chunk_fetch_garbage(fs, version.chunk, &stored);
    if (err)
        return err == E_IO ? err : E_OK; /* another store has released it */
    struct value *value = value_of_bytes(chunk_data(stored));
    buffer_drop(stored);
    err = inode_decode(value, &inode);
    if (!err)
        err = referrers_add_around(fs, header->inode, bytes ? version.until : version.from,
                                   bytes ? LATER : EARLIER | LATER, &referrers);
    if (!err && staying)
        err = referrers_add_at(fs, header->inode, staying, &referrers);
    if (!err && !bytes && inode.fields.level)
        err = recall_kept_states(fs, header->inode);
    if (!err) {
        if (bytes)
            err = referrers_measure_rest(fs, &referrers, &inode, bytes);
        else
            err = referrers_delete_rest(fs, &referrers, subtrees_of(&inode));
    }
    referrers_free(&referrers);
    value_drop(value);
    return err;
}

/* ---- freeing ---- */

static err_t release_listed(struct sweep *s, struct slice listed, bool only_leading)
{
    struct array chunks = {0}, owners = {0};
    err_t err = E_OK;
    EACH (const struct listed, row, listed) {
        const struct chunk_header *header = &row->head.chunk;
        if (err == E_IO || !chunk_is_version(header) || version_keeper(s->fs->roster, version_of_chunk(header)) ||
            (only_leading && sweep_own_replica(s, row->id) != 1))
            continue;
        err = visit_chunks(s->fs, header, 0, NULL);
        if (err) { /* the file may just have changed */
            s->incomplete++;
            continue;
        }
        if (!sweep_own_replica(s, row->id) && sweep_ask(s, RPC_DELETE, row->id, NO_BYTES, NULL) != E_OK)
            s->incomplete++;
        array_add(&chunks, SLICE_OF(header->id));
        array_add(&owners, SLICE_OF(header->inode));
    }
    register_forget_many(s->fs, owners.at, owners.bytes / sizeof(uint64_t));
    chunks_delete(s->fs, array_slice(&chunks));
    array_free(&chunks);
    array_free(&owners);
    return err == E_IO ? err : E_OK;
}

static bool release_in_drive(struct drive *drive, bool only_leading)
{
    struct selection selection = {VERSION_IDS, 0, UINT64_MAX, SCAN_BATCH, TABLE_CHUNKS, false};
    bool is_complete = true;
    for (size_t count = SCAN_BATCH; count == SCAN_BATCH;) {
        struct sweep s = sweep_begin(drive);
        struct buffer *rows;
        if (!s.store || sweep_ask(&s, RPC_LIST, 0, SLICE_OF(selection), &rows) != E_OK)
            return !s.store;
        count = rows->bytes / sizeof(struct listed);
        if (count)
            selection.after = ((const struct listed *)rows->data)[count - 1].id;
        if (release_listed(&s, buffer_slice(rows), only_leading) != E_OK)
            count = 0;
        is_complete &= !s.incomplete;
        buffer_drop(rows);
    }
    return is_complete;
}

static bool release_pass(struct fs *fs, bool only_leading)
{
    bool is_complete = true;
    EACH_DRIVE (drive, fs) {
        is_complete &= release_in_drive(drive, only_leading);
    }
    return is_complete;
}

/* Each store begins with the versions whose first replica it is, so that they share the work. */
static void release_task(struct fs *fs, void *unused)
{
    for (uint64_t delay = RETRY_DELAY, retry_at = DEADLINE_NEVER;;) {
        while (!fs->snapshots->has_garbage && host_now() < retry_at)
            host_wait(&fs->volume->changed, retry_at);
        delay = fs->snapshots->has_garbage ? RETRY_DELAY : 2 * delay;
        fs->snapshots->has_garbage = false;
        fs->snapshots->is_releasing = true;
        pause_for(SWEEP_DELAY);
        (void)release_pass(fs, true);
        retry_at = release_pass(fs, false) ? DEADLINE_NEVER : host_now() + delay;
        reaper_resume(fs);
        reaper_flush(fs);
        fs->snapshots->is_releasing = false;
    }
}

/* ---- measuring ---- */

/* Each version is on a majority, so a silent store is awaited only briefly if the others are enough. */
static void await_enough(const struct fs *fs, const struct call *calls, uint32_t count, bool is_silent[FS_MEMBERS_MAX])
{
    for (const uint64_t start = host_now();;) {
        const struct call *pending = NULL;
        for (uint32_t i = 0; i < count; i++) {
            is_silent[i] = calls[i].pending || calls[i].err;
            if (calls[i].pending)
                pending = &calls[i];
        }
        const bool needs_more = members_have_majority(&fs->roster->current, is_silent);
        const uint64_t deadline = start + (needs_more ? RPC_PATIENCE : HEDGE_DELAY);
        if (!pending || host_now() >= deadline)
            return;
        host_wait(pending->answered, deadline);
    }
}

/* Lists the versions above `after`, each once. Lowers `last` to where the list is complete. */
static err_t list_versions(struct fs *fs, uint64_t after, uint64_t *last, struct array *headers)
{
    struct array ids = {0};
    struct event answered = {0};
    const uint32_t count = fs->roster->current.count, epoch = fs->roster->epoch;
    struct call *calls = allocate(count * sizeof *calls);
    bool is_silent[FS_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct member *m = &fs->roster->current.at[i];
        const struct rpc_header scan = {.op = RPC_SCAN_CHUNKS, .epoch = epoch, .store = m->store, .object = after};
        rpc_start(fs, &calls[i], &answered, m->node, scan, NULL);
    }
    await_enough(fs, calls, count, is_silent);
    for (uint32_t i = 0; i < count; i++) {
        const struct slice rows = is_silent[i] ? NO_BYTES : buffer_slice(calls[i].reply);
        if (rows.bytes == SCAN_BATCH * sizeof(struct chunk_header))
            *last = smaller(*last, ((const struct chunk_header *)rows.at)[SCAN_BATCH - 1].id);
        EACH (const struct chunk_header, header, rows) {
            if (chunk_is_version(header) && !ids_contain(array_slice(&ids), header->id)) {
                array_add(&ids, SLICE_OF(header->id));
                array_add(headers, SLICE_OF(*header));
            }
        }
        rpc_end(fs, &calls[i]);
    }
    release(calls);
    array_free(&ids);
    return fs->roster->epoch == epoch && !members_have_majority(&fs->roster->current, is_silent) ? E_OK : E_IO;
}

static void add_space(struct array *spaces, struct fs_snapshot_space more)
{
    EACH (struct fs_snapshot_space, space, *spaces) {
        if (space->epoch == more.epoch) {
            space->bytes += more.bytes;
            return;
        }
    }
    array_add(spaces, SLICE_OF(more));
}

/* The newest snapshot up to `until` that stays when the scheduled ones from `first` on expire, or 0. */
static uint32_t newest_staying(const struct roster *roster, uint32_t first, uint32_t until)
{
    uint32_t newest = 0;
    for (const struct fs_snapshot *s = roster->snapshots.at; s < roster->snapshots.at + roster->snapshots.count; s++)
        if (s->epoch <= until && (s->epoch < first || !snapshot_is_scheduled(s)))
            newest = s->epoch;
    return newest;
}

/* `first` is as for snapshots_measure_expiry. 0: no snapshot stays. */
static err_t try_measure(struct fs *fs, uint32_t first, uint64_t *position, struct array *spaces)
{
    struct array headers = {0};
    uint64_t last = UINT64_MAX;
    err_t err = list_versions(fs, larger(*position, VERSION_IDS), &last, &headers);
    spaces->bytes = 0;
    EACH (const struct chunk_header, header, headers) {
        const struct version version = version_of_chunk(header);
        const uint32_t staying = first ? newest_staying(fs->roster, first, version.until) : 0;
        struct fs_snapshot_space space = {version_keeper(fs->roster, version), 0, version_bytes(header)};
        if (err || !space.epoch || header->id > last || staying > version.from)
            continue;
        err = visit_chunks(fs, header, staying, &space.bytes);
        if (!err)
            add_space(spaces, space);
    }
    array_free(&headers);
    if (!err)
        *position = last == UINT64_MAX ? 0 : last;
    return err;
}

static err_t measure(struct fs *fs, uint32_t first, uint64_t *position, struct array *spaces)
{
    TRY(volume_open(fs));
    err_t err = E_IO;
    for (struct retry retry = retry_for(PATIENCE); err && retry_again(&retry);)
        err = try_measure(fs, first, position, spaces);
    return err == E_NOT_FOUND ? E_IO : err;
}

err_t snapshots_measure(struct fs *fs, uint64_t *position, struct array *spaces)
{
    return measure(fs, 0, position, spaces);
}

err_t snapshots_measure_expiry(struct fs *fs, uint32_t first, struct array *spaces)
{
    struct array step = {0};
    uint64_t position = 0;
    err_t err;
    do {
        err = measure(fs, first, &position, &step);
        EACH (const struct fs_snapshot_space, space, step) {
            add_space(spaces, *space);
        }
    } while (!err && position);
    array_free(&step);
    return err;
}

/* A file system that has never had a snapshot does without their tasks. */
void snapshots_release(struct fs *fs)
{
    if (!fs->snapshots->has_tasks) {
        host_spawn(fs, release_task, NULL);
        host_spawn(fs, schedule_task, NULL);
    }
    fs->snapshots->has_tasks = fs->snapshots->has_garbage = true;
    host_wake(&fs->volume->changed);
}

bool snapshots_are_releasing(const struct fs *fs)
{
    return fs->snapshots->has_garbage || fs->snapshots->is_releasing;
}
