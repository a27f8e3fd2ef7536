/* The life of a job whose tasks are members (sched_has_members). cuts.c saves them, and barriers.c takes their reports.
 *
 *   1. A *placement* gives every member an allocation. It begins only after all earlier allocations have ended.
 *   2. The members start or restore frozen. One commit, at BARRIER_RESUMED, ends the exactness and lets all of them
 * run.
 *   3. The first event that breaks the placement stops all members. A member that has ended waits, with TASK_LEAVING.
 *   4. The placement's *fate* is the gravest of these events. It is final once every allocation has ended, so the
 * result of a script counts only if every other node has outlived the script.
 *   5. The fate then applies to all rows. Either the members are placed again and continue, or the attempt ends and the
 *      restart policy decides. They continue if they have not run since their checkpoint, or if they are lost and have
 * a journal.
 *
 * One record holds the job's checkpoints and its fate, and is stored with each of its rows. The members' rows only
 * mirror it. So steps 1, 3 and 5 can span commits, and the next scheduler finishes them. */
#include "../private.h"

void members_mirror(struct sched_task *task)
{
    const struct sched_members *m = task->job->members;
    struct move_row *own = &task->move->row;
    if (task->row.state == TASK_ENDED)
        return;
    own->checkpoint = m->move.row.checkpoint;
    own->previous = m->move.row.previous;
    own->saved_s = m->move.row.saved_s;
    own->moves = m->move.row.moves;
    own->checkpoints = m->move.row.checkpoints;
    own->exact = m->move.row.exact;
    task->row.flags &= (uint8_t)~TASK_RESUMING;
    if (task_is_allocated(task) && m->phase == MEMBERS_STARTING && members_resume(m))
        task->row.flags |= TASK_RESUMING;
}

void members_store(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks; task; task = task->next)
        members_mirror(task);
    store_job(s, job);
}

void members_clear_reasons(struct sched_job *job)
{
    job->members->move.row.reason[0] = 0;
    for (struct sched_task *task = job->tasks; task; task = task->next)
        task->move->row.reason[0] = 0;
}

/* ---- 1. the placement ---- */

uint32_t members_begin(struct sched_job *job, uint32_t last_attempt)
{
    struct sched_members *m = job->members;
    ASSERT(m->phase == MEMBERS_WAITING && !job->allocated);
    const uint32_t attempt = m->keeps_attempt ? last_attempt : last_attempt + 1;
    m->phase = MEMBERS_STARTING;
    m->placement = job->allocations + 1;
    m->keeps_attempt = true;
    m->cuts = 0;
    if (!members_resume(m))
        reach_go_back(&m->move, 0);
    barriers_reset(job, BARRIER_NONE);
    return attempt;
}

/* Those with a target choose first, so that no other takes it. */
static bool choose_nodes(const struct sched *s, struct sched_job *job, struct sched_demand *demand, bool with_target)
{
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if ((task->move->target != 0) != with_target)
            continue;
        task->move->next_node = moves_choose_node(s, task, demand);
        if (!task->move->next_node)
            return false;
        demand->own[task->move->next_node - 1]++;
    }
    return true;
}

struct node_set sched_member_nodes(const struct sched *s)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (n, &s->known)
        for (const struct sched_task *task = s->on_node[n - 1]; task; task = task->next_on_node)
            if (task->job->members)
                node_set_add(&nodes, n);
    return nodes;
}

/* The nodes that its members have left because they are drained, or shut down. */
static struct node_set abandoned_nodes(const struct sched_job *job)
{
    struct node_set nodes = {0};
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->move->row.wish == WISH_DRAIN || task->move->has_to_leave)
            node_set_add(&nodes, task->row.node);
    return nodes;
}

/* A rolling upgrade or reboot would stop the job once for each node. It has already passed the nodes that have
 * registered last, and those have the highest fences. */
