/* This file detects that a store was rolled back, for example to an older image of its disk. Nothing on that disk
 * can show it, so the evidence is kept in Raft.
 *
 * A store's *stamp* rises with each sync that changes a record. Its *mark* is a stamp that is saved in the
 * cluster's key table. The high bits of a stamp are its *series*.
 *
 * 1. A mark is a stamp that was durable. A store that mounts with a stamp below its mark has therefore forgotten
 *    something, and doubts all its registers and chunks (doubt.c).
 * 2. Each mount starts a new series above the mark, and marks it before the store serves. An image from before a
 *    mount is therefore detected.
 * 3. The mark follows the stamp when the store is quiet, or after MARK_INTERVAL if it stays busy. The mark comes
 *    later if the store has used up its share of the node's rate of marks.
 * 4. A proposer asks for the mark at once if a forgotten vote could change its outcome (quorum/rollback.c). Other
 *    votes are on all replicas. Catch-up restores those, since a comparison also waits for the mark.
 * 5. A proposer may raise the mark of a store that does not reach Raft. No write lowers a mark.
 *
 * A store needs no mark if it is in memory or has never been a member of a roster. If the key table is too full for
 * the mark, the store logs that and serves without this protection. */
#include "store/drives.h"
#include "store/store.h"

#define QUIET_TIME    (NS_PER_S / 10)
#define MARK_COST     NS_PER_S /* a node's marks are this far apart on average, to spare Raft */
#define MARK_BURST    8u
#define MARK_INTERVAL (2 * NS_PER_S)

struct marked {
    uint64_t store, stamp;
};

err_t mark_raise(struct fs *fs, uint64_t store, uint64_t stamp, uint64_t *revision)
{
    for (uint64_t mark = 0; mark < stamp;) {
        err_t err = host_mark_put(fs, store, stamp, revision);
        if (err != E_CONFLICT)
            return err;
        *revision = 0;
        err = host_mark_get(fs, store, &mark, revision);
        TRY(err == E_NOT_FOUND ? E_OK : err);
    }
    return E_OK;
}

static err_t put_mark(struct store *s)
{
    err_t err = mark_raise(s->fs, s->id, s->durable_stamp, &s->mark_revision);
    if (err == E_FULL && !s->cannot_mark)
        host_log_warning(s->fs,
                         "the cluster's key table is full, so a rollback of the data partition would go unnoticed");
    s->cannot_mark = err == E_FULL;
    return err == E_FULL ? E_OK : err; /* a full key table must not stop /data */
}

err_t mark_check(struct store *s)
{
    uint64_t mark = 0;
    if (s->in_memory)
        return E_OK;
    err_t err = host_mark_get(s->fs, s->id, &mark, &s->mark_revision);
    if (err && err != E_NOT_FOUND)
        return E_AGAIN;
    if (err && !s->state.volume)
        return E_OK;
    mark = larger(mark, s->durable_stamp); /* of this server's last mount */
    if (s->state.stamp < mark) {
        host_log_event(s->fs, LOG_EVENT_STORE_SUSPECT, LOG_SEVERITY_ERROR,
                       "the data partition has lost acknowledged writes; was it restored from an older image?");
        doubt_everything(s);
    }
    s->state.stamp = ((larger(s->state.stamp, mark) >> SERIES_BITS) + 1) << SERIES_BITS;
    store_change_state(s);
    store_sync(s);
    if (s->failed)
        return E_IO;
    ASSERT(s->durable_stamp == s->state.stamp);
    return put_mark(s) ? E_AGAIN : E_OK;
}

void mark_then_reply(struct drive *drive, struct envelope *reply)
{
    queue_push(&drive->replica.unmarked, reply);
    host_wake(&drive->replica.synced);
    host_wake(&drive->replica.mark_wanted);
}

/* Blocks. `paid_until` is the time up to which earlier marks have used the allowance. */
static void await_quiet(const struct store *s, uint64_t paid_until)
{
    uint64_t deadline = host_now() + MARK_INTERVAL;
    while (!s->drive->replica.unmarked.first) {
        uint64_t stamp = s->durable_stamp;
        host_wait(&s->drive->replica.mark_wanted, host_now() + QUIET_TIME);
        if ((s->durable_stamp == stamp || host_now() >= deadline) && paid_until <= host_now() + MARK_BURST * MARK_COST)
            return;
    }
}

static bool needs_mark(const struct store *s, struct marked marked)
{
    return !s->in_memory && s->state.volume && (s->id != marked.store || s->durable_stamp != marked.stamp);
}

void mark_task(struct fs *fs, void *argument)
{
    struct drive *drive = argument;
    struct store *s = drive->replica.store;
    struct marked marked = {0};
    for (uint64_t paid_until = 0;;) {
        while (!drive->replica.unmarked.first && !(s->format && needs_mark(s, marked)))
            host_wait(&drive->replica.synced, DEADLINE_NEVER);
        await_quiet(s, paid_until);
        struct queue replies = drive->replica.unmarked;
        struct marked next = {s->id, s->durable_stamp};
        drive->replica.unmarked = (struct queue){0};
        if (!replies.first)
            paid_until = larger(paid_until, host_now()) + MARK_COST * drive->fs->drive_count;
        err_t err = E_OK;
        if (needs_mark(s, marked))
            err = put_mark(s);
        if (!err)
            marked = next;
        for (struct envelope *reply = queue_pop(&replies); reply; reply = queue_pop(&replies)) {
            if (err)
                rpc_make_reply(reply, E_AGAIN, NULL);
            rpc_send(drive->fs, reply);
        }
    }
}
