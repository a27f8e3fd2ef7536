/* What must hold, whatever the commands:
 *
 *   1. A task starts from its beginning only when its policy or a command says so, and never while its job is held.
 *   2. No good checkpoint is dropped, and a task continues with the specification that it started with.
 *   3. Nothing starts before its dependency.
 *   4. A job succeeds only if all its tasks have, and the history gets every attempt of a small job.
 *   5. No node has two tasks with the same port.
 *   6. A task finds the changes of its earlier attempt only if its policy or a command says so.
 *
 * main.c checks that saved tasks continue and that every job ends. nodes.c checks reservations and time limits.
 * queueing.c has the rules for the settings of single ranks, deadlines and partitions, and plans.c those for
 * licenses and maintenance windows. members.c has those for jobs whose tasks are saved together. */
#include "job_model.h"

#include <sched/container.h>
#include <sched/dependency.h>

#define RANK_FORMAT "job %" PRIu64 " rank %u"

static struct model_job jobs[JOBS_MAX];
static uint32_t job_count;

struct model_job *model_of(uint64_t id)
{
    for (uint32_t i = 0; i < job_count; i++)
        if (jobs[i].id == id)
            return &jobs[i];
    CHECK(job_count < JOBS_MAX);
    struct model_job *model = memset(&jobs[job_count++], 0, sizeof *model);
    model->id = id;
    return model;
}

struct model_rank *rank_of(const struct task_row *row)
{
    return &model_of(row->job)->ranks[row->rank];
}

static bool is_allocated(const struct task_row *row)
{
    return row->state == TASK_PLACED || row->state == TASK_RUNNING;
}

/* ---- 1. beginnings ---- */

static void forfeit_work(const struct sched_job *job, uint32_t rank)
{
    struct model_job *model = model_of(job->id);
    for (uint32_t each = 0; each < RANKS_MAX; each++)
        if (each == rank || rank == ALL_RANKS || job->spec.mpi)
            model->ranks[each].forfeited = job->allocations;
}

static void permit(const struct sched_job *job, uint32_t rank)
{
    struct model_job *model = model_of(job->id);
    for (uint32_t each = 0; each < RANKS_MAX; each++)
        if (each == rank || rank == ALL_RANKS || job->spec.mpi)
            model->ranks[each].permitted = job->allocations;
}

void forfeit(const struct sched_job *job, uint32_t rank)
{
    forfeit_work(job, rank);
    permit(job, rank);
}

void note_end(const struct task_row *row, uint32_t cause, uint32_t code)
{
    const struct sched_job *job = sched_find(s, row->job);
    const struct sched_spec *spec = &job->spec;
    struct model_rank *rank = rank_of(row);
    const bool is_lost = cause == EXIT_NODE_LOST || cause == TASK_NOT_SAVED;
    const bool has_journal = sched_version(job, row->version)->spec.checkpoint_ms;
    CHECK(row->allocation < ALLOCATIONS_MAX);
    model_of(row->job)->attempts[row->allocation].is_due = job->count <= SCHED_SMALL_JOB;
    if (job->members) {
        member_note_end(row, cause);
        return;
    }
    if (is_lost ? rank->checkpoint != 0 : cause != EXIT_EXITED)
        return;
    rank->checkpoint = 0;
    rank->has_succeeded = !is_lost && code == 0;
    rank->was_successful |= rank->has_succeeded;
    if (spec->restart == JOB_RESTART_ALWAYS || (spec->restart == JOB_RESTART_ON_FAILURE && !rank->has_succeeded) ||
        (is_lost && (spec->rerun_lost || has_journal)))
        forfeit(job, row->rank);
}

/* Preemption and a drain replace a task that cannot be saved, and a service's update replaces any. */
static void note_policy(const struct sched_job *job, const struct sched_task *task)
{
    const bool is_drained = (world.drained[task->row.node] || has_imminent_window(task->row.node)) &&
                            job->spec.restart == JOB_RESTART_ALWAYS;
    if (job->previous || (task->row.stop == TASK_STOP_PREEMPT && !task->move) ||
        (is_drained && (!task->move || task->move->row.refused)))
        forfeit_work(job, task->row.rank);
}

void check_beginning(const struct task_row *row, const struct program *program)
{
    struct model_rank *rank = rank_of(row);
    if (rank->allocation > rank->forfeited && rank->allocation < row->allocation)
        violated(RANK_FORMAT " starts again, which neither its policy nor a command says", row->job, row->rank);
    if (rank->changed > rank->permitted && rank->changed < row->allocation)
        violated(RANK_FORMAT " starts again on changed files", row->job, row->rank);
    rank->changed = 0;
    rank->lacks_journal = false;
    rank->allocation = row->allocation;
    rank->checkpoint = rank->has_succeeded = false;
    rank->program = *program;
}

