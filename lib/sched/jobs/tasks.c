/* The life of a task: allocation, stop requests, and what follows the end of an attempt. */
#include "../private.h"

#define BACKOFF_FIRST_MS 250u
#define BACKOFF_MAX_MS   30000u
#define RERUN_MS         1000u  /* after a service exits with status 0 */
#define STABLE_MS        60000u /* a service that ran for this long starts with no failures again */
#define BATCH_RETRIES    3u
#define EVICTIONS_MAX    8u  /* of one rank, by nodes that run out of memory */
#define UNDO_RETRIES     12u /* they take some minutes, in which /data may come back */
#define START_RETRIES    6u  /* under any restart policy, since the program has not run */

void task_place(struct sched *s, struct sched_task *task, uint32_t node, uint32_t allocation)
{
    struct task_row *row = &task->row;
    ASSERT(row->state == TASK_WAITING && s->fences[node - 1]);
    ASSERT(!task->job->stopped && !task->job->finished && !task->job->suspended);
    ASSERT(allocation <= task->job->allocations);
    if (!row->node)
        row->cause = EXIT_RUNNING; /* it has had no attempt */
    row->node = node;
    row->fence = s->fences[node - 1];
    row->beside = (uint16_t)s->nodes[node - 1].tasks;
    row->flags &= TASK_SUCCESSOR;
    row->allocation = allocation;
    row->process_id = 0;
    row->stop = TASK_STOP_NONE;
    task->placed_ms = task->job->progress_ms = s->now_ms;
    task->job->is_aging = task->job->keeps_turn = task->is_inherited = false;
    task->stores_start = task->move || task->job->count <= SCHED_SMALL_JOB;
    repeat_place(s, task);
    task->ran_ms = 0;
    task->usage = (struct task_usage){0};
    task->memory_bytes = 0;
    task->log_lost = false;
    s->dependency_news |= allocation == 1 || task->job->has_rank_dependents;
    if (!task->job->started_s)
        task->job->started_s = s->now_s;
    task_set_state(s, task, TASK_PLACED);
}

void task_allocate_unstored(struct sched *s, struct sched_task *task, uint32_t node)
{
    const bool continues = task->move && moves_allocate(s, task, node);
    if (!task_is_saved(task))
        task->row.count = task->job->count;
    if (!task_is_saved(task) || !kept_find(task->job, task->row.version))
        task->row.version = task->job->version;
    if (!continues)
        mail_task_begins(s, task);
    task_place(s, task, node, ++task->job->allocations);
    task->row.flags |= continues ? TASK_RESUMING : 0;
    if (!continues)
        task->row.attempt++;
}

void task_allocate(struct sched *s, struct sched_task *task, uint32_t node)
{
    task_allocate_unstored(s, task, node);
    store_task(s, task);
}

void task_request_stop(struct sched *s, struct sched_task *task, enum task_stop reason)
{
    ASSERT(task_is_allocated(task) && reason != TASK_STOP_NONE);
    if (task->row.stop)
        return;
    if (task->move && reason == TASK_STOP_PREEMPT) /* its node tries to save it before it terminates it */
        task->move->row.refused = false;
    task->row.stop = (uint8_t)reason;
    task_announce(s, task);
    store_task(s, task);
}

void task_requeue(struct sched *s, struct sched_task *task, uint64_t delay_ms)
{
    mail_task_requeued(s, task);
    attempt_keep(s, task, ATTEMPT_REPEATED);
    task->due_ms = s->now_ms + delay_ms;
    task_set_state(s, task, TASK_WAITING);
    store_task(s, task);
}

/* The row of a large job's success goes at once, unless it cancels a failure in the history or the rank may run again.
 */
static void retire(struct sched *s, struct sched_task *task, bool failed)
{
    struct sched_job *job = task->job;
    bool queued = archive_attempt(s, task, task_outcome(task));
    mail_task_retires(s, task, failed);
    s->dependency_news |= job->has_rank_dependents;
    if (task->move)
        moves_forget(&task->move->row);
    if (task->row.rank >= job->ended_below)
        job->ended_below = task->row.rank + 1;
    if (!failed && job->count > SCHED_SMALL_JOB && !job->retried && !job->spec.mpi) {
        erase_task(s, task);
        return;
    }
    task_set_state(s, task, TASK_ENDED);
    task_set_archive(s, task, queued ? ARCHIVE_QUEUED : ARCHIVE_NONE);
    store_task(s, task);
}

static void fail(struct sched *s, struct sched_task *task)
{
    repeat_forgo(s, task);
    task->job->failed++;
    s->dependency_news = true;
    if (task->row.cause == EXIT_NODE_LOST)
        task->job->lost++;
    retire(s, task, true);
}

