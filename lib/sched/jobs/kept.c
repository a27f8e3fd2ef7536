/* The specifications that started tasks keep after an update of a job that is no service.
 *
 *   - A task that runs or is saved keeps what it runs and its reservation. Its next attempt gets the current ones.
 *   - The rest is the job's: the time limit, the restart policy, the place in the queue, and which nodes it may use.
 *     While none of those nodes could restore it, it has its own constraints and partition again.
 *   - A kept specification is stored before its replacement, and deleted after the last row that needs it has changed.
 *   - A version that is not kept stands for the current one. */
#include "../private.h"

static bool has_started(const struct sched_task *task)
{
    return task_is_allocated(task) || task_is_saved(task);
}

struct sched_kept *kept_find(const struct sched_job *job, uint32_t number)
{
    struct sched_kept *kept = number == job->version ? NULL : job->kept;
    while (kept && kept->version->spec.version != number)
        kept = kept->next;
    return kept;
}

static struct sched_spec as_planned(const struct sched_spec *of_job, const struct sched_spec *of_task)
{
    struct sched_spec spec = *of_job;
    spec.memory_bytes = of_task->memory_bytes;
    spec.millicores = of_task->millicores;
    spec.exclusive = of_task->exclusive;
    spec.scratch_mib = of_task->scratch_mib;
    spec.grace_ms = of_task->grace_ms;
    spec.checkpoint_ms = of_task->checkpoint_ms;
    return spec;
}

void kept_derive(struct sched_job *job)
{
    for (struct sched_kept *kept = job->kept; kept; kept = kept->next)
        kept->planned = as_planned(&job->spec, &kept->version->spec);
}

bool kept_add(struct sched *s, struct sched_job *job, struct sched_version *version)
{
    struct sched_kept *kept = version ? state_allocate(s, sizeof *kept) : NULL;
    if (!kept) {
        version_free(s, version);
        return false;
    }
    *kept = (struct sched_kept){job->kept, version, as_planned(&job->spec, &version->spec)};
    job->kept = kept;
    return !version->runs || job_give_own_specs(s, job);
}

void kept_free(struct sched *s, struct sched_kept **link)
{
    struct sched_kept *kept = *link;
    *link = kept->next;
    version_free(s, kept->version);
    s->host.release(kept);
}

void kept_keep_current(struct sched *s, struct sched_job *job)
{
    bool is_needed = false;
    ASSERT(!job_is_service(job));
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (!has_started(task) || kept_find(job, task->row.version))
            continue;
        is_needed = true;
        if (task->row.version != job->version) {
            task->row.version = job->version;
            store_task(s, task);
        }
    }
    if (!is_needed || !kept_add(s, job, version_of(s, &job->current->spec)))
        return;
    parts_share(s, job->kept->version, job->current);
    store_kept(s, job, job->kept->version);
}

static bool is_in_use(const struct sched_job *job, uint32_t number)
{
    for (const struct sched_task *task = job->tasks; task && number != job->version; task = task->next)
        if (task->row.version == number && has_started(task))
            return true;
    return false;
}

void kept_collect(struct sched *s, struct sched_job *job)
{
    for (struct sched_kept **link = &job->kept; *link;) {
        const uint32_t number = (*link)->version->spec.version;
        if (is_in_use(job, number)) {
            link = &(*link)->next;
            continue;
        }
        erase_kept(s, job, number);
        kept_free(s, link);
        s->garbage++;
    }
}

static bool has_node(const struct sched *s, const struct sched_task *task, const struct sched_spec *spec)
{
    const struct node_set other_cpu = moves_other_cpu(s, task->job, task);
    struct sched_demand demand;
    demand_init(s, spec, task->job, &demand);
    EACH_INDEX_OF (i, &s->known) {
        if (!s->fences[i] || node_set_has(&other_cpu, i + 1))
            continue;
        const enum sched_verdict verdict = sched_fit(&s->nodes[i], &demand);
        if (verdict == SCHED_FITS || verdict >= SCHED_DOWN)
            return true;
    }
    return false;
}

void kept_review(struct sched *s, struct sched_job *job)
{
    kept_collect(s, job);
    kept_derive(job);
    for (const struct sched_task *task = job->kept && job->spec.movable ? job->tasks : NULL; task; task = task->next) {
        struct sched_kept *kept = has_started(task) ? kept_find(job, task->row.version) : NULL;
        if (kept && !has_node(s, task, &kept->planned)) {
            kept->planned.items = kept->version->spec.items;
            kept->planned.items_bytes = kept->version->spec.items_bytes;
        }
    }
}

bool kept_admits(const struct sched_job *job, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    if (!sched_same_items(&job->spec, spec, SCHED_PORT) && (job->allocated || job_saved_count(job))) {
        REFUSE(refusal, "its ports cannot change while tasks hold them");
        return false;
    }
    if (!sched_same_items(&job->spec, spec, SCHED_LICENSES) && (job->allocated || job_saved_count(job))) {
        REFUSE(refusal, "its licenses cannot change while tasks run or are saved");
        return false;
    }
    return true;
}
