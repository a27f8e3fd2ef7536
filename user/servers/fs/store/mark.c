/* Detects a store that was rolled back, which nothing on its own disk can show. Raft keeps a mark for each store.
 *
 * 1. A mark is a stamp that was durable. A store whose stamp is below its mark has therefore forgotten something.
 * 2. Each mount starts a new series of stamps, above the mark, and marks it before the store serves. An image from
 *    before a mount is therefore always detected.
 * 3. The mark follows as soon as the store is quiet, and within MARK_INTERVAL if it is not. */
#include "store/store.h"

#define SERIES_BITS   40 /* the low bits of a stamp count the commits of one mount */
#define QUIET_TIME    (SECOND / 10)
#define MARK_COST     SECOND /* marks are this far apart on average, to spare Raft */
#define MARK_BURST    8u
#define MARK_INTERVAL (5 * SECOND)

static err_t put_mark(struct store *s)
{
    err_t err = host_mark_put(s->fs, s->id, s->durable_stamp);
    return err == E_FULL ? E_OK : err; /* a full key table must not stop /data */
}

err_t mark_check(struct store *s)
{
    uint64_t mark = 0;
    if (s->in_memory)
        return E_OK;
    err_t err = host_mark_get(s->fs, s->id, &mark);
    if (err && err != E_NOT_FOUND)
        return E_AGAIN;
    if (err && !s->state.volume)
        return E_OK;
    mark = max64(mark, s->durable_stamp); /* of this server's last mount */
    if (s->state.stamp < mark) {
        host_log(s->fs, "the data partition has lost acknowledged writes; was it restored from an older image?");
        doubt_everything(s);
    }
    s->state.stamp = ((max64(s->state.stamp, mark) >> SERIES_BITS) + 1) << SERIES_BITS;
    store_change_state(s);
    store_commit(s);
    return s->failed ? E_IO : put_mark(s) ? E_AGAIN : E_OK;
}

void mark_task(struct fs *fs)
{
    struct store *s = fs->replica.store;
    for (uint64_t marked = 0, paid_until = 0, stamp;;) {
        while (!s->format || s->in_memory || !s->state.volume || s->durable_stamp == marked)
            host_wait(&fs->replica.committed, DEADLINE_NEVER);
        uint64_t deadline = host_now() + MARK_INTERVAL;
        do {
            stamp = s->durable_stamp;
            pause_for(QUIET_TIME);
        } while ((s->durable_stamp != stamp && host_now() < deadline) ||
                 paid_until > host_now() + MARK_BURST * MARK_COST);
        paid_until = max64(paid_until, host_now()) + MARK_COST;
        stamp = s->durable_stamp;
        if (put_mark(s) == E_OK)
            marked = stamp;
    }
}