static void check_hold(const struct sched_job *job, struct model_job *model)
{
    for (const struct sched_task *task = job->tasks; task && job->spec.hold; task = task->next) {
        const bool continues = task->move && (task->move->row.checkpoint || task->row.cause == TASK_MOVED);
        if (task->row.allocation > model->seen_allocations && !continues && task != job->successor)
            violated(RANK_FORMAT " starts although its job is held", job->id, task->row.rank);
    }
    model->seen_allocations = job->allocations;
}

/* ---- 2. checkpoints ---- */

void check_continuation(const struct task_row *row, const struct program *program)
{
    struct model_rank *rank = rank_of(row);
    const struct program *own = &rank->program;
    if (own->memory_bytes != program->memory_bytes || own->millicores != program->millicores ||
        own->undo != program->undo || own->count != program->count || strcmp(own->text, program->text) != 0)
        violated(RANK_FORMAT " continues with another specification", row->job, row->rank);
    rank->allocation = row->allocation;
}

static bool has_good_checkpoint(const struct sched_job *job, const struct model_rank *rank)
{
    return rank->checkpoint && rank->allocation > rank->forfeited && !job->stopped;
}

static void check_checkpoints(const struct sched_job *job, const struct model_job *model)
{
    const struct sched_task *task = job->tasks;
    for (uint32_t rank = 0; rank < RANKS_MAX; rank++) {
        while (task && task->row.rank < rank)
            task = task->next;
        const uint64_t kept = task && task->row.rank == rank ? task->move->row.checkpoint : 0;
        if (has_good_checkpoint(job, &model->ranks[rank]) && kept < model->ranks[rank].checkpoint)
            violated(RANK_FORMAT " has lost its checkpoint", job->id, rank);
    }
}

uint64_t job_with_checkpoint(void)
{
    for (uint32_t i = 0; i < s->job_count; i++)
        for (const struct sched_task *task = s->jobs[i]->tasks; task; task = task->next)
            if (has_good_checkpoint(s->jobs[i], rank_of(&task->row)))
                return task->row.job;
    return 0;
}

/* ---- 3. dependencies ---- */

static uint32_t index_of(const struct model_job *model, uint32_t rank)
{
    return model->first_index + rank * model->index_step;
}

static bool partner_has_succeeded(const struct model_job *own, uint32_t rank, const struct model_job *other)
{
    if (!own->index_step || !other->index_step)
        return other->ranks[rank].has_succeeded;
    for (uint32_t theirs = 0; theirs < RANKS_MAX; theirs++)
        if (index_of(other, theirs) == index_of(own, rank))
            return other->ranks[theirs].has_succeeded;
    return false;
}

static bool is_met(const struct task_row *row, const char *item)
{
    const char tag = sched_item_tag(item);
    const struct sched_dependency d = sched_dependency_of(item);
    const struct model_job *own = model_of(row->job), *other = model_of(d.job);
    const struct model_rank *rank = d.rank == SCHED_WHOLE_JOB ? NULL : &other->ranks[d.rank];
    const bool has_succeeded = rank ? rank->was_successful : other->has_succeeded;
    const bool has_failed = rank ? rank->was_failed : other->has_failed;
    const uint64_t started_s = rank ? rank->started_s : other->started_s;
    if (own->was_retried && !sched_find(s, other->id)) /* a retry no longer waits for a job that was removed */
        return true;
    switch (tag) {
    case SCHED_AFTER:
        return has_succeeded;
    case SCHED_AFTER_FAILURE:
        return has_failed;
    case SCHED_AFTER_ANY:
        return has_succeeded || has_failed;
    case SCHED_AFTER_START:
        return started_s && started_s + d.delay_s <= s->now_s;
    case SCHED_AFTER_RANK:
        return partner_has_succeeded(own, row->rank, other);
    default:
        violated("the model has no rule for the dependency '%c'", tag);
    }
}

void check_dependencies(const struct task_row *row, const struct sched_spec *spec)
{
    if (spec->restart == JOB_RESTART_ALWAYS && row->allocation > 1) /* its update does not make a service wait again */
        return;
    const char *unmet = NULL;
    bool has_one = false;
    for (const char *item = sched_dependency_next(spec, NULL); item; item = sched_dependency_next(spec, item)) {
        has_one |= is_met(row, item);
        if (!is_met(row, item))
            unmet = item;
    }
    if (unmet && !(spec->after_either && has_one))
        violated(RANK_FORMAT " starts before its dependency '%c' on job %s", row->job, row->rank, sched_item_tag(unmet),
                 unmet);
}