static struct node_set newest_nodes(const struct sched *s, const struct sched_demand *demand,
                                    struct node_set candidates, uint32_t count)
{
    struct node_set nodes = {0};
    while (count && !node_set_is_empty(&candidates)) {
        uint32_t newest = node_set_next(&candidates, 0);
        EACH_NODE_OF (n, &candidates)
            if (s->fences[n - 1] > s->fences[newest - 1])
                newest = n;
        node_set_remove(&candidates, newest);
        if (sched_is_member(s, newest) && sched_fit(&s->nodes[newest - 1], demand) == SCHED_FITS) {
            node_set_add(&nodes, newest);
            count--;
        }
    }
    return nodes;
}

bool members_choose_nodes(const struct sched *s, struct sched_job *job, const struct sched_demand *given)
{
    struct sched_demand demand;
    const struct node_set abandoned = abandoned_nodes(job);
    sched_demand_copy(&demand, given);
    if (!node_set_is_empty(&abandoned))
        demand.preferred = newest_nodes(s, &demand, nodes_except(s, &abandoned), job->count);
    return choose_nodes(s, job, &demand, true) && choose_nodes(s, job, &demand, false);
}

struct node_set members_other_cpu(const struct sched *s, const struct sched_job *job)
{
    struct node_set nodes = s->known;
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        if (task->before && task->before->move->row.cpu_features == task->move->row.cpu_features)
            continue;
        const struct node_set own = moves_other_cpu(s, job, task);
        node_set_intersect(&nodes, &own);
    }
    return nodes;
}

/* ---- 2. running ---- */

static void let_run(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    struct move_row *saved = &m->move.row;
    if (members_resume(m))
        reach_go_back(&m->move, saved->checkpoint);
    if (saved->checkpoint)
        saved->moves++;
    m->phase = MEMBERS_RUNNING;
    m->journal = members_number(m, 0);
    saved->exact = m->goes_back = false;
    m->move.tries = 0;
    members_clear_reasons(job);
    cuts_begin(s, job);
    members_store(s, job);
}

/* ---- 3 and 4. the fate ---- */

/* The culprit's attempt will have this end. */
static void note_fate(struct sched_members *m, enum members_fate fate, uint32_t culprit, uint32_t cause, uint32_t code)
{
    if (fate <= m->fate)
        return;
    m->fate = (uint8_t)fate;
    m->culprit = culprit;
    m->cause = (uint8_t)cause;
    m->code = code;
}

static void break_placement(struct sched *s, struct sched_job *job, enum members_fate fate, uint32_t culprit,
                            uint32_t cause, uint32_t code)
{
    note_fate(job->members, fate, culprit, cause, code);
    store_job(s, job);
}

void members_give_way(struct sched *s, const struct sched_task *preempted)
{
    break_placement(s, preempted->job, FATE_LOST, preempted->row.rank, TASK_NOT_SAVED, 0);
}

/* A member that only holds its node may end with status 0, as in any allocation. */
static enum members_fate fate_of_own_end(const struct task_row *row)
{
    if (row->cause != EXIT_EXITED || row->code)
        return FATE_FAILED;
    return row->rank == 0 ? FATE_SUCCEEDED : FATE_OPEN;
}

static enum members_fate fate_before_running(const struct sched_task *task)
{
    const struct task_row *row = &task->row;
    const bool resumes = members_resume(task->job->members);
    if (row->cause == TASK_NOT_STARTED || row->cause == TASK_NO_INPUT)
        return resumes ? FATE_NOT_RESTORED : FATE_FAILED;
    if (row->cause == TASK_NOT_RESTORED)
        return FATE_NOT_RESTORED;
    if (row->stop || row->cause == TASK_MOVED || row->cause == EXIT_NODE_LOST)
        return FATE_WITHDRAWN;
    return resumes ? FATE_NOT_RESTORED : fate_of_own_end(row);
}

static enum members_fate fate_of(const struct sched *s, const struct sched_task *task)
{
    const struct sched_members *m = task->job->members;
    const struct task_row *row = &task->row;
    if (row->stop == TASK_STOP_REQUEUE)
        return FATE_REQUEUED;
    if (row->cause == TASK_UNRESTORABLE)
        return FATE_UNRESTORABLE;
    if (m->phase == MEMBERS_STARTING)
        return fate_before_running(task);
    if (m->move.row.exact)
        return FATE_WITHDRAWN;
    if (is_loss(row->cause) || task_was_crowded_out(s, task))
        return FATE_LOST;
    if (row->stop && row->stop != TASK_STOP_PREEMPT)
        return FATE_OPEN;
    return row->cause == TASK_MOVED ? FATE_LOST : fate_of_own_end(row);
}

