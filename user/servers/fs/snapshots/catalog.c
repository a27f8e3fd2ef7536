/* The roster lists the snapshots, so a server knows all of them up to its epoch. Taking one costs two epochs:
 *
 * 1. An epoch names itself as `pending`. A server proposes no change that a snapshot would show while one is pending.
 * 2. A member of every majority saves that epoch, so no change of an earlier one can gain a quorum any more.
 * 3. An epoch adds the snapshot, if it is still the pending one. Changes go on, under the new cut.
 *
 * So no change after the cut precedes one before it, even if their programs talk to each other by other means.
 * Whoever has waited too long for step 3 calls the snapshot off. */
#include "snapshots/catalog.h"
#include "files/names/paths.h"
#include "heal/heal.h"

#define CUT_PATIENCE (3 * NS_PER_S)
#define CUT_POLL     (NS_PER_S / 5) /* a node without a store is not told of new epochs */
#define RANGES_MAX   (1u << 29)
#define RANGES_SPARE (1u << 18) /* for the incremental backups that follow a restored one */

/* E_AGAIN: `next` is to be published. Anything else is the result. */
typedef err_t roster_edit(struct roster *next, void *context);

/* After a publication with an unknown outcome, the edit must recognize its own work. */
static err_t edit_roster(struct fs *fs, roster_edit *edit, void *context)
{
    struct roster *next = allocate(sizeof *next);
    err_t err = E_AGAIN;
    for (struct retry retry = retry_for(PATIENCE); err == E_AGAIN && retry_again(&retry);) {
        if (roster_refresh(fs) != E_OK)
            continue;
        *next = *fs->roster;
        next->epoch++;
        next->snapshots.epochs++;
        err = edit(next, context);
        if (err == E_AGAIN) {
            err = roster_publish(fs, next);
            if (err && err != E_FULL)
                err = E_AGAIN;
        }
    }
    release(next);
    return err == E_AGAIN ? E_IO : err;
}

static err_t call_off(struct roster *next, void *epoch)
{
    if (next->snapshots.pending != *(const uint32_t *)epoch)
        return E_OK;
    next->snapshots.pending = 0;
    return E_AGAIN;
}

err_t snapshots_await_cut(struct fs *fs)
{
    for (uint32_t pending = fs->roster->snapshots.pending; pending; pending = fs->roster->snapshots.pending) {
        const uint64_t deadline = host_now() + CUT_PATIENCE;
        while (fs->roster->snapshots.pending == pending && host_now() < deadline) {
            host_wait(&fs->volume->changed, host_now() + CUT_POLL);
            if (fs->roster->snapshots.pending == pending)
                (void)roster_refresh(fs);
        }
        if (fs->roster->snapshots.pending == pending && edit_roster(fs, call_off, &pending) != E_OK)
            return E_IO;
    }
    return E_OK;
}

static err_t begin(struct roster *next, void *context)
{
    struct fs_snapshot *snapshot = context;
    if (roster_snapshot_named(next, snapshot->name))
        return E_EXISTS;
    if (next->snapshots.count == FS_SNAPSHOTS_MAX)
        return E_RANGE;
    if (next->snapshots.pending)
        return E_CONFLICT;
    snapshot->epoch = next->snapshots.pending = next->epoch;
    snapshot->created_ns = host_calendar_time();
    return E_AGAIN;
}

static err_t finish(struct roster *next, void *context)
{
    const struct fs_snapshot *snapshot = context;
    if (next->snapshots.pending != snapshot->epoch)
        return roster_snapshot(next, snapshot->epoch) ? E_OK : E_CONFLICT;
    ASSERT(next->snapshots.count < FS_SNAPSHOTS_MAX && roster_cut(next) < snapshot->epoch);
    next->snapshots.pending = 0;
    next->snapshots.at[next->snapshots.count++] = *snapshot;
    return E_AGAIN;
}

static bool has_saved(const struct call *call, const struct member *member, uint32_t epoch)
{
    struct report report;
    if (call->err || !slice_get(buffer_slice(call->reply), &report, sizeof report) || report.store != member->store)
        return false;
    struct roster *saved = roster_decode(slice_from(buffer_slice(call->reply), sizeof report));
    const bool is_current = saved && saved->epoch >= epoch;
    release(saved);
    return is_current;
}

/* Step 2. It does not wait for a silent store that it can do without. */
static bool close_earlier_epochs(struct fs *fs, uint32_t epoch)
{
    struct members *members = memcpy(allocate(sizeof *members), &fs->roster->current, sizeof *members);
    struct call *calls = allocate(members->count * sizeof *calls);
    struct buffer *roster = roster_encode(fs->roster);
    struct event answered = {0};
    bool is_open[FS_MEMBERS_MAX] = {0}, waits = true;
    for (uint32_t i = 0; i < members->count; i++) {
        is_open[i] = !members->at[i].abandoned;
        rpc_start(fs, &calls[i], &answered, members->at[i].node,
                  (struct rpc_header){.op = RPC_REPORT, .store = members->at[i].store}, roster);
    }
    const uint64_t deadline = host_now() + CUT_PATIENCE;
    while (waits && members_have_majority(members, is_open) && host_now() < deadline) {
        host_wait(&answered, deadline);
        waits = false;
        for (uint32_t i = 0; i < members->count; i++) {
            is_open[i] = is_open[i] && !has_saved(&calls[i], &members->at[i], epoch);
            waits |= calls[i].pending;
        }
    }
    const bool is_closed = !members_have_majority(members, is_open);
    for (uint32_t i = 0; i < members->count; i++)
        rpc_end(fs, &calls[i]);
    buffer_drop(roster);
    release(calls);
    release(members);
    return is_closed;
}

