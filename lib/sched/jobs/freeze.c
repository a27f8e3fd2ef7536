/* Suspending tasks that cannot be saved. The setting JOB_RANK_FROZEN says what is wanted, and each pass follows it.
 *
 *   1. A suspended task has TASK_FROZEN and TASK_YIELDS. It keeps its node and its memory, and others get its CPUs.
 *   2. When it is resumed, it reserves its CPUs again, even beyond the node's size. So no later task takes them.
 *   3. It loses TASK_FROZEN once the tasks that are not frozen leave it those CPUs. An MPI job thaws as a whole.
 *
 * A node thaws a task by itself only to terminate it. */
#include "../private.h"

static void set_flags(struct sched *s, struct sched_task *task, uint32_t flags)
{
    struct sched_node *node = &s->nodes[task->row.node - 1];
    ASSERT(task->own && task_is_allocated(task));
    if (flags && !(task->row.flags & TASK_FROZEN))
        task->ran_ms += s->now_ms - task->placed_ms;
    task->placed_ms = s->now_ms;
    sched_release(node, task_spec(task));
    task->row.flags = (uint8_t)((task->row.flags & ~(TASK_FROZEN | TASK_YIELDS)) | flags);
    sched_reserve(node, task_spec(task));
    task_announce(s, task);
    store_task(s, task);
}

static bool is_resumed(const struct sched_task *task)
{
    return task_is_allocated(task) && (task->row.flags & (TASK_FROZEN | TASK_YIELDS)) == TASK_FROZEN;
}

static bool has_cpus(const struct sched *s, const struct sched_task *task)
{
    uint64_t millicores = 0;
    for (const struct sched_task *other = s->on_node[task->row.node - 1]; other; other = other->next_on_node)
        if (is_resumed(other) && other != task && !(other->job == task->job && task->job->spec.mpi))
            millicores += task_spec(other)->millicores;
    const struct sched_node *node = &s->nodes[task->row.node - 1];
    return node->millicores_reserved <= node->millicores + millicores;
}

void freeze_review(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        const bool is_wanted = rank_value(job->current, JOB_RANK_FROZEN, task->row.rank);
        if (task_is_allocated(task) && !task->row.stop && is_wanted == !(task->row.flags & TASK_YIELDS))
            set_flags(s, task, is_wanted ? TASK_FROZEN | TASK_YIELDS : TASK_FROZEN);
    }
    for (const struct sched_task *task = job->spec.mpi ? job->tasks : NULL; task; task = task->next)
        if (is_resumed(task) && !has_cpus(s, task))
            return;
    for (struct sched_task *task = job->tasks; task; task = task->next)
        if (is_resumed(task) && has_cpus(s, task))
            set_flags(s, task, 0);
}

bool freeze_reason(const struct sched_job *job, char *to, uint32_t capacity)
{
    uint32_t suspended = 0, resumed = 0;
    for (const struct sched_task *task = job->has_own_specs ? job->tasks : NULL; task; task = task->next) {
        if (task_is_allocated(task) && !task->row.stop && task->row.flags & TASK_YIELDS)
            suspended++;
        if (is_resumed(task) && !task->row.stop)
            resumed++;
    }
    if (suspended)
        base_format(to, capacity, "%u of %u tasks suspended in memory; `job resume` continues them", suspended,
                    job->count);
    else if (resumed)
        base_format(to, capacity, "%u of %u tasks continue once their CPUs are free", resumed, job->count);
    return suspended || resumed;
}
