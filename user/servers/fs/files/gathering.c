/* Gathers the syncs of a node, so that they share commits and flushes. A close is a sync too.
 *
 * The syncs of one file share a commit, as gathering.h says. Those of different files can share only their flushes, and
 * wait for each other in a *round*:
 *
 * 1. A sync waits only while many files have buffered writes, and only if syncs have come together just before. So a
 *    lone writer never waits, and neither do a few.
 * 2. A round lasts while each sync follows the previous one within the time of a commit, up to ROUND_COMMITS such
 * times.
 * 3. The rounds serve one user at a time. The syncs of others pass them. */
#include "files/file.h"

#define SIBLINGS_MIN   8u /* files that have buffered writes, and do not wait in the round */
#define ROUND_COMMITS  8u
#define ROUND_TIME_MAX (HEDGE_DELAY / 2)

static void await_syncs_of_file(struct file *file)
{
    const uint32_t batches = file->batches;
    const uint64_t deadline = host_now() + file->syncs.patience;
    file->arrivals++;
    while (file->batches == batches && !file->is_committing && file->arrivals < file->syncs.expected &&
           host_now() < deadline)
        host_wait(&file->batch_ended, deadline);
}

static void await_round(struct files *files)
{
    struct sync_rounds *rounds = &files->rounds;
    const uint32_t number = rounds->number;
    if (!rounds->waiting++)
        rounds->limit_at = host_now() + smaller(ROUND_COMMITS * rounds->commit_time, ROUND_TIME_MAX);
    rounds->ends_at = smaller(host_now() + rounds->commit_time, rounds->limit_at);
    while (rounds->number == number && host_now() < rounds->ends_at &&
           files->unsynced >= rounds->waiting + SIBLINGS_MIN)
        host_wait(&rounds->ended, rounds->ends_at);
    if (rounds->number != number)
        return;
    rounds->had_company = rounds->waiting > 1;
    rounds->waiting = 0;
    rounds->number++;
    host_wake(&rounds->ended);
}

struct gathered_sync sync_gather(struct file *file, uint32_t user)
{
    struct sync_rounds *rounds = &file->fs->files->rounds;
    if (file->commit_at)
        await_syncs_of_file(file);
    if (!file->commit_at || (rounds->syncs && rounds->user != user))
        return (struct gathered_sync){0};
    const bool has_company = rounds->user == user && (rounds->syncs || rounds->had_company);
    rounds->user = user;
    rounds->syncs++;
    rounds->had_company = false;
    if (has_company)
        await_round(file->fs->files);
    return (struct gathered_sync){.is_counted = true, .began_at = host_now()};
}

void sync_end(struct fs *fs, struct gathered_sync sync)
{
    struct sync_rounds *rounds = &fs->files->rounds;
    if (!sync.is_counted)
        return;
    ASSERT(rounds->syncs > rounds->waiting);
    rounds->syncs--;
    rounds->commit_time = host_now() - sync.began_at;
}
