/* Changes to a job in the queue: hold, release, requeue, and new options. */
#include "../private.h"

#define ALL_RANKS UINT32_MAX

bool job_may_change(const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (job->previous)
        REFUSE(refusal, "an update is in progress");
    return !refusal[0];
}

enum sched_hold hold_by(const struct sched_job *job, bool by_admin)
{
    return by_admin && cluster_user(job->spec.classes) != OWNER_ADMIN ? SCHED_HOLD_ADMIN : SCHED_HOLD_OWNER;
}

void sched_hold(struct sched *s, struct sched_job *job, bool held, bool by_admin, char refusal[JOB_TEXT_MAX + 1])
{
    DRAFT(d, s);
    if (!job_may_change(job, refusal) || (held && !by_admin && job->spec.hold))
        return;
    if (!held && !by_admin && ranks_have_admin_hold(job, "")) {
        REFUSE(refusal, "an admin has held it, so only an admin can release it");
        return;
    }
    if (!draft_copy(&d, &job->spec, refusal))
        return;
    d.spec.hold = held ? hold_by(job, by_admin) : SCHED_HOLD_NONE;
    if (!held)
        sched_draft_clear_ranks(&d, JOB_RANK_HOLD);
    if ((d.spec.hold == job->spec.hold && d.spec.items_bytes == job->spec.items_bytes) ||
        !spec_can_be_stored(s, &d.spec, job->current, refusal))
        return;
    job->progress_ms = s->now_ms;
    job_replace_spec(s, job, &d.spec);
}

void sched_requeue(struct sched *s, struct sched_job *job, uint32_t rank, uint32_t allocations,
                   char refusal[JOB_TEXT_MAX + 1])
{
    if (!job_may_change(job, refusal))
        return;
    if (rank != ALL_RANKS && job->spec.mpi) {
        REFUSE(refusal, "an MPI job can only be requeued as a whole");
        return;
    }
    if (sched_item_next(&job->spec, SCHED_CALLER, NULL)) {
        REFUSE(refusal, "an interactive allocation cannot be requeued");
        return;
    }
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (!task_is_allocated(task) || task->row.allocation > allocations ||
            (rank != ALL_RANKS && task->row.rank != rank))
            continue;
        if (task->row.stop == TASK_STOP_PREEMPT || (job->members && !job->stopped)) /* it might continue otherwise */
            task->row.stop = TASK_STOP_NONE;
        task_request_stop(s, task, TASK_STOP_REQUEUE);
    }
}

/* ---- new options ---- */

static bool same_dependencies(const struct sched_spec *a, const struct sched_spec *b)
{
    for (const char *x = NULL, *y = NULL;;) {
        x = sched_dependency_next(a, x);
        y = sched_dependency_next(b, y);
        if (!x || !y)
            return x == y && a->after_either == b->after_either;
        if (sched_item_tag(x) != sched_item_tag(y) || strcmp(x, y) != 0)
            return false;
    }
}

bool job_may_depend(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec,
                    char refusal[JOB_TEXT_MAX + 1])
{
    if (same_dependencies(&job->spec, spec) && spec->singleton == job->spec.singleton)
        return spec->count == job->spec.count || partners_admit(s, spec, spec->count, refusal);
    for (const char *item = sched_dependency_next(spec, NULL); item; item = sched_dependency_next(spec, item))
        if (sched_dependency_of(item).job >= job->id)
            REFUSE(refusal, "a job can only wait for one that was submitted before it");
    if (job_has_started(job))
        REFUSE(refusal, "it has started, so its dependencies cannot change");
    return !refusal[0] && dependencies_admit(s, spec, refusal) &&
           (spec->count != job->spec.count || partners_admit(s, spec, job->count, refusal));
}

/* The ids of an array's tasks were set aside at its submission. */
static bool same_indices(const struct sched_spec *a, const struct sched_spec *b)
{
    return sched_same_items(a, b, SCHED_INDICES) && (a->count == b->count || !sched_item_next(a, SCHED_INDICES, NULL));
}

static bool raises_running_limit(const struct sched_job *job, const struct sched_spec *spec)
{
    struct sched_rank_walk ranks = sched_rank_walk(spec);
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        const uint64_t old_ms = task_is_allocated(task) ? task_spec(task)->timeout_ms : 0;
        const uint64_t new_ms = old_ms ? sched_rank_walk_to(&ranks, task->row.rank).timeout_ms : 0;
        if (old_ms && (!new_ms || new_ms > old_ms))
            return true;
    }
    return false;
}

bool job_may_adopt(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, bool by_admin,
                   char refusal[JOB_TEXT_MAX + 1])
{
    if (!by_admin && raises_running_limit(job, spec))
        REFUSE(refusal, "only an admin can raise the time limit while tasks run");
    else if (sched_spec_level(spec) > s->level)
        REFUSE(refusal, "an option is unknown");
    else if (spec->version != job->version && queue_lacks_bytes(s))
        REFUSE(refusal, "the queue is full");
    const bool keeps_current = spec->version != job->version && (job->allocated || job_saved_count(job));
    const struct sched_version *replaced = keeps_current ? NULL : job->current;
    return !refusal[0] && (by_admin || share_admits_version(s, spec, replaced, refusal)) &&
           spec_can_be_stored(s, spec, replaced, refusal);
}

