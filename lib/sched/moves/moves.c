/* Tasks that move. A move is the end of one allocation and the start of another, with a checkpoint in between.
 * A task that has a node to go to first tries to do without one (direct.c).
 *
 *   1. The scheduler sets TASK_LEAVING, or preempts the task. Its node freezes and saves it.
 *   2. MOVE_LEFT makes the checkpoint exact. Only a refusal of it lets the node thaw the task.
 *   3. The allocation ends, by its node's report or with its node. The task is queued again.
 *   4. The next allocation has TASK_RESUMING. Its node restores the task, frozen.
 *   5. MOVE_RESUMED ends the exactness. Only then does the node thaw the task.
 *
 * So a task is either running in one allocation or is an exact checkpoint, whatever fails in between. A checkpoint that
 * is not exact is used only for a job with `checkpoint_ms`, whose journal undoes what the task has done since.
 * Without any checkpoint, steps 4 and 5 take such a task back to its start, and begin its next attempt.
 *
 * A task that cannot go back exactly ends as TASK_UNRESTORABLE, and its restart policy decides.
 *
 * The members of a job get their wishes to leave here, but take these steps together (members.c). */
#include "../private.h"

#define RESTORE_AGAIN_MS  500u /* doubles with each failure */
#define RESTORE_DOUBLINGS 6u
#define CROWDED_MS        5000u  /* before a task leaves a node for balance */
#define BALANCE_AGAIN_MS  60000u /* for one task */

struct move_row sched_move_row(const struct sched_task *task)
{
    struct move_row row = task->move->row;
    row.rank = task->row.rank;
    row.node = task->row.node;
    row.state = task->row.state;
    row.target = task->move->target < UINT8_MAX ? (uint8_t)task->move->target : UINT8_MAX;
    return row;
}

void moves_forget(struct move_row *move)
{
    move->checkpoint = move->previous = move->saved_s = 0;
    move->exact = false;
}

/* ---- placement ---- */

/* The high half covers only the features that programs can use. */
static uint32_t digest_of(const struct sched *s, uint32_t node)
{
    const uint64_t both = s->cpu_features[node - 1];
    return (uint32_t)(both >> 32 ? both >> 32 : both);
}

static bool has_digest(const struct sched *s, uint32_t node, uint32_t digest)
{
    const uint64_t both = s->cpu_features[node - 1];
    return digest == (uint32_t)both || (both >> 32 && digest == both >> 32);
}

struct node_set moves_other_cpu(const struct sched *s, const struct sched_job *job, const struct sched_task *task)
{
    struct node_set nodes = {0};
    for (const struct sched_task *t = job->spec.movable && !task ? job->tasks : NULL; t && !task; t = t->next)
        task = task_is_saved(t) ? t : NULL;
    if (!task)
        return nodes;
    EACH_NODE_OF (n, &s->known)
        if (!has_digest(s, n, task->move->row.cpu_features))
            node_set_add(&nodes, n);
    return nodes;
}

uint32_t moves_choose_node(const struct sched *s, const struct sched_task *task, const struct sched_demand *given)
{
    const uint32_t target = task->move->target;
    struct sched_demand demand;
    sched_demand_copy(&demand, given);
    demand.other_cpu = moves_other_cpu(s, task->job, task);
    demand.disliked = task->row.cause == TASK_NOT_RESTORED ? task->row.node : 0;
    if (target && !s->error && sched_fit(&s->nodes[target - 1], &demand) == SCHED_FITS)
        return target;
    const uint32_t node = choose_node(s, task->job, &demand);
    node_set_add(&demand.set_aside, demand.disliked);
    const uint32_t other = demand.disliked ? choose_node(s, task->job, &demand) : 0;
    return other ? other : node;
}

void moves_demand(const struct sched *s, const struct sched_task *task, struct sched_demand *demand)
{
    demand_of(s, task_is_superseded(task) ? &task->job->spec : task_spec(task), task->job, demand);
    demand->other_cpu = moves_other_cpu(s, task->job, task);
    demand->held = demand->limited = (struct node_set){0};
}

