/* Cuts. A *cut* is one try to save all members of a job (members.c). It takes three commits at any size.
 *
 *   1. The first commit gives the cut a number that no other has had. Then the nodes are told.
 *   2. The members pass BARRIER_COPIED and BARRIER_FROZEN, so all senders are saved before any receiver.
 *   3. At BARRIER_CAPTURED, the checksums of their streams must cancel. The second commit names the cut as the journal.
 *      A member that has arrived there thaws only with the journal of an answer, so all that run have the same one.
 *   4. They pass BARRIER_WRITTEN, and member 0 writes the manifest.
 *   5. At BARRIER_SAVED, the third commit makes the cut the job's checkpoint. If the members are to leave, they have
 *      stayed frozen, and it is exact.
 *
 * Any trouble, any end of an allocation and any failover before step 5 abandons the cut. That a cut is open is not
 * stored, so only the scheduler that has opened one can commit it.
 *
 * A node saves one task at a time, and members wait for each other meanwhile. So two cuts that shared nodes could
 * deadlock, and a node has at most one open cut. The job that has waited longest goes next. */
#include "../private.h"

#include <base/compare.h>

#define AGAIN_MS     1000u /* after a lasting trouble; it doubles */
#define AGAIN_MAX_MS 30000u
#define REPEATS_MAX  5u /* after brief troubles in a row */

static uint64_t interval_ms(const struct sched_job *job)
{
    return task_spec(job->tasks)->checkpoint_ms;
}

void cuts_begin(const struct sched *s, struct sched_job *job)
{
    job->members->timing = (struct sched_cut_timing){.due_ms = s->now_ms + interval_ms(job)};
}

static struct sched_task *preempted_member(const struct sched_job *job)
{
    struct sched_task *task = job->tasks;
    while (task && !(task_is_allocated(task) && task->row.stop == TASK_STOP_PREEMPT))
        task = task->next;
    return task;
}

/* ---- the end of a cut ---- */

static uint64_t back_off(const struct sched *s, uint32_t *failures)
{
    const uint64_t ms = (uint64_t)AGAIN_MS << *failures;
    if (ms < AGAIN_MAX_MS)
        (*failures)++;
    return s->now_ms + smaller(ms, AGAIN_MAX_MS);
}

/* Whoever waits for a member to leave reads that member's row. */
static void refuse_to_leave(struct sched *s, struct sched_job *job, const char *reason)
{
    struct sched_members *m = job->members;
    char text[MOVE_REASON_MAX + 1];
    base_format(text, sizeof text, "it waits for rank %u: %s", m->troubled, reason);
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        task->move->has_to_leave = false;
        if (!task->move->row.wish)
            continue;
        const bool is_known = task->move->row.refused && !task->move->target;
        moves_note_refusal(s, task, task->row.rank == m->troubled ? reason : text);
        if (!is_known)
            store_task(s, task);
    }
    m->timing.leave_ms = back_off(s, &m->timing.refusals);
    m->timing.is_refused = true;
}

static void fail_cut(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    struct sched_task *culprit = task_find(job, m->troubled), *preempted = preempted_member(job);
    const struct sched_cut cut = m->cut;
    ASSERT(cut.number && culprit);
    char reason[MOVE_REASON_MAX + 1];
    m->cut = (struct sched_cut){0};
    if (m->trouble == TROUBLE_BRIEF && m->timing.repeats++ < REPEATS_MAX)
        return;
    m->timing.repeats = 0;
    base_format(reason, sizeof reason, "%s", m->trouble_reason);
    members_clear_reasons(job);
    base_format(m->move.row.reason, sizeof m->move.row.reason, "rank %u: %s", m->troubled, reason);
    base_format(culprit->move->row.reason, sizeof reason, "%s", reason);
    overdue_note(s, culprit, MOVE_SKIPPED);
    if (cut.leaves)
        refuse_to_leave(s, job, reason);
    else
        m->timing.due_ms = back_off(s, &m->timing.skips);
    if (cut.force && preempted)
        members_give_way(s, preempted);
}

