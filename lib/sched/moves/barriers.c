/* The barriers of a placement (members.c) and of a cut (cuts.c).
 *
 *   1. A report only notes how far a member has come. It stores nothing, and the next pass acts on it.
 *   2. An answer follows from the state alone. The host gives it only while that state is committed.
 *   3. A member repeats its report until it is answered, and a report implies the earlier ones. So a new scheduler
 * learns where the members of a placement stand. */
#include "../private.h"

void barriers_reset(struct sched_job *job, enum barrier passed)
{
    struct sched_members *m = job->members;
    memset(m->arrived, 0, sizeof m->arrived);
    m->checksum = 0;
    for (struct sched_task *task = job->tasks; task; task = task->next)
        task->move->barrier = (uint8_t)passed;
}

bool barrier_is_complete(const struct sched_job *job, enum barrier barrier)
{
    return job->members->arrived[barrier] == job->count;
}

void barriers_note_trouble(struct sched_members *m, uint32_t rank, enum member_trouble trouble, const char *reason)
{
    m->trouble = (uint8_t)trouble;
    m->troubled = rank;
    base_format(m->trouble_reason, sizeof m->trouble_reason, "%.*s", (int)MOVE_REASON_MAX, reason);
}

static struct sched_task *member_of(const struct sched *s, const struct barrier_report *report)
{
    struct sched_task *task = moves_find(s, report->node, report->fence, report->job, report->allocation);
    return task && task->job->members ? task : NULL;
}

/* Whether the report is about the placement or the cut for which the members now wait. */
static bool is_current(const struct sched_job *job, const struct barrier_report *report)
{
    const struct sched_members *m = job->members;
    if (report->barrier <= BARRIER_RESUMED)
        return m->phase == MEMBERS_STARTING && members_are_intact(job);
    return m->cut.number && m->cut.number == report->cut;
}

/* False: an earlier member has derived the job's secret from another key, so the two could not connect. */
static bool note_key(struct sched_members *m, uint64_t key_id)
{
    if (!m->arrived[BARRIER_RESUMED])
        m->checksum = key_id;
    return m->checksum == key_id;
}

bool sched_barrier_report(struct sched *s, const struct barrier_report *report)
{
    ASSERT(report->barrier < BARRIERS && report->trouble <= TROUBLE_DAMAGE);
    struct sched_task *task = member_of(s, report);
    if (!task)
        return false;
    struct sched_members *m = task->job->members;
    if (report->barrier == BARRIER_NONE) {
        task->move->has_to_leave = report->has_to_leave;
        return report->has_to_leave;
    }
    if (!is_current(task->job, report))
        return false;
    if (report->trouble) {
        barriers_note_trouble(m, task->row.rank, report->trouble, report->reason);
        if (m->phase == MEMBERS_STARTING)
            base_format(task->move->row.reason, sizeof task->move->row.reason, "%s", m->trouble_reason);
        return true;
    }
    if (report->barrier == BARRIER_RESUMED && !note_key(m, report->checksum)) {
        barriers_note_trouble(m, task->row.rank, TROUBLE_LASTING, "the cluster key has changed meanwhile");
        return true;
    }
    if (report->barrier == BARRIER_CAPTURED && task->move->barrier < BARRIER_CAPTURED)
        m->checksum ^= report->checksum;
    bool completes = false;
    while (task->move->barrier < report->barrier) {
        m->arrived[++task->move->barrier]++;
        completes |= barrier_is_complete(task->job, task->move->barrier);
    }
    return completes;
}

static enum barrier_verdict verdict_of(const struct sched_job *job, const struct barrier_report *report)
{
    const struct sched_members *m = job->members;
    const enum barrier barrier = report->barrier;
    if (barrier == BARRIER_NONE)
        return VERDICT_PASSED;
    if (!is_current(job, report)) {
        const bool is_committed =
            barrier <= BARRIER_RESUMED ? m->phase == MEMBERS_RUNNING : m->move.row.checkpoint == report->cut;
        return is_committed ? VERDICT_PASSED : VERDICT_ABANDONED;
    }
    if (barrier == BARRIER_RESUMED || barrier == BARRIER_SAVED)
        return VERDICT_WAITING;
    if (barrier >= BARRIER_CAPTURED && m->journal != report->cut)
        return VERDICT_WAITING;
    return barrier_is_complete(job, barrier) ? VERDICT_PASSED : VERDICT_WAITING;
}

err_t sched_barrier_answer(const struct sched *s, const struct barrier_report *report, struct barrier_answer *answer)
{
    const struct sched_task *task = member_of(s, report);
    if (!task)
        return E_CONFLICT;
    const struct sched_members *m = task->job->members;
    if (report->barrier > BARRIER_RESUMED && report->cut > members_number(m, m->cuts))
        return E_AGAIN; /* a later scheduler has opened it */
    *answer = (struct barrier_answer){.placement = members_number(m, 0),
                                      .journal = m->journal,
                                      .checkpoint = m->move.row.checkpoint,
                                      .previous = m->move.row.previous,
                                      .cut = m->cut.number,
                                      .verdict = (uint8_t)verdict_of(task->job, report),
                                      .exact = m->move.row.exact,
                                      .leaves = m->cut.leaves,
                                      .force = m->cut.force,
                                      .is_refused = m->timing.is_refused};
    memcpy(answer->reason, m->move.row.reason, sizeof answer->reason);
    return E_OK;
}
