/* What a store tells a survey about itself. */
#include "store/free_space.h"
#include "store/grantor.h"
#include "store/replica.h"
#include "store/scratch.h"
#include "store/upkeep.h"

static struct report identify(const struct store *s)
{
    const struct fs *fs = s->fs;
    struct report report = {s->id, s->state.volume, (fs->drive_count - 1) << REPORT_MORE_DRIVES_SHIFT, 0,
                            s->drive->sweep.progress};
    report.flags |= (s->in_memory ? REPORT_IN_MEMORY : 0) | (s->is_drained ? REPORT_DRAINED : 0);
    report.row.node = fs->node;
    memcpy(report.row.domain, fs->domain, sizeof fs->domain);
    return report;
}

static struct buffer *with_disk_name(const struct store *s, struct report report)
{
    const char *name = host_disk_name(s->fs, s->drive->index);
    const uint64_t lent_bytes = scratch_lent_bytes(s);
    struct buffer *trailer = buffer_join((struct slice){name, strlen(name) + 1}, SLICE_OF(lent_bytes));
    struct buffer *reply = buffer_join(SLICE_OF(report), buffer_slice(trailer));
    buffer_drop(trailer);
    return reply;
}

struct buffer *report_stall(const struct store *s, enum report_trailer trailer)
{
    const struct report report = identify(s);
    if (trailer == TRAILER_DISK)
        return with_disk_name(s, report);
    return buffer_join(SLICE_OF(report), NO_BYTES);
}

static void add_activity(const struct store *s, struct report *report)
{
    const struct drive *drive = s->drive;
    if (!report->row.activity)
        report->row.seconds_left = 0;
    if (drive->sweep.wanted || s->fs->rpc->missed_write)
        report->row.activity = FS_REPAIR;
    if (drive->sweep.wants_scrub && !report->row.activity)
        report->row.activity = FS_SCRUB;
    if (report->row.activity && !drive->sweep.progress.activity) /* it has not begun; the figure is an earlier pass's */
        report->row.visited = 0;
    const bool awaits_leases = s->fs->roster && roster_changing(s->fs->roster) && grantor_has_older_leases(drive);
    if (!s->state.doubt_count && !awaits_leases)
        report->swept_epoch = drive->sweep.swept_epoch;
    if (doubt_overlaps(s, (struct doubt){TABLE_REGISTERS, 0, UINT64_MAX}))
        report->flags |= REPORT_IN_DOUBT;
    if (drive->sweep.unreadable || (s->state.doubt_count && drive->sweep.refetch_stuck))
        report->flags |= REPORT_STUCK;
    if (s->fs->upkeep->is_releasing(s->fs))
        report->flags |= REPORT_RELEASING;
    if (drive->sweep.is_leading)
        report->flags |= REPORT_LEADING;
    if (drive->sweep.wants_scrub || drive->sweep.may_be_scrubbing)
        report->flags |= REPORT_SCRUBBING;
}

struct buffer *report_make(struct store *s, bool is_corrupt, enum report_trailer trailer)
{
    struct buffer *roster = s->format && trailer != TRAILER_DISK ? store_load_roster(s) : NULL;
    const struct usage usage = s->format ? s->format->usage(s) : (struct usage){0};
    struct report report = identify(s);
    add_activity(s, &report);
    report.flags |= (s->format ? REPORT_MOUNTED : 0) | (is_corrupt ? REPORT_CORRUPT : 0);
    report.flags |= s->format && reserve_is_reached(s) ? REPORT_LOW_SPACE : 0;
    report.flags |= scratch_lent_bytes(s) ? REPORT_LENDS : 0;
    report.row.total_bytes = usage.total_bytes;
    report.row.free_bytes = usage.free_bytes;
    report.row.registers = usage.registers;
    report.row.chunks = usage.chunks;
    struct buffer *reply =
        trailer == TRAILER_DISK ? with_disk_name(s, report) : buffer_join(SLICE_OF(report), buffer_slice(roster));
    buffer_drop(roster);
    return reply;
}