static void commit_cut(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    const bool is_leaving = m->cut.leaves;
    ASSERT(m->cut.number && !m->trouble && members_are_intact(job));
    moves_note_checkpoint(s, job->tasks, &m->move.row, m->cut.number);
    m->move.row.exact = is_leaving;
    m->cut = (struct sched_cut){0};
    m->timing.due_ms = s->now_ms + interval_ms(job);
    m->timing.repeats = m->timing.skips = 0;
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        struct move_row *own = &task->move->row;
        overdue_note(s, task, MOVE_SAVED);
        if (is_leaving)
            own->refused = false;
        if (!own->refused)
            own->reason[0] = 0;
    }
    members_store(s, job);
}

void cuts_review(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    if (!members_are_intact(job)) {
        const struct sched_task *preempted = preempted_member(job);
        m->cut = (struct sched_cut){0};
        if (preempted && !m->fate && !job->stopped) /* a member has ended, so no cut can follow */
            members_give_way(s, preempted);
    }
    if (!m->cut.number)
        return;
    const bool is_captured = barrier_is_complete(job, BARRIER_CAPTURED);
    if (is_captured && m->checksum && !m->trouble)
        barriers_note_trouble(m, 0, TROUBLE_BRIEF, "connections between the members keep changing");
    if (m->trouble) {
        fail_cut(s, job);
        return;
    }
    if (is_captured && m->journal != m->cut.number) {
        m->journal = m->cut.number;
        store_job(s, job);
    }
    if (barrier_is_complete(job, BARRIER_SAVED))
        commit_cut(s, job);
}

/* ---- turns ---- */

/* A new request to leave is tried at once. One that has to be met resets connections, which costs the job less than
 * it would lose otherwise. */
static struct sched_cut cut_to_leave(const struct sched *s, const struct sched_job *job)
{
    struct sched_cut cut = {0};
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const struct move_row *own = &task->move->row;
        const bool has_to = task->row.stop == TASK_STOP_PREEMPT || task->move->has_to_leave;
        cut.leaves |= has_to || (own->wish && (!own->refused || s->now_ms >= job->members->timing.leave_ms));
        cut.force |= has_to || (own->wish && own->force);
    }
    return cut.leaves ? cut : (struct sched_cut){0};
}

/* Since when the job has wanted a cut, in the order of turns. NEVER_MS: it wants none. */
static uint64_t wanted_since(const struct sched *s, const struct sched_job *job)
{
    const struct sched_members *m = job->members;
    if (m->phase != MEMBERS_RUNNING || !members_are_intact(job) || m->move.row.exact || m->cut.number)
        return NEVER_MS;
    if (cut_to_leave(s, job).leaves)
        return 0;
    return interval_ms(job) && m->timing.due_ms <= s->now_ms ? m->timing.due_ms + 1 : NEVER_MS;
}

static bool goes_first(const struct sched_job *other, const struct sched_job *job)
{
    if (!other->members || other == job)
        return false;
    const uint64_t others_ms = other->members->timing.wanted_ms, own_ms = job->members->timing.wanted_ms;
    return other->members->cut.number || others_ms < own_ms || (others_ms == own_ms && other->id < job->id);
}

static bool has_turn(const struct sched *s, const struct sched_job *job)
{
    for (const struct sched_task *member = job->tasks; member; member = member->next)
        for (const struct sched_task *task = s->on_node[member->row.node - 1]; task; task = task->next_on_node)
            if (goes_first(task->job, job))
                return false;
    return true;
}

static void open_cut(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    ASSERT(!m->cut.number && m->phase == MEMBERS_RUNNING && !m->move.row.exact);
    m->cut = cut_to_leave(s, job);
    m->cut.number = members_number(m, ++m->cuts);
    m->timing.is_refused = false;
    barriers_reset(job, BARRIER_RESUMED);
    store_job(s, job);
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        task_announce(s, task);
        node_set_add(&s->batch.changed_nodes, task->row.node);
    }
}

void cuts_grant_turns(struct sched *s)
{
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queue[i]->members)
            s->queue[i]->members->timing.wanted_ms = wanted_since(s, s->queue[i]);
    for (uint32_t i = 0; i < s->queue_count; i++) {
        struct sched_job *job = s->queue[i];
        if (job->members && job->members->timing.wanted_ms != NEVER_MS && has_turn(s, job))
            open_cut(s, job);
    }
}