/* Dependencies name only the first ranks. */
static void note_ranks(const struct sched_job *job, struct model_job *model)
{
    const struct sched_task *task = job->tasks;
    for (uint32_t n = 0; n < 3; n++) {
        while (task && task->row.rank < n)
            task = task->next;
        const struct task_row *row = task && task->row.rank == n ? &task->row : NULL;
        struct model_rank *rank = &model->ranks[n];
        const bool is_over = row ? row->state == TASK_ENDED : job->finished || job->stopped;
        rank->was_failed |= is_over && (!rank->has_succeeded || (row ? row->stop : job->stopped || n >= job->count));
        if (!rank->started_s && (is_over || (row && row->node)))
            rank->started_s = s->now_s;
    }
}

/* ---- 4. results ---- */

static void check_result(const struct sched_job *job, struct model_job *model)
{
    const bool has_succeeded = job->finished && !job->stopped && !job->failed && !job->spec.missed_deadline_s;
    if (job->stopped && !model->was_stopped && !job->failed_dependency)
        violated("job %" PRIu64 " is stopped without a command", job->id);
    for (uint32_t rank = 0; rank < job->count && has_succeeded && !model->has_succeeded; rank++)
        if (!model->ranks[rank].has_succeeded)
            violated(RANK_FORMAT " has not succeeded, but its job has", job->id, rank);
    if (!model->started_s && (job->allocations || job->last_run || job->finished))
        model->started_s = s->now_s;
    model->has_succeeded |= has_succeeded;
    model->has_failed |= job->finished && !has_succeeded;
}

static bool queue_attempt(const struct sched_job *job, const struct task_attempt *attempt)
{
    model_of(job->id)->attempts[attempt->allocation].queued_by = (uint16_t)world.schedulers;
    return true;
}

void note_archive(void)
{
    sched_archive_begin(s);
    for (uint32_t i = 0; i < s->job_count; i++) {
        struct model_job *model = model_of(s->jobs[i]->id);
        for (uint32_t n = 1; n <= s->jobs[i]->allocations; n++)
            model->attempts[n].is_stored |= model->attempts[n].queued_by == world.schedulers;
    }
    sched_archive_end(s);
}

void check_history(void)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        const struct model_job *model = model_of(s->jobs[i]->id);
        for (uint32_t n = 1; n <= s->jobs[i]->allocations; n++)
            if (model->attempts[n].is_due && !model->attempts[n].is_stored)
                violated("the history of job %" PRIu64 " lacks allocation %u", model->id, n);
    }
}

/* ---- 5. ports ---- */

static void check_ports(void)
{
    EACH_INDEX_OF (i, &world.nodes)
        for (const struct sched_task *a = s->on_node[i]; a; a = a->next_on_node)
            for (const struct sched_task *b = a->next_on_node; b; b = b->next_on_node)
                if (sched_common_port(&sched_version(a->job, a->row.version)->spec,
                                      &sched_version(b->job, b->row.version)->spec))
                    violated(RANK_FORMAT " shares a port with job %" PRIu64, a->row.job, a->row.rank, b->row.job);
}

void check_state(void)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        const struct sched_job *job = s->jobs[i];
        struct model_job *model = model_of(job->id);
        const char *indices = model->index_step ? NULL : sched_item_next(&job->spec, SCHED_INDICES, NULL);
        struct sched_range range;
        if (indices && sched_range_next(&indices, &range)) {
            model->first_index = range.first;
            model->index_step = range.step;
        }
        for (const struct sched_task *task = job->tasks; task; task = task->next)
            if (is_allocated(&task->row))
                note_policy(job, task);
        if (job->spec.restart != JOB_RESTART_NEVER || job->spec.rerun_lost ||
            sched_item_next(&job->spec, SCHED_CALLER, NULL))
            permit(job, ALL_RANKS);
        if (job->members)
            check_members(job);
        if (job->spec.movable)
            check_checkpoints(job, model);
        note_ranks(job, model);
        check_queueing(job, model);
        check_hold(job, model);
        check_result(job, model);
    }
    check_order();
    check_ports();
}

void rules_reset(void)
{
    job_count = 0;
    s->host.archive_attempt = queue_attempt;
}
