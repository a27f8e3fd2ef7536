/* Takes the hourly and daily snapshots, and expires those and temporary ones. The lowest-numbered node that is up does
 * it. A snapshot is named after its hour or day, so it is harmless if two nodes do. */
#include "files/history/frozen.h"
#include "heal/heal.h"
#include "snapshots/catalog.h"
#include "snapshots/rotation.h"
#include "snapshots/shortage.h"

#include <base/format.h>
#include <time.h>

#define TICK         (5 * NS_PER_S)
#define RETRY_DELAY  (600 * NS_PER_S)
#define UNUSED_LIMIT (60 * NS_PER_S)

struct unused {
    uint32_t epoch;
    uint64_t since;
};

struct schedule {
    struct fs *fs;
    struct array unused; /* temporary snapshots */
    struct shortages shortages;
    uint64_t retry_at;
    bool has_reported_skip;
};

static void report(struct fs *fs, const char *name, const char *what)
{
    host_log_event(fs, LOG_EVENT_SNAPSHOT, LOG_SEVERITY_WARNING, "snapshot: %s %s", name, what);
}

static bool leads(struct fs *fs)
{
    struct array nodes = {0};
    bool is_lowest = host_nodes(fs, &nodes) == E_OK;
    EACH (const struct node_state, node, nodes) {
        is_lowest &= !node->up || node->node >= fs->node;
    }
    array_free(&nodes);
    return is_lowest;
}

static uint32_t count_scheduled(const struct roster *roster)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < roster->snapshots.count; i++)
        if (roster->snapshots.at[i].kind == FS_SNAPSHOT_HOURLY || roster->snapshots.at[i].kind == FS_SNAPSHOT_DAILY)
            count++;
    return count;
}

static bool has_room_for_snapshot(const struct roster *roster, const struct array *survey)
{
    EACH (const struct surveyed, row, *survey) {
        if (members_find(&roster->target, row->report.store) && row->report.row.total_bytes &&
            free_space_left(survey_space(row), FOR_NEW_SNAPSHOT) < 0)
            return false;
    }
    return true;
}

static const char *explain(err_t err)
{
    if (err == E_RANGE)
        return "was not taken: there are too many snapshots";
    if (err == E_FULL)
        return "was not taken: the cluster's tables are full";
    return err == E_BUSY ? "was not taken: /data has a file named " FS_SNAPSHOTS_NAME
                         : "was not taken: too few stores answer";
}

static void take_if_due(struct schedule *s, enum fs_snapshot_kind kind, bool has_room)
{
    char name[FS_SNAPSHOT_NAME_MAX + 1];
    const time_t now = (time_t)(host_calendar_time() / NS_PER_S);
    struct tm t;
    uint32_t epoch;
    gmtime_r(&now, &t);
    (void)strftime(name, sizeof name, kind == FS_SNAPSHOT_HOURLY ? "hourly-%Y-%m-%d-%H" : "daily-%Y-%m-%d", &t);
    if (roster_snapshot_named(s->fs->roster, name) || host_now() < s->retry_at)
        return;
    if (!has_room && !s->has_reported_skip)
        report(s->fs, name, "and later ones are not taken while /data is nearly full");
    s->has_reported_skip = !has_room;
    err_t err = E_OK;
    if (has_room)
        err = snapshot_create(s->fs, name, kind, &epoch);
    if (err && err != E_EXISTS) {
        report(s->fs, name, explain(err));
        s->retry_at = host_now() + RETRY_DELAY;
    }
    if (has_room && !err && rotation_ends_with_a_jump(&s->fs->roster->snapshots, kind))
        report(s->fs, name, "follows a gap or a change of the date, so it replaces no older snapshot");
}

/* A schedule that is switched off removes nothing. */
static void rotate(struct schedule *s, enum fs_snapshot_kind kind, uint32_t kept, bool has_room)
{
    if (!kept)
        return;
    take_if_due(s, kind, has_room);
    const uint32_t expired = rotation_find_expired(&s->fs->roster->snapshots, kind, kept);
    if (expired)
        (void)snapshot_remove(s->fs, expired);
}

static void follow_schedule(struct schedule *s)
{
    struct fs *fs = s->fs;
    struct array survey = {0}, expiring = {0};
    const uint32_t count = count_scheduled(fs->roster);
    if (!count)
        s->shortages = (struct shortages){0};
    if (!count && !fs->roster->snapshots.hourly && !fs->roster->snapshots.daily)
        return;
    if (survey_take(fs, &survey) == E_OK && count)
        shortages_review(fs, &s->shortages, &survey, &expiring);
    EACH (const struct fs_snapshot, snapshot, expiring) {
        if (snapshot_remove(fs, snapshot->epoch) == E_OK)
            report(fs, snapshot->name, "expired early, because /data is nearly full");
    }
    const bool has_room = has_room_for_snapshot(fs->roster, &survey);
    array_free(&survey);
    array_free(&expiring);
    rotate(s, FS_SNAPSHOT_DAILY, fs->roster->snapshots.daily, has_room);
    rotate(s, FS_SNAPSHOT_HOURLY, fs->roster->snapshots.hourly, has_room);
}

static bool is_open(struct fs *fs, uint32_t epoch)
{
    struct array open = {0};
    const uint64_t root = alias_of(epoch, ROOT_INODE);
    find_open_inodes(fs, SLICE_OF(root), &open);
    const bool is_found = open.bytes > 0;
    array_free(&open);
    return is_found;
}

static void expire_temporary(struct schedule *s)
{
    struct array before = s->unused;
    s->unused = (struct array){0};
    for (uint32_t i = 0; i < s->fs->roster->snapshots.count; i++) {
        struct unused unused = {s->fs->roster->snapshots.at[i].epoch, host_now()};
        if (s->fs->roster->snapshots.at[i].kind != FS_SNAPSHOT_TEMPORARY || is_open(s->fs, unused.epoch))
            continue;
        EACH (const struct unused, known, before) {
            if (known->epoch == unused.epoch)
                unused.since = known->since;
        }
        array_add(&s->unused, SLICE_OF(unused));
        if (host_now() - unused.since >= UNUSED_LIMIT)
            (void)snapshot_remove(s->fs, unused.epoch);
    }
    array_free(&before);
}

void schedule_task(struct fs *fs, void *unused)
{
    for (struct schedule s = {.fs = fs};; pause_for(TICK)) {
        if (!leads(fs) || roster_refresh(fs) != E_OK) {
            array_free(&s.unused);
            s.shortages = (struct shortages){0};
            continue;
        }
        follow_schedule(&s);
        expire_temporary(&s);
    }
}