void moves_settle(const struct sched *s, struct sched_task *task, bool has_moved)
{
    struct move_row *move = &task->move->row;
    move->wish = move->force = move->refused = 0;
    task->move->has_to_leave = false;
    task->move->target = 0;
    task->move->balance_ms = has_moved ? s->now_ms + BALANCE_AGAIN_MS : 0;
}

/* Whether the journal has changes that the task would make again. */
static bool was_cut_off(const struct sched_task *task)
{
    const uint32_t cause = task->row.cause;
    return task->job->spec.checkpoint_ms && (cause == EXIT_NODE_LOST || cause == TASK_NOT_SAVED ||
                                             cause == TASK_NOT_RESTORED || ran_out_of_node_memory(&task->row));
}

bool moves_allocate(const struct sched *s, struct sched_task *task, uint32_t node)
{
    struct move_row *move = &task->move->row;
    if (task_is_superseded(task))
        moves_forget(move);
    if (!move->checkpoint)
        *move = (struct move_row){
            .cpu_features = digest_of(s, node), .moves = move->moves, .checkpoints = move->checkpoints};
    moves_settle(s, task, move->checkpoint);
    if (task->job->members)
        return members_resume(task->job->members);
    if (!move->checkpoint && !was_cut_off(task))
        reach_go_back(task->move, 0);
    return move->checkpoint || was_cut_off(task);
}

/* ---- the end of an allocation ---- */

bool moves_is_wanted(const struct sched_task *task)
{
    const struct sched_job *job = task->job;
    const bool is_replaced = job->successor && job->successor->row.rank == task->row.rank;
    return !job->stopped && task->row.rank < job->next_rank && !is_replaced &&
           (!task->row.stop || task->row.stop == TASK_STOP_PREEMPT);
}

/* A preemption alone queues a task again only if it has lost nothing by it. A node that has terminated the task reports
 * TASK_NOT_SAVED. */
static void settle_preemption(struct sched_task *task)
{
    const struct move_row *move = &task->move->row;
    struct task_row *row = &task->row;
    const bool is_intact = move->exact || row->flags & TASK_RESUMING || row->cause == TASK_MOVED;
    if (is_intact && row->cause != TASK_UNRESTORABLE)
        return;
    if (move->refused && !moves_is_wanted(task))
        return;
    row->stop = TASK_STOP_NONE;
}

void moves_note_failed_restore(struct sched_move *move)
{
    if (move->tries < RESTORE_DOUBLINGS)
        move->tries++;
}

uint64_t moves_restore_delay_ms(uint32_t tries)
{
    return tries ? RESTORE_AGAIN_MS << (tries - 1) : 0;
}

bool moves_continue(struct sched *s, struct sched_task *task, uint64_t *delay_ms)
{
    struct move_row *move = &task->move->row;
    struct task_row *row = &task->row;
    const bool was_resuming = row->flags & TASK_RESUMING, was_asked = row->cause == TASK_MOVED;
    if (row->stop == TASK_STOP_PREEMPT)
        settle_preemption(task);
    const bool was_interrupted =
        row->cause == EXIT_NODE_LOST || row->cause == TASK_NOT_SAVED || row->stop == TASK_STOP_PREEMPT;
    const bool has_journal = task_spec(task)->checkpoint_ms;
    const bool resumes = move->exact || was_resuming || (has_journal && was_interrupted);
    const bool continues = moves_is_wanted(task) && row->cause != TASK_UNRESTORABLE && (resumes || was_asked);
    const bool has_failed = was_resuming && !was_asked && !was_interrupted;
    row->flags &= (uint8_t)~(TASK_LEAVING | TASK_RESUMING);
    if (has_failed)
        moves_note_failed_restore(task->move);
    else
        task->move->tries = 0;
    *delay_ms = moves_restore_delay_ms(task->move->tries);
    if (continues && was_resuming && !move->checkpoint && !was_cut_off(task))
        row->cause = TASK_NOT_RESTORED; /* so that the next allocation still goes back to the start */
    const bool is_evicted =
        has_journal && moves_is_wanted(task) && ran_out_of_node_memory(row); /* it may be queued again */
    if ((!continues || !resumes) && !is_evicted) {
        ASSERT(!continues || !move->exact); /* an exact checkpoint is the task's only state */
        if (move->checkpoint != 0)
            s->garbage++;
        moves_forget(move);
    }
    return continues;
}