/* E_CONFLICT: another snapshot came in between, or this one was called off. */
static err_t try_create(struct fs *fs, struct fs_snapshot *snapshot)
{
    TRY(snapshots_await_cut(fs));
    TRY(edit_roster(fs, begin, snapshot));
    err_t err = E_IO;
    if (close_earlier_epochs(fs, snapshot->epoch))
        err = edit_roster(fs, finish, snapshot);
    if (err)
        (void)edit_roster(fs, call_off, &snapshot->epoch);
    return err;
}

static bool is_valid_name(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-+:@";
    const size_t length = strspn(name, allowed);
    return length && length <= FS_SNAPSHOT_NAME_MAX && !name[length] && name[0] != '.' && name[0] != '-';
}

/* A real entry hides the snapshots. */
static err_t require_unhidden(struct fs *fs)
{
    uint64_t inode, link;
    const err_t err = entry_find(fs, ROOT_INODE, FS_SNAPSHOTS_NAME, &inode, &link);
    if (err != E_NO_ENTRY)
        return err ? E_IO : E_BUSY;
    return E_OK;
}

err_t snapshot_create(struct fs *fs, const char *name, enum fs_snapshot_kind kind, uint32_t *epoch)
{
    struct fs_snapshot snapshot = {.kind = kind};
    if (!is_valid_name(name) || kind < FS_SNAPSHOT_MANUAL || kind > FS_SNAPSHOT_TEMPORARY)
        return E_INVALID;
    memcpy(snapshot.name, name, strlen(name) + 1);
    TRY(require_unhidden(fs));
    err_t err = E_CONFLICT;
    for (struct retry retry = retry_for(PATIENCE); err == E_CONFLICT && retry_again(&retry);)
        err = try_create(fs, &snapshot);
    *epoch = snapshot.epoch;
    return err == E_CONFLICT ? E_IO : err;
}

static err_t make_manual(struct roster *next, void *context)
{
    const struct fs_snapshot *wanted = context, *named = roster_snapshot_named(next, wanted->name);
    if (named && named->epoch != wanted->epoch)
        return E_EXISTS;
    if (!wanted->epoch || (named && named->kind == FS_SNAPSHOT_MANUAL))
        return E_OK;
    const struct fs_snapshot *found = roster_snapshot(next, wanted->epoch);
    if (!found)
        return E_NO_ENTRY;
    struct fs_snapshot *kept = &next->snapshots.at[found - next->snapshots.at];
    kept->kind = FS_SNAPSHOT_MANUAL;
    memcpy(kept->name, wanted->name, sizeof kept->name);
    next->snapshots.pending = 0; /* it may have the same name, and begins again */
    return E_AGAIN;
}

err_t snapshot_keep(struct fs *fs, uint32_t epoch, const char *name)
{
    struct fs_snapshot wanted = {.epoch = epoch};
    if (!is_valid_name(name))
        return E_INVALID;
    memcpy(wanted.name, name, strlen(name) + 1);
    TRY(volume_open(fs));
    return edit_roster(fs, make_manual, &wanted);
}

static err_t drop(struct roster *next, void *epoch)
{
    struct snapshots *all = &next->snapshots;
    const struct fs_snapshot *found = roster_snapshot(next, *(const uint32_t *)epoch);
    if (!found)
        return E_OK;
    const size_t index = (size_t)(found - all->at);
    memmove(&all->at[index], found + 1, (--all->count - index) * sizeof *found);
    return E_AGAIN;
}

err_t snapshot_remove(struct fs *fs, uint32_t epoch)
{
    return edit_roster(fs, drop, &epoch);
}

static err_t set_counts(struct roster *next, void *context)
{
    const uint32_t *counts = context;
    if (next->snapshots.hourly == counts[0] && next->snapshots.daily == counts[1])
        return E_OK;
    next->snapshots.hourly = counts[0];
    next->snapshots.daily = counts[1];
    return E_AGAIN;
}

err_t snapshots_set_schedule(struct fs *fs, uint32_t hourly, uint32_t daily)
{
    if ((uint64_t)hourly + daily > FS_SCHEDULED_MAX)
        return E_RANGE;
    TRY(hourly || daily ? require_unhidden(fs) : volume_open(fs));
    return edit_roster(fs, set_counts, (uint32_t[]){hourly, daily});
}

static err_t raise_first_range(struct roster *next, void *context)
{
    const uint32_t *last_range = context;
    if (next->snapshots.first_range > *last_range)
        return E_OK;
    next->snapshots.first_range = *last_range + RANGES_SPARE;
    return E_AGAIN;
}

/* The survey tells the nodes without a store. */
err_t snapshots_reserve_ranges(struct fs *fs, uint32_t last_range)
{
    struct array survey = {0};
    TRY(last_range < RANGES_MAX ? require_unhidden(fs) : E_RANGE);
    TRY(edit_roster(fs, raise_first_range, &last_range));
    const err_t err = survey_take_all(fs, &survey, NULL);
    array_free(&survey);
    return err;
}
