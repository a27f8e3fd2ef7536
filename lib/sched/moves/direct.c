/* Direct moves. The task's node sends it to the new node while it runs, and nothing goes through /data. One commit ends
 * the old allocation and begins the new one, so the task depends on exactly one node at every instant, as if it had not
 * been asked to move.
 *
 *   1. DIRECT_BEGIN, from the old node. The scheduler chooses the new node, reserves the task's capacity there, and
 * gives out the number of the next allocation. This *arrival* is not stored, and is not an allocation yet.
 *   2. The old node sends the task, freezes it, sends the rest, and makes its log durable.
 *   3. The new node restores the task, frozen. It stores nothing under the new number that could outlast a failure.
 *   4. DIRECT_ARRIVE, from the new node, makes the arrival the allocation. Only then does that node thaw its copy.
 * After a refusal it ends the copy.
 *   5. DIRECT_STAY, from the old node, whatever it has heard. It voids the arrival, and the node thaws its copy. It is
 *      refused if step 4 came first, and then the node ends the copy.
 *
 * Both nodes repeat their report until it is answered. An arrival that is void never returns, since no number is given
 * out twice. It becomes void with the scheduler, with either node, and when the move is not wanted any more.
 *
 * The task's checkpoints and journals stay as they are. A task with `checkpoint_ms` takes a checkpoint as soon as it
 * has arrived, and its move keeps its `target` until then. So whoever waits for a move gets what moves.c would have
 * given.
 *
 * A task that stays is saved through /data instead (moves.c). So is one without a node to go to. */
#include "../private.h"

void direct_cancel(struct sched *s, struct sched_task *task)
{
    struct sched_arrival *arrival = &task->move->arrival;
    if (arrival->node)
        sched_release(&s->nodes[arrival->node - 1], task_spec(task));
    *arrival = (struct sched_arrival){0};
}

/* A superseded task starts again when it leaves. */
static bool is_to_move(const struct sched_task *task)
{
    const struct move_row *move = &task->move->row;
    const bool has_wish = move->wish == WISH_MOVE || move->wish == WISH_BALANCE || move->wish == WISH_DRAIN;
    return has_wish && !task->job->members && moves_is_wanted(task) && !move->exact && !task->job->suspended &&
           !(task->row.flags & TASK_RESUMING) && !task_is_superseded(task);
}

/* 0: any. */
static uint32_t target_of(const struct sched_task *task)
{
    return task->move->target == task->row.node ? 0 : task->move->target;
}

static bool still_holds(const struct sched *s, const struct sched_task *task)
{
    const struct sched_arrival *arrival = &task->move->arrival;
    const struct sched_node *node = &s->nodes[arrival->node - 1];
    const uint32_t target = target_of(task);
    return is_to_move(task) && (!target || target == arrival->node) && node->up && !node->drained &&
           arrival->fence == s->fences[arrival->node - 1] && task->row.fence == s->fences[task->row.node - 1];
}

void direct_review(struct sched *s, struct sched_task *task)
{
    if (task->move->arrival.node && !still_holds(s, task))
        direct_cancel(s, task);
}

/* ---- the old node ---- */

/* 0: none. */
static uint32_t choose_target(const struct sched *s, const struct sched_task *task)
{
    struct sched_demand demand;
    const uint32_t target = target_of(task);
    if (!is_to_move(task))
        return 0;
    moves_demand(s, task, &demand);
    node_set_add(&demand.avoided, task->row.node);
    if (target)
        return sched_fit(&s->nodes[target - 1], &demand) == SCHED_FITS ? target : 0;
    demand.held = growing_set_at(&s->held, task->job->held);
    return choose_node(s, task->job, &demand);
}

static void begin(struct sched *s, struct sched_task *task, struct task_row *row_out)
{
    ASSERT(!task->move->arrival.node); /* its capacity would stay reserved */
    const uint32_t node = choose_target(s, task);
    if (!node)
        return;
    task->move->arrival = (struct sched_arrival){s->fences[node - 1], node, ++task->job->allocations};
    sched_reserve(&s->nodes[node - 1], task_spec(task));
    *row_out = (struct task_row){.job = task->row.job,
                                 .fence = task->move->arrival.fence,
                                 .allocation = task->move->arrival.allocation,
                                 .rank = task->row.rank,
                                 .count = task->row.count,
                                 .attempt = task->row.attempt,
                                 .node = node,
                                 .version = task->row.version,
                                 .cause = TASK_MOVED,
                                 .state = TASK_PLACED,
                                 .flags = task_amended_flag(task)};
}

/* ---- the new node ---- */

static struct sched_task *find_arrival(const struct sched *s, const struct direct_report *report)
{
    const struct sched_job *job = sched_find(s, report->job);
    for (struct sched_task *task = job && job->spec.movable ? job->tasks : NULL; task; task = task->next) {
        const struct sched_arrival *a = &task->move->arrival;
        if (a->node == report->node && a->fence == report->fence && a->allocation == report->allocation)
            return task;
    }
    return NULL;
}

/* Labels and other jobs may have changed. What the node has measured includes the copy. */
static bool still_fits(const struct sched *s, const struct sched_task *task, uint32_t node)
{
    struct sched_demand demand;
    moves_demand(s, task, &demand);
    demand.memory_in_use = demand.cpu_in_use = demand.set_aside = (struct node_set){0};
    return sched_fit(&s->nodes[node - 1], &demand) == SCHED_FITS;
}

/* The task has no stored state between the two allocations. */
static void hand_over(struct sched *s, struct sched_task *task, struct sched_arrival arrival)
{
    struct move_row *move = &task->move->row;
    const uint64_t memory_bytes = task->memory_bytes;
    ASSERT(task_is_allocated(task) && !task->move->arrival.node && arrival.allocation > task->row.allocation);
    task_note_end(s, task, TASK_MOVED, 0);
    attempt_keep(s, task, ATTEMPT_REPEATED);
    task_set_state(s, task, TASK_WAITING);
    task_place(s, task, arrival.node, arrival.allocation);
    task->memory_bytes = memory_bytes;
    moves_settle(s, task, true);
    task->move->target = task_spec(task)->checkpoint_ms ? arrival.node : 0;
    move->reason[0] = 0;
    move->moves++;
    store_task(s, task);
}

static struct sched_task *arrive(struct sched *s, const struct direct_report *report)
{
    struct sched_task *task = find_arrival(s, report);
    if (!task)
        return NULL;
    const struct sched_arrival arrival = task->move->arrival;
    const bool holds = still_holds(s, task);
    direct_cancel(s, task);
    if (!holds || !still_fits(s, task, arrival.node))
        return NULL;
    task->usage = report->usage;
    hand_over(s, task, arrival);
    return task;
}

err_t sched_direct_step(struct sched *s, const struct direct_report *report, struct direct_answer *answer)
{
    struct sched_task *task = moves_find(s, report->node, report->fence, report->job, report->allocation);
    *answer = (struct direct_answer){0};
    if (!task && report->event == DIRECT_ARRIVE)
        task = arrive(s, report);
    if (!task)
        return E_CONFLICT;
    if (report->event != DIRECT_ARRIVE) {
        direct_cancel(s, task);
        if (report->event == DIRECT_BEGIN)
            begin(s, task, &answer->arrival);
        store_job(s, task->job); /* the commit also shows that this scheduler is still the one */
    }
    answer->checkpoint = task->move->row.checkpoint;
    return E_OK;
}