void members_note_end(struct sched *s, struct sched_task *task)
{
    struct task_row *row = &task->row;
    const enum members_fate fate = fate_of(s, task);
    if (fate == FATE_LOST && row->cause == TASK_MOVED) /* its node shut down while the others were thawed */
        row->cause = EXIT_NODE_LOST;
    note_fate(task->job->members, fate, row->rank, row->cause, row->code);
    row->flags = (uint8_t)((row->flags & ~TASK_RESUMING) | TASK_LEAVING);
    task_set_state(s, task, TASK_WAITING);
    store_task(s, task);
}

/* A damaged checkpoint sends all members to the previous one. */
static void review_trouble(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    struct move_row *saved = &m->move.row;
    const uint64_t previous = saved->previous;
    if (m->trouble == TROUBLE_DAMAGE && !previous) {
        break_placement(s, job, FATE_UNRESTORABLE, m->troubled, TASK_UNRESTORABLE, LOSS_DAMAGED);
        return;
    }
    if (m->trouble == TROUBLE_DAMAGE) {
        moves_forget(saved);
        saved->checkpoint = previous;
    }
    note_fate(m, FATE_NOT_RESTORED, m->troubled, TASK_NOT_RESTORED, 0);
    members_store(s, job);
}

/* What breaks a placement although no member has ended. */
static void review_requests(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    const bool is_starting = m->phase == MEMBERS_STARTING;
    bool is_unwanted = job->suspended;
    uint32_t placed = 0;
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        if (task_is_allocated(task) || member_awaits_fate(task))
            placed++;
        if (task_is_allocated(task) && task->row.stop == TASK_STOP_REQUEUE && m->fate < FATE_REQUEUED)
            break_placement(s, job, FATE_REQUEUED, task->row.rank, EXIT_KILLED, 0);
        is_unwanted |= task_is_allocated(task) && task->row.stop;
    }
    if (m->fate)
        return;
    if (job->failed) /* a row is damaged */
        break_placement(s, job, FATE_FAILED, NO_RANK, 0, 0);
    else if (is_starting && m->trouble)
        review_trouble(s, job);
    else if (is_starting && (is_unwanted || placed < job->count))
        break_placement(s, job, FATE_WITHDRAWN, NO_RANK, 0, 0);
}

static bool continues(const struct sched_job *job)
{
    const struct sched_members *m = job->members;
    if (job->failed)
        return false;
    if (m->fate == FATE_LOST)
        return job->spec.checkpoint_ms != 0;
    return m->fate == FATE_WITHDRAWN || m->fate == FATE_NOT_RESTORED;
}

/* Members that have left end by themselves. */
static void stop_members(struct sched *s, struct sched_job *job)
{
    const struct sched_members *m = job->members;
    enum task_stop reason = TASK_STOP_GANG;
    if (m->fate == FATE_REQUEUED)
        reason = TASK_STOP_REQUEUE;
    else if (continues(job))
        reason = TASK_STOP_ROLLBACK;
    if (reason == TASK_STOP_ROLLBACK && m->phase == MEMBERS_RUNNING && m->move.row.exact)
        return;
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (!task_is_allocated(task))
            continue;
        if (task->row.stop == TASK_STOP_PREEMPT) /* its node would wait for a cut */
            task->row.stop = TASK_STOP_NONE;
        task_request_stop(s, task, reason);
    }
}

/* ---- 5. applying it ---- */

static void blame(const struct sched_members *m, struct task_row *row, enum task_stop others)
{
    if (row->rank != m->culprit) {
        row->stop = (uint8_t)others;
        return;
    }
    row->stop = TASK_STOP_NONE;
    row->cause = m->cause;
    row->code = m->code;
}