/* ---- what nodes report ---- */

void moves_note_checkpoint(const struct sched *s, const struct sched_task *task, struct move_row *move,
                           uint64_t checkpoint)
{
    move->previous = task_spec(task)->checkpoint_ms ? move->checkpoint : 0;
    move->checkpoint = checkpoint;
    move->saved_s = s->now_s;
    move->checkpoints++;
    if (!move->refused)
        move->reason[0] = 0;
}

static err_t note_leaving(const struct sched *s, struct sched_task *task, uint64_t checkpoint)
{
    struct move_row *move = &task->move->row;
    if (move->exact || !moves_is_wanted(task))
        return move->exact && move->checkpoint == checkpoint ? E_OK : E_CONFLICT;
    move->refused = false;
    moves_note_checkpoint(s, task, move, checkpoint);
    move->exact = true;
    return E_OK;
}

/* An earlier checkpoint than the newest means that the newest is damaged. */
static err_t note_resuming(struct sched_task *task, uint64_t checkpoint)
{
    struct move_row *move = &task->move->row;
    if (!(task->row.flags & TASK_RESUMING))
        return E_OK;
    if (task->row.stop || task->job->suspended)
        return E_CONFLICT;
    if (checkpoint != move->checkpoint)
        moves_forget(move);
    task->row.flags &= (uint8_t)~TASK_RESUMING;
    if (!checkpoint)
        task->row.attempt++;
    reach_go_back(task->move, checkpoint);
    move->checkpoint = checkpoint;
    if (checkpoint != 0)
        move->moves++;
    move->exact = move->refused = false;
    move->reason[0] = 0;
    return E_OK;
}

/* A drain and a suspension stay wanted, and the node tries again. */
void moves_note_refusal(const struct sched *s, struct sched_task *task, const char *reason)
{
    struct move_row *move = &task->move->row;
    const bool is_balancing = move->wish == WISH_BALANCE;
    task->move->balance_ms = s->now_ms + BALANCE_AGAIN_MS;
    move->refused = true;
    task->move->target = 0;
    if (!is_balancing || reason[0])
        base_format(move->reason, sizeof move->reason, "%s", reason);
}

struct sched_task *allocation_find(const struct sched *s, uint32_t node, uint64_t fence, uint64_t job,
                                   uint32_t allocation)
{
    struct sched_task *task = first_task_on(s, node);
    while (task && (task->row.job != job || task->row.allocation != allocation))
        task = task->next_on_node;
    return task && task->row.fence == fence && fence == s->fences[node - 1] ? task : NULL;
}

struct sched_task *moves_find(const struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation)
{
    struct sched_task *task = allocation_find(s, node, fence, job, allocation);
    return task && task->move ? task : NULL;
}

err_t sched_move_step(struct sched *s, uint32_t node, uint64_t fence, uint64_t job, uint32_t allocation,
                      enum move_event event, uint64_t checkpoint, const char *reason, struct move_row *row)
{
    struct sched_task *task = moves_find(s, node, fence, job, allocation);
    err_t err = E_OK;
    if (!task)
        return E_CONFLICT;
    ASSERT(task_is_allocated(task) && task->row.node == node);
    struct move_row *move = &task->move->row;
    if (task->job->members && (event == MOVE_SAVED || event == MOVE_LEFT || event == MOVE_RESUMED))
        return E_CONFLICT;
    overdue_note(s, task, event);
    if ((event == MOVE_SAVED || event == MOVE_SKIPPED) && task->move->target == node) /* a direct move is complete */
        task->move->target = 0;
    if (event == MOVE_SAVED && checkpoint > move->checkpoint && !move->exact)
        moves_note_checkpoint(s, task, move, checkpoint);
    else if (event == MOVE_LEFT)
        err = note_leaving(s, task, checkpoint);
    else if (event == MOVE_RESUMED)
        err = note_resuming(task, checkpoint);
    else if (event == MOVE_REFUSED)
        moves_note_refusal(s, task, reason);
    else if (event == MOVE_SKIPPED)
        base_format(move->reason, sizeof move->reason, "%s", reason);
    if (!err && event != MOVE_QUERY && event != MOVE_SKIPPED)
        store_task(s, task);
    *row = sched_move_row(task);
    return err;
}

