/* Has the process server stop the programs whose flock has lost its grant.
 *
 * The end of the node's lease takes all grants, and the lease task reports them before it takes a new lease. A single
 * grant can also be revoked, and a server may have no lease to lose. So a task checks the grants too. */
#include "server/server.h"

#include <os/fence.h>
#include <os/flocks.h>

#define CHECK_NS NS_PER_S

struct flocked_file {
    uint64_t badge;
    uint64_t reported; /* the fence of the last grant whose loss was reported */
};

static struct array files;    /* of struct flocked_file */
static struct mutex checking; /* meanwhile `files` only grows, unless the holder changes it */
static bool is_watching;
static bool has_killed; /* since the lease last ended */

/* The fence is 0 if it has no flock. */
static struct grant grant_of(const struct opener *o)
{
    EACH (const struct range_lock, own, o->file->locks) {
        if (own->opener != o->id || own->owner != FILE_LOCK_FLOCK)
            continue;
        EACH (const struct file_grant, held, o->file->grants) {
            if (held->grant.fence == own->grant)
                return held->grant;
        }
    }
    return (struct grant){0};
}

static struct flocked_file *file_at(size_t index)
{
    return (struct flocked_file *)files.at + index;
}

/* The kernel marks the grants of an ended lease one by one, so they are not asked about then. */
static void check_file(size_t index, bool has_lease_ended)
{
    const struct opener *o = badge_opener(file_at(index)->badge);
    const struct grant grant = grant_of(o);
    uint64_t until_ns;
    if (!grant.fence || grant.fence == file_at(index)->reported)
        return;
    if (!has_lease_ended && os_fence_until(grant.handle, DEADLINE_NEVER, &until_ns) != E_STALE_FENCE)
        return;
    file_at(index)->reported = grant.fence;
    const uint64_t badge = o->id;
    const uint32_t user = o->user;
    tasks_unlock();
    const bool had_holders = os_report_lost_flock(fs_endpoint, badge, user);
    tasks_lock();
    has_killed |= had_holders;
}

static void check_all(bool has_lease_ended)
{
    size_t kept = 0;
    mutex_lock(&checking);
    for (size_t i = 0; i < files.bytes / sizeof(struct flocked_file); i++) {
        if (!badge_opener(file_at(i)->badge))
            continue;
        check_file(i, has_lease_ended);
        *file_at(kept++) = *file_at(i);
    }
    files.bytes = kept * sizeof(struct flocked_file);
    mutex_unlock(&checking);
}

static void watch_task(void *unused)
{
    while (files.bytes) {
        pause_for(CHECK_NS);
        check_all(false);
    }
    is_watching = false;
}

err_t lost_flocks_watch(uint64_t badge)
{
    if (!is_watching && task_start(watch_task, NULL) != E_OK)
        return E_FULL;
    is_watching = true;
    const struct flocked_file file = {.badge = badge};
    array_add(&files, SLICE_OF(file));
    return E_OK;
}

bool host_stop_flock_holders(struct fs *fs)
{
    check_all(true);
    const bool has_stopped = has_killed;
    has_killed = false;
    return has_stopped;
}