void task_give_up(struct sched *s, struct sched_task *task, enum task_stop reason)
{
    ASSERT(!task_is_allocated(task));
    if (reason == TASK_STOP_GANG && task->row.stop == TASK_STOP_PREEMPT) { /* that says more than the others' ends */
        fail(s, task);
        return;
    }
    task->row.stop = (uint8_t)reason;
    if (task_outcome(task) != ATTEMPT_FAILED)
        task->row.stop = TASK_STOP_RANK;
    fail(s, task);
}

void task_reopen(struct sched *s, struct sched_task *task)
{
    ASSERT(task->row.state == TASK_ENDED);
    if (task->archive != ARCHIVE_DONE)
        attempt_keep(s, task, task_outcome(task));
    task_set_state(s, task, TASK_WAITING);
    store_task(s, task);
}

static uint32_t retry_limit(const struct sched_task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    uint32_t cause = task->row.cause, code = task->row.code, limit = spec->retries;
    if (task->trace & TRACE_OWES_UNDO && (cause == TASK_NOT_RESTORED || cause == TASK_UNRESTORABLE))
        return cause == TASK_NOT_RESTORED ? UNDO_RETRIES : 0;
    if (spec->restart == JOB_RESTART_NEVER)
        limit = spec->rerun_lost && is_loss(cause) && repeat_is_safe(task) ? BATCH_RETRIES : 0;
    else if (limit == SCHED_RETRIES_UNSET)
        limit = spec->restart == JOB_RESTART_ALWAYS ? UINT32_MAX : BATCH_RETRIES;
    if (cause == TASK_NOT_STARTED && (code == E_FULL || (code == E_NO_MEMORY && !spec->memory_bytes)))
        return UINT32_MAX; /* programs outside the scheduler have filled the node */
    bool transient = cause == TASK_NO_INPUT || (cause == TASK_NOT_STARTED && code != E_NO_ENTRY && code != E_BAD_IMAGE);
    return transient && limit < START_RETRIES ? START_RETRIES : limit;
}

static uint64_t backoff_ms(const struct sched_task *task)
{
    if (is_loss(task->row.cause) && task->failures == 1)
        return 0;
    return task->failures > 7 ? BACKOFF_MAX_MS : BACKOFF_FIRST_MS << (task->failures - 1);
}

/* A task that had its node to itself and took most of it would not fit anywhere else either. */
bool task_was_crowded_out(const struct sched *s, const struct sched_task *task)
{
    const struct sched_node *node = &s->nodes[task->row.node - 1];
    bool too_large = !task->row.beside && node->tasks == 1 && task->usage.peak_bytes > node->memory_bytes / 2;
    return ran_out_of_node_memory(&task->row) && !too_large && task->evictions < EVICTIONS_MAX;
}

uint64_t task_note_eviction(struct sched_task *task)
{
    return (uint64_t)BACKOFF_FIRST_MS << task->evictions++;
}

static void attempt_failed(struct sched *s, struct sched_task *task)
{
    struct sched_job *job = task->job;
    if (job_is_service(job) && s->now_ms - task->placed_ms >= STABLE_MS)
        task->failures = task->evictions = 0;
    repeat_owe_undo(task);
    const bool is_own_failure = job->members && job->members->fate == FATE_FAILED; /* as judged when it ended */
    if (!job->stopped && !is_own_failure && task_was_crowded_out(s, task) && repeat_is_safe(task))
        task_requeue(s, task, task_note_eviction(task));
    else if (!job->stopped && task_is_superseded(task)) /* the version that failed is on its way out */
        task_requeue(s, task, 0);
    else if (!job->stopped && ++task->failures <= retry_limit(task))
        task_requeue(s, task, backoff_ms(task));
    else
        fail(s, task);
}

/* For a movable task, moves.c has settled a preemption, and the member that has ended the others decides for all. */
static void attempt_stopped(struct sched *s, struct sched_task *task)
{
    const enum task_stop stop = task->row.stop;
    const bool is_unasked = !task->move && (stop == TASK_STOP_PREEMPT || stop == TASK_STOP_GANG) &&
                            !(task->job->spec.mpi && task->job->failed);
    if (is_unasked && !repeat_is_safe(task)) {
        fail(s, task);
        return;
    }
    if (is_unasked)
        repeat_owe_undo(task);
    task_requeue(s, task, 0);
}

static void settle(struct sched *s, struct sched_task *task, bool succeeded)
{
    struct sched_job *job = task->job;
    if (job->successor && job->successor->row.rank == task->row.rank) {
        attempt_keep(s, task, ATTEMPT_REPEATED);
        (task == job->successor ? erase_task : promote_successor)(s, task);
    } else if (task->row.rank >= job->next_rank) { /* scaled away */
        attempt_keep(s, task, ATTEMPT_CANCELLED);
        erase_task(s, task);
    } else if (task->row.stop == TASK_STOP_RANK) {
        fail(s, task);
    } else if (job->stopped && task->row.cause != EXIT_NODE_LOST) {
        retire(s, task, false);
    } else if (!job->stopped && task->row.stop) {
        attempt_stopped(s, task);
    } else if (!succeeded) {
        attempt_failed(s, task);
    } else if (job_is_service(job)) {
        task->failures = 0;
        task_requeue(s, task, RERUN_MS);
    } else {
        job->succeeded++;
        retire(s, task, false);
    }
}