/* ---- who wants a task to leave ---- */

static bool admits_change(const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (!job->spec.movable)
        REFUSE(refusal, "it was submitted without --movable");
    else if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (job->periodic)
        REFUSE(refusal, "a periodic job has no tasks; name one of its runs");
    return !refusal[0];
}

static void ask_to_move(struct sched *s, struct sched_task *task, enum move_wish wish, uint32_t node, bool force)
{
    ASSERT(task->move && task_is_allocated(task));
    struct move_row *move = &task->move->row;
    move->wish = (uint8_t)wish;
    task->move->target = node;
    move->force = force;
    move->refused = move->refused && task->row.stop; /* its node is terminating it */
    move->reason[0] = 0;
    task->row.flags |= TASK_LEAVING;
    task_announce(s, task);
    store_task(s, task);
}

void sched_move(struct sched *s, struct sched_job *job, uint32_t rank, uint32_t node, bool force,
                char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_demand demand;
    struct sched_task *task = admits_change(job, refusal) ? task_find(job, rank) : NULL;
    if (refusal[0] || (task && task_is_allocated(task) && task->row.node == node))
        return;
    if (!task || !task_is_allocated(task) || task->row.stop || job->suspended) {
        REFUSE(refusal, job->suspended ? "it is suspended; `job resume` continues it" : "rank %u is not running", rank);
        return;
    }
    moves_demand(s, task, &demand);
    const bool exists = sched_is_member(s, node);
    const enum sched_verdict verdict = exists ? sched_fit(&s->nodes[node - 1], &demand) : SCHED_DOWN;
    if (verdict == SCHED_FITS)
        ask_to_move(s, task, WISH_MOVE, node, force);
    else
        REFUSE(refusal, "node %u cannot take rank %u: %s", node, rank,
               exists ? sched_verdict_text(verdict) : "no such node");
}

void sched_suspend(struct sched *s, struct sched_job *job, bool suspended, bool force, char refusal[JOB_TEXT_MAX + 1])
{
    if (!admits_change(job, refusal))
        return;
    job->suspended = suspended;
    job->force = suspended && force;
    job->progress_ms = s->now_ms;
    store_job(s, job);
    for (struct sched_task *task = job->tasks; task && suspended; task = task->next)
        if (task_is_allocated(task) && !task->move->row.exact)
            ask_to_move(s, task, WISH_SUSPEND, 0, force);
}

/* A batch task leaves a drained node even if it then has to wait. A service stays until another node has capacity. */
static enum move_wish wish_for(const struct sched *s, const struct sched_task *task)
{
    const struct move_row *move = &task->move->row;
    struct sched_demand demand;
    if (task->job->suspended)
        return WISH_SUSPEND;
    if (task->move->target && task->move->target != task->row.node)
        return move->wish;
    if (!task_must_leave(s, task))
        return WISH_NONE;
    if (task->move->target && move->wish == WISH_MOVE) /* it is evicted, and waits for this node in its checkpoint */
        return WISH_MOVE;
    moves_demand(s, task, &demand);
    return !job_is_service(task->job) || sched_fits_somewhere(s->nodes, &demand) ? WISH_DRAIN : WISH_NONE;
}

/* Nobody waits for the refusal of such a request, so the next checkpoint may remove its reason. */
static bool is_withdrawn(const struct sched *s, const struct sched_task *task, enum move_wish next)
{
    const enum move_wish last = task->move->row.wish;
    return next == WISH_NONE && (last == WISH_SUSPEND || (last == WISH_DRAIN && !task_must_leave(s, task)));
}

