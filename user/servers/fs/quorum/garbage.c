/* Fills the reaper's queues, and waits for them to drain. */
#include "quorum/garbage.h"
#include "quorum/register.h"

#define BACKLOG_ITEMS 1024u

static void hurry(struct fs *fs)
{
    fs->reaper->is_urgent = true;
    host_wake(&fs->reaper->work);
}

void reaper_add(struct fs *fs, struct garbage garbage)
{
    if (fs->reaper->queue.bytes >= REAPER_ITEMS_MAX * sizeof garbage)
        return;
    if ((garbage.kind != GARBAGE_TRANSACTION && garbage.kind != GARBAGE_SPARE) ||
        fs->reaper->queue.bytes >= REAPER_BATCH_ITEMS * sizeof garbage)
        hurry(fs);
    else if (!fs->reaper->queue.bytes)
        host_wake(&fs->reaper->work);
    array_add(&fs->reaper->queue, SLICE_OF(garbage));
    fs->reaper->queued++;
}

struct garbage garbage_of(struct superseded chunk)
{
    return (struct garbage){GARBAGE_CHUNKS, chunk.id, chunk.is_shallow ? 0 : chunk.level};
}

void reaper_add_shared(struct fs *fs, const struct shared_garbage *shared)
{
    if (fs->reaper->shared.bytes >= REAPER_ITEMS_MAX * sizeof *shared)
        return;
    array_add(&fs->reaper->shared, SLICE_OF(*shared));
    fs->reaper->queued++;
    hurry(fs);
}

void reaper_add_superseded(struct fs *fs, const struct value *written, struct superseded chunk, bool may_be_kept)
{
    const struct shared_garbage shared = {written->id, written->birth_epoch, written->versions.bytes > 0,
                                          may_be_kept ? written->history.version : 0, chunk};
    if (shared.has_versions || may_be_kept)
        reaper_add_shared(fs, &shared);
    else
        reaper_add(fs, garbage_of(chunk));
}

void reaper_resume(struct fs *fs)
{
    EACH (const struct garbage, garbage, fs->reaper->postponed) {
        reaper_add(fs, *garbage);
    }
    array_free(&fs->reaper->postponed);
}

static void wait_for(struct fs *fs, uint64_t finished)
{
    if (fs->reaper->finished < finished && fs->reaper->queue.bytes)
        hurry(fs);
    for (uint64_t deadline = host_now() + PATIENCE / 2; fs->reaper->finished < finished && host_now() < deadline;)
        host_wait(&fs->reaper->progress, deadline);
}

void reaper_flush(struct fs *fs)
{
    wait_for(fs, fs->reaper->queued);
}

void reaper_throttle(struct fs *fs)
{
    wait_for(fs, fs->reaper->queued - smaller(fs->reaper->queued, BACKLOG_ITEMS));
}
