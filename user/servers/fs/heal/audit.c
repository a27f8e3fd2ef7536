/* An audit is a slow full pass in the background, which finds garbage. A scrub also reads all data.
 *
 * 1. Both give way to repair, and continue afterwards. A scrub also continues after a restart.
 * 2. A scrub is never begun anew, so that it ends on a disk of any size. One that is requested meanwhile follows it.
 * 3. The next is due some time after the last has ended. For a scrub, that time includes restarts. */
#include "heal/sweep.h"
#include "store/drives.h"
#include "store/upkeep.h"

#define FIRST_AUDIT    (S_PER_MINUTE * NS_PER_S)
#define AUDIT_SLOWDOWN 4u
#define SCRUB_INTERVAL (7 * S_PER_DAY * NS_PER_S)

/* The calendar can be wrong, or not yet set. That delays a scrub by one interval at most. */
void audit_take_notes(struct audit *a, const struct pass_notes *notes)
{
    const uint64_t now = host_calendar_time();
    a->scrubbed_at = notes->scrubbed_at ? smaller(notes->scrubbed_at, now) : now;
    a->scrub_at = host_now() + larger(SCRUB_INTERVAL - smaller(now - a->scrubbed_at, SCRUB_INTERVAL), FIRST_AUDIT);
    if (!notes->is_scrubbing)
        return;
    a->is_running = a->scrubs = a->has_resumed = true;
    a->position = notes->scrub_position;
    a->pace = pace_from(notes->scrub_visited);
    a->damaged = notes->scrub_damaged;
}

void audit_give_notes(const struct audit *a, struct pass_notes *notes)
{
    notes->scrubbed_at = a->scrubbed_at;
    if (!a->scrubs)
        return;
    notes->is_scrubbing = true;
    notes->scrub_position = a->position;
    notes->scrub_visited = a->pace.visited;
    notes->scrub_damaged = a->damaged;
}

static void start(struct audit *a, bool scrubs)
{
    a->is_running = true;
    a->scrubs = scrubs;
    a->position = (struct sweep_state){0};
    a->pace = pace_from(0);
    a->damaged = a->resumes_at = 0;
    a->collected = a->drive->fs->drives[0].sweep.progress.collected;
    a->drive->sweep.audit_at = DEADLINE_NEVER;
    a->drive->sweep.wants_scrub &= !scrubs;
}

static void finish(struct audit *a)
{
    struct drive *drive = a->drive;
    drive->sweep.progress.damaged = larger(a->damaged, a->scrubs ? 0 : drive->sweep.progress.damaged);
    if (drive->sweep.progress.activity == FS_SCRUB)
        drive->sweep.progress.activity = FS_IDLE;
    drive->sweep.audited_at = host_now();
    drive->sweep.audit_at = smaller(drive->sweep.audit_at, host_now() + AUDIT_INTERVAL);
    if (a->scrubs) {
        a->scrubbed_at = host_calendar_time();
        a->scrub_at = host_now() + SCRUB_INTERVAL;
    }
    if (a->after_restart && drive->fs->drives[0].sweep.progress.collected != a->collected)
        sweep_broadcast(drive->fs, SWEEP_AUDIT); /* the other stores have more of it */
    a->after_restart &= a->has_resumed;
    a->is_running = a->scrubs = a->has_resumed = false;
}

static void take_step(struct audit *a)
{
    struct drive *drive = a->drive;
    struct sweep s = sweep_begin(drive);
    const uint64_t started = host_now();
    s.is_audit = true;
    s.scrubs = a->scrubs;
    s.collects_all = a->after_restart;
    if (a->scrubs && !drive->sweep.progress.activity)
        drive->sweep.progress.activity = FS_SCRUB;
    if (s.store && pass_advance(&s, &a->position, &a->pace) != E_OK) {
        a->resumes_at = host_now() + SWEEP_RETRY_DELAY;
        return;
    }
    a->damaged += s.damaged - s.unreadable;
    if (s.refused || (s.unreadable && !drive->sweep.unreadable))
        sweep_request_in(drive, SWEEP_FULL);
    a->resumes_at = a->scrubs ? 0 : host_now() + AUDIT_SLOWDOWN * (host_now() - started);
    if (!s.store || a->position.pass >= PASSES)
        finish(a);
}

struct audit audit_plan(struct drive *drive)
{
    drive->sweep.audit_at = host_now() + AUDIT_INTERVAL;
    drive->sweep.may_be_scrubbing = true;
    return (struct audit){.drive = drive, .scrub_at = host_now() + SCRUB_INTERVAL};
}

uint64_t audit_run(struct audit *a)
{
    struct drive *drive = a->drive;
    if (drive->replica.store && drive->replica.store->inherited) {
        drive->replica.store->inherited = false;
        drive->sweep.audit_at = smaller(drive->sweep.audit_at, host_now() + FIRST_AUDIT);
        a->after_restart = true;
    }
    if (!a->scrubs && (drive->sweep.wants_scrub || host_now() >= a->scrub_at))
        start(a, true);
    else if (!a->is_running && host_now() >= drive->sweep.audit_at)
        start(a, false);
    drive->sweep.may_be_scrubbing = a->scrubs;
    if (!a->is_running)
        return drive->sweep.audit_at;
    if (host_now() < a->resumes_at)
        return a->resumes_at;
    take_step(a);
    return 0;
}

err_t audit_find_scrub(struct fs *fs, bool *is_scrubbing)
{
    struct array survey = {0};
    const err_t err = survey_take(fs, &survey);
    *is_scrubbing = false;
    EACH (const struct surveyed, row, survey) {
        const struct report *report = &row->report;
        if (report->flags & REPORT_MOUNTED && !(report->flags & REPORT_CORRUPT))
            *is_scrubbing |= (report->flags & REPORT_SCRUBBING) != 0;
    }
    array_free(&survey);
    return err;
}