void moves_review(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->allocated ? job->tasks : NULL; task; task = task->next) {
        struct move_row *move = &task->move->row;
        direct_review(s, task);
        const enum move_wish wish = task_is_allocated(task) ? wish_for(s, task) : move->wish;
        if (!task_is_allocated(task) || (wish == move->wish && !wish == !(task->row.flags & TASK_LEAVING)))
            continue;
        if (wish == WISH_DRAIN || (wish == WISH_SUSPEND && move->wish != wish) || is_withdrawn(s, task, wish))
            move->refused = move->refused && task->row.stop;
        move->wish = (uint8_t)wish;
        move->force = wish == WISH_SUSPEND ? job->force : wish == WISH_MOVE && move->force;
        task->row.flags = (uint8_t)((task->row.flags & ~TASK_LEAVING) | (wish ? TASK_LEAVING : 0));
        task_announce(s, task);
        store_task(s, task);
    }
}

/* ---- balance. One task at a time leaves a node with two busy tasks per CPU for one with a CPU that has no task at
 * all. That never crowds the second node, so no task comes back. ---- */

static bool is_moving(const struct sched *s)
{
    EACH_INDEX_OF (i, &s->known)
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node)
            if (task->move && (task->move->target || task->row.flags & TASK_RESUMING))
                return true;
    return false;
}

static uint32_t idle_node_for(const struct sched *s, const struct sched_task *task)
{
    struct sched_demand demand;
    if (!task->move || task->job->members || task->job->spec.pack || task->row.stop ||
        task->row.state != TASK_RUNNING || task->move->row.wish || s->now_ms < task->move->balance_ms)
        return 0;
    moves_demand(s, task, &demand);
    demand.held = s->reservations.nodes.all;
    EACH_NODE_OF (n, &s->known)
        if (s->nodes[n - 1].tasks * 1000 >= s->nodes[n - 1].millicores)
            node_set_add(&demand.avoided, n);
    return choose_node(s, task->job, &demand);
}

void moves_balance(struct sched *s)
{
    EACH_INDEX_OF (i, &s->known) {
        struct sched_load *load = &s->loads[i];
        const bool is_crowded = load->saturated && s->nodes[i].tasks * 1000 >= 2 * s->nodes[i].millicores;
        if (!is_crowded)
            load->crowded_ms = 0;
        else if (!load->crowded_ms)
            load->crowded_ms = s->now_ms + 1;
        for (struct sched_task *task = is_crowded && s->now_ms >= load->crowded_ms + CROWDED_MS ? s->on_node[i] : NULL;
             task; task = task->next_on_node) {
            const uint32_t node = idle_node_for(s, task);
            if (!node)
                continue;
            if (!is_moving(s))
                ask_to_move(s, task, WISH_BALANCE, node, false);
            break;
        }
    }
}

/* ---- for `job why` ---- */

/* What the task's reason explains; NULL: nothing that matters now. */
static const char *trouble_of(const struct sched_task *task)
{
    const struct task_row *row = &task->row;
    if (task_is_allocated(task))
        return row->flags & TASK_RESUMING ? "is not restored" : "is not saved";
    if (row->state == TASK_ENDED && !task->job->finished)
        return NULL;
    if (row->cause == TASK_UNRESTORABLE)
        return "cannot continue";
    if (row->cause == TASK_NOT_SAVED)
        return "was preempted and not saved";
    return row->state == TASK_WAITING ? "is not restored" : NULL;
}

bool moves_have_trouble(const struct sched_job *job)
{
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task->move->row.reason[0] && trouble_of(task))
            return true;
    return job->members && job->members->move.row.reason[0];
}

bool moves_reason(const struct sched_job *job, char *to, uint32_t capacity)
{
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const char *reason = task->move->row.reason, *trouble = reason[0] ? trouble_of(task) : NULL;
        if (!trouble)
            continue;
        base_format(to, capacity, "rank %u %s: %s", task->row.rank, trouble, reason);
        return true;
    }
    if (job->members && members_reason(job, to, capacity))
        return true;
    if (job->suspended && !job->stopped)
        base_format(to, capacity, job->allocated ? "suspending" : "suspended; `job resume` continues it");
    return job->suspended && !job->stopped;
}
