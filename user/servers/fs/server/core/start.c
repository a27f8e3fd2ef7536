/* Gives each module its state, and each layer what it needs from those above. Starts the background tasks. */
#include "files/accounts/reservations.h"
#include "files/accounts/usage.h"
#include "files/history/versions.h"
#include "files/joint/joint.h"
#include "files/lending/lending.h"
#include "files/names/touches.h"
#include "heal/heal.h"
#include "journal/journal.h"
#include "mappings/mapped.h"
#include "quorum/broadcast.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "quorum/lease.h"
#include "quorum/queues.h"
#include "server/core/core.h"
#include "snapshots/catalog.h"
#include "store/drives.h"
#include "store/grantor.h"
#include "store/upkeep.h"

#define CREATE(state) ((state) = allocate(sizeof *(state)))

static const struct upkeep upkeep = {.sweep_task = sweep_task,
                                     .upgrade_task = upgrade_task,
                                     .mend_task = mend_task,
                                     .disk_added = manager_tell,
                                     .release_versions = snapshots_release,
                                     .is_releasing = snapshots_are_releasing,
                                     .item_of_value = usage_of_value};
static const struct versioning_hooks versioning = {.decode = versions_decode,
                                                   .sees = versions_sees,
                                                   .plan = versions_plan,
                                                   .are_kept = versions_are_kept,
                                                   .await_cut = snapshots_await_cut};
static const struct lease_users lease_users = {.withdraw = lending_withdraw, .withdraw_all = lending_withdraw_all};
static const struct journaling journaling = {
    .contents = journal_contents, .watch_space = journal_watch_space, .give_way = journal_give_way};
static const struct mapping_hooks mapped = {.catch_up = mapping_catch_up,
                                            .written = mapping_written,
                                            .resized = mapping_resized,
                                            .lose_writes = mapping_lose_writes,
                                            .note = mapping_note,
                                            .add_dirty = mapping_add_dirty,
                                            .commit_dirty = mapping_commit_dirty,
                                            .leave_dirty = mapping_leave_dirty,
                                            .is_of_task = mapping_is_of_task,
                                            .is_dirty_in = mapping_is_dirty_in};

static void start_tasks(struct fs *fs)
{
    host_spawn(fs, lease_task, NULL);
    host_spawn(fs, manager_task, NULL);
    EACH_DRIVE (drive, fs) {
        host_spawn(fs, sweep_task, drive);
    }
    host_spawn(fs, reaper_task, NULL);
    host_spawn(fs, write_back_task, NULL);
}

static bool may_have_dropped_snapshots(const struct roster *old, const struct roster *roster)
{
    if (!old || !old->snapshots.epochs)
        return roster->snapshots.epochs > 0;
    return roster->snapshots.count < old->snapshots.count || roster->snapshots.epochs > old->snapshots.epochs + 1;
}

static void follow_roster(struct fs *fs, const struct roster *old)
{
    leases_end_reliance(fs);
    lease_end_if_unavailable(fs);
    sweep_request(fs, SWEEP_CATCH_UP);
    manager_request_review(fs);
    if (!old)
        start_tasks(fs);
    if (may_have_dropped_snapshots(old, fs->roster))
        snapshots_release(fs);
}

void fs_create(struct fs *fs)
{
    CREATE(fs->rpc);
    CREATE(fs->volume);
    CREATE(fs->granted);
    CREATE(fs->mender);
    CREATE(fs->ids);
    CREATE(fs->lease);
    CREATE(fs->relay);
    CREATE(fs->queues);
    CREATE(fs->probes);
    CREATE(fs->registers);
    CREATE(fs->held);
    CREATE(fs->chunks);
    CREATE(fs->reaper);
    CREATE(fs->files);
    CREATE(fs->joint);
    CREATE(fs->runs);
    CREATE(fs->order);
    CREATE(fs->touches);
    CREATE(fs->transactions);
    CREATE(fs->accounts);
    CREATE(fs->space);
    CREATE(fs->lending);
    CREATE(fs->mappings);
    CREATE(fs->manager);
    CREATE(fs->snapshots);
    list_init(&fs->files->active);
    list_init(&fs->chunks->window);
    lending_start(fs);
    fs->drives = allocate(DRIVES_MAX * sizeof *fs->drives);
    fs->rpc->serve = dispatch_request;
    fs->volume->create = volume_create;
    fs->volume->adopted = follow_roster;
    fs->space->read_status = inspect_status;
    fs->upkeep = &upkeep;
    fs->versioning = &versioning;
    fs->lease_users = &lease_users;
    fs->journaling = &journaling;
    fs->naming = &journal_naming;
    fs->mapped = &mapped;
}

void fs_init(struct fs *fs, uint32_t node, const char *domain)
{
    fs->node = node;
    fs->incarnation = host_random() | 1;
    fs->last_token = host_random() >> 2;
    fs->started_at = host_now();
    fs->runs->own = (struct arbiter_name){(uint16_t)node, (uint32_t)fs->incarnation};
    fs->lease->tenure = 1;
    drive_add(fs);
    if (domain)
        strncpy(fs->domain, domain, sizeof fs->domain - 1);
}