void task_note_end(struct sched *s, struct sched_task *task, uint32_t cause, uint32_t code)
{
    struct sched_job *job = task->job;
    task->row.cause = (uint8_t)cause;
    task->row.code = code;
    if (!task->usage.ended_ms)
        task->usage.ended_ms = s->now_s * 1000;
    mail_allocation_ends(s, task);
    job->cpu_ms += task->usage.cpu_ms;
    if (task->usage.peak_bytes > job->peak_bytes)
        job->peak_bytes = task->usage.peak_bytes;
    if (task->move)
        direct_cancel(s, task);
}

void task_conclude(struct sched *s, struct sched_task *task)
{
    struct sched_job *job = task->job;
    repeat_settle_preemption(task);
    if (!task->row.stop && !is_loss(task->row.cause)) {
        learn_from(s, task);
        service_task_ended(s, task);
    }
    settle(s, task, task->row.cause == EXIT_EXITED && task->row.code == 0);
    job_shed_rows(s, job);
    job_finish_if_done(s, job);
}

void task_ended(struct sched *s, struct sched_task *task, uint32_t cause, uint32_t code)
{
    struct sched_job *job = task->job;
    uint64_t delay_ms;
    ASSERT(task_is_allocated(task) && cause != EXIT_RUNNING);
    task_note_end(s, task, cause, code);
    if (job->members && !job->stopped) {
        members_note_end(s, task);
    } else if (task->move && moves_continue(s, task, &delay_ms)) {
        task_requeue(s, task, delay_ms);
        job_finish_if_done(s, job);
    } else {
        task_conclude(s, task);
    }
}

static void still_running(struct sched *s, struct sched_task *task, const struct task_news *news, bool starts)
{
    bool health_changes = !(task->row.flags & TASK_HEALTHY) != !news->healthy;
    if (health_changes)
        task->row.flags ^= TASK_HEALTHY;
    task->row.flags = (uint8_t)((task->row.flags & ~TASK_OUTPUT_WAITS) | (news->output_waits ? TASK_OUTPUT_WAITS : 0));
    task->lacks_quota = news->output_waits & SCHED_OUTPUT_QUOTA;
    task->failure_status = (uint8_t)(news->output_waits >> SCHED_OUTPUT_STATUS_SHIFT);
    if (starts || health_changes)
        task->ready_ms = s->now_ms;
    if (news->memory_bytes > task->job->estimate_bytes)
        task->job->estimate_bytes = news->memory_bytes;
    /* Only a small job stores its starts. Nodes report the others again to the next scheduler. */
    if (health_changes || (starts && task->job->count <= SCHED_SMALL_JOB))
        store_task(s, task);
}

void sched_news(struct sched *s, uint32_t node, uint64_t fence, const struct task_news *news)
{
    const struct task_report *report = &news->report;
    struct sched_task *task = first_task_on(s, node);
    while (task && (task->row.job != report->job || task->row.allocation != report->allocation))
        task = task->next_on_node;
    if (!task || task->row.fence != fence)
        return;
    bool starts = task->row.state == TASK_PLACED;
    task->row.state = TASK_RUNNING;
    task->row.process_id = report->process_id;
    task->usage = news->usage;
    if (task->is_inherited && news->usage.started_ms) {
        const uint64_t placed_ms = s->now_s * 1000 - (s->now_ms - task->placed_ms); /* as Unix time */
        task->ran_ms = placed_ms > news->usage.started_ms ? placed_ms - news->usage.started_ms : 0;
        task->is_inherited = false;
    }
    task->memory_bytes = news->memory_bytes;
    if (report->cause == EXIT_RUNNING) {
        still_running(s, task, news, starts);
        return;
    }
    task->log_lost = report->log_lost != 0;
    task->job->logs_lost += task->log_lost;
    task_ended(s, task, report->cause, report->code);
}

uint32_t sched_changes(const struct sched *s, uint32_t node, uint64_t fence, uint64_t *position, struct task_row *rows,
                       uint32_t capacity)
{
    uint32_t count = 0;
    for (const struct sched_task *task = first_task_on(s, node); task && count < capacity; task = task->next_on_node) {
        if (task->position <= *position || task->row.fence != fence)
            continue;
        rows[count] = task->row;
        rows[count++].flags |= task_amended_flag(task) | repeat_flags(task);
        *position = task->position;
    }
    return count;
}