static bool may_amend(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, bool by_admin,
                      char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_spec *old = &job->spec;
    const char *cron = sched_item_next(spec, SCHED_CRON, NULL);
    if (spec->restart == JOB_RESTART_ALWAYS || spec->mpi != old->mpi || spec->movable != old->movable ||
        !spec->checkpoint_ms != !old->checkpoint_ms || !cron != !job->periodic || spec->allocation != old->allocation)
        REFUSE(refusal, "an update cannot turn it into another kind of job");
    else if (strcmp(sched_item_next(spec, SCHED_NAME, NULL), job->name) != 0)
        REFUSE(refusal, "an update cannot change the name");
    else if (!same_indices(old, spec))
        REFUSE(refusal, "an update cannot change the indices");
    else if (cron && !sched_cron_next(cron, s->now_s))
        REFUSE(refusal, "invalid cron '%.70s'", cron);
    else if (spec->count != old->count && (job->next_rank || job->tasks))
        REFUSE(refusal, "it has started, so only `job scale` can change its number of tasks");
    else if (job->allocated && !same_reservation(old, spec))
        REFUSE(refusal, "its memory and CPUs cannot change while tasks run");
    else if (spec->deadline_s && job_pending(job) > job_saved_count(job)) /* an update must not cancel them */
        (void)deadline_admits(s, spec, refusal);
    return !refusal[0] && job_may_adopt(s, job, spec, by_admin, refusal) && job_may_depend(s, job, spec, refusal) &&
           job_could_run(s, spec, refusal) && kept_admits(job, spec, refusal);
}

uint16_t job_unused_version(const struct sched_job *job)
{
    uint16_t number = job->version;
    do
        number++;
    while (kept_find(job, number));
    return number;
}

/* A node reads the job's time limit when it gets a row with TASK_AMENDED, or with another version. */
static void announce_time_limit(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (!task->has_new_limit)
            continue;
        if (!kept_find(job, task->row.version))
            task->row.version = job->version;
        task_announce(s, task);
        store_task(s, task);
    }
}

void job_adopt_version(struct sched *s, struct sched_job *job, const struct sched_spec *spec)
{
    struct sched_rank_walk ranks = sched_rank_walk(spec);
    for (struct sched_task *task = job->tasks; task; task = task->next)
        task->has_new_limit = task_is_allocated(task) &&
                              (task_spec(task)->timeout_ms != sched_rank_walk_to(&ranks, task->row.rank).timeout_ms ||
                               sched_cutoff_s(&job->spec) != sched_cutoff_s(spec));
    kept_keep_current(s, job);
    if (spec->count != job->spec.count)
        job->count = spec->count;
    job->versions = (uint16_t)spec->version;
    job_replace_spec(s, job, spec);
    announce_time_limit(s, job);
}

static bool carry_verdicts_over(const struct sched *s, const struct sched_job *job, struct sched_draft *d,
                                char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_verdicts verdicts;
    if (!same_dependencies(&job->spec, &d->spec))
        return verdicts_prepare(s, d, refusal);
    sched_verdicts_read(&job->spec, &verdicts);
    if (!sched_draft_set_verdicts(d, &verdicts))
        REFUSE(refusal, "%s", d->error);
    return !refusal[0];
}

/* A job keeps the partition and the time limit that it was admitted with, and an admin may grant it any time. */
void sched_amend(struct sched *s, struct sched_job *job, const struct sched_spec *given, bool by_admin,
                 char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec spec = *given;
    ASSERT(!job_is_service(job));
    spec.token = job->spec.token;
    spec.classes = job->spec.classes;
    spec.prefix = job->spec.prefix;
    spec.named = job->spec.named;
    spec.hold = job->spec.hold;
    spec.agents_secret = job->next_rank || job->tasks ? job->spec.agents_secret : gang_secret(s, &spec);
    spec.version = job_unused_version(job);
    spec.missed_deadline_s = spec.missed_deadline_s && !spec.deadline_s ? job->spec.missed_deadline_s : 0;
    const bool is_admitted_anew = !sched_same_items(&job->spec, &spec, SCHED_PARTITION) ||
                                  (spec.timeout_ms != job->spec.timeout_ms && !(by_admin && spec.timeout_ms));
    DRAFT(full, s);
    if (!job_may_change(job, refusal) || !draft_copy(&full, &spec, refusal) ||
        (is_admitted_anew && !policy_apply(s, job, &spec, &full, refusal)) ||
        !ranks_carry_over(s, job, given, &full, refusal) || !carry_verdicts_over(s, job, &full, refusal) ||
        !owner_admits(s, &full.spec, refusal) || !may_amend(s, job, &full.spec, by_admin, refusal))
        return;
    if (job->periodic && periodic_due(job) > s->now_s) /* a new schedule does not catch up on the past */
        job->cron_s = s->now_s;
    job_adopt_version(s, job, &full.spec);
    s->garbage++;
    job_check_dependencies(s, job);
    job_finish_if_done(s, job);
}