static void continue_member(struct sched *s, struct sched_task *task)
{
    const struct sched_members *m = task->job->members;
    uint64_t delay_ms = 0;
    if (m->fate == FATE_NOT_RESTORED)
        delay_ms = moves_restore_delay_ms(m->move.tries);
    if (m->fate == FATE_LOST)
        blame(m, &task->row, TASK_STOP_ROLLBACK);
    if (m->fate == FATE_LOST && ran_out_of_node_memory(&task->row))
        delay_ms = task_note_eviction(task);
    task_requeue(s, task, delay_ms);
}

static void conclude_member(struct sched *s, struct sched_task *task)
{
    const struct sched_members *m = task->job->members;
    struct task_row *row = &task->row;
    if (m->fate == FATE_SUCCEEDED) {
        row->stop = TASK_STOP_NONE;
        row->cause = EXIT_EXITED;
        row->code = 0;
    } else if (m->fate == FATE_REQUEUED) {
        row->stop = TASK_STOP_REQUEUE;
    } else {
        blame(m, row, TASK_STOP_GANG);
    }
    task_conclude(s, task);
}

static void apply_fate(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    struct move_row *saved = &m->move.row;
    const bool goes_on = continues(job);
    if (!goes_on) {
        if (saved->checkpoint)
            s->garbage++;
        moves_forget(saved);
        m->goes_back = m->keeps_attempt = false;
    } else if (m->fate == FATE_LOST) {
        m->goes_back = true;
        m->keeps_attempt = saved->checkpoint != 0;
    } else if (m->fate == FATE_NOT_RESTORED) {
        moves_note_failed_restore(&m->move);
    }
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        members_mirror(task);
        if (!member_awaits_fate(task))
            continue;
        task->row.flags &= (uint8_t)~TASK_LEAVING;
        if (goes_on)
            continue_member(s, task);
        else
            conclude_member(s, task);
    }
    m->phase = MEMBERS_WAITING;
    m->fate = FATE_OPEN;
    store_job(s, job);
    job_finish_if_done(s, job);
}

void members_review(struct sched *s, struct sched_job *job)
{
    struct sched_members *m = job->members;
    if (m->phase == MEMBERS_WAITING)
        return;
    if (!job->stopped)
        review_requests(s, job);
    if (m->phase == MEMBERS_RUNNING)
        cuts_review(s, job);
    else if (members_are_intact(job) && barrier_is_complete(job, BARRIER_RESUMED))
        let_run(s, job);
    m->trouble = NO_TROUBLE;
    if (job->stopped)
        return;
    if (!job->allocated)
        apply_fate(s, job);
    else if (m->fate)
        stop_members(s, job);
}

/* Without their record, nothing is known of the members that run. */
void members_loaded(struct sched_job *job)
{
    struct sched_members *m = job->members;
    if (m->phase != MEMBERS_WAITING || !job->allocated)
        return;
    m->phase = MEMBERS_RUNNING;
    note_fate(m, FATE_UNRESTORABLE, 0, TASK_UNRESTORABLE, LOSS_DAMAGED);
}

/* ---- for `job why` ---- */

static const struct sched_task *slowest_member(const struct sched_job *job)
{
    const struct sched_task *slowest = job->tasks;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->move->barrier < slowest->move->barrier)
            slowest = task;
    return slowest;
}

bool members_reason(const struct sched_job *job, char *to, uint32_t capacity)
{
    const struct sched_members *m = job->members;
    if (m->fate == FATE_LOST && continues(job) && !job->stopped) {
        const char *event = m->cause == TASK_NOT_SAVED ? "preempted" : "lost";
        const char *goal = m->move.row.checkpoint ? "checkpoint" : "start";
        base_format(to, capacity, "rank %u was %s, so all ranks go back to their %s", m->culprit, event, goal);
        return true;
    }
    if (m->phase != MEMBERS_STARTING || !members_are_intact(job))
        return false;
    const struct task_row *slowest = &slowest_member(job)->row;
    base_format(to, capacity, "all ranks wait for rank %u to %s on node %u", slowest->rank,
                members_resume(m) ? "be restored" : "start", slowest->node);
    return true;
}
