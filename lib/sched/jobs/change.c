/* Changes to a job in the queue: hold, release, requeue, and new options. */
#include "../private.h"

#define ALL_RANKS UINT32_MAX

static bool may_change(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    if (!level_allows_queueing(s, refusal))
        return false;
    if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (job->previous)
        REFUSE(refusal, "an update is in progress");
    return !refusal[0];
}

static bool can_store(const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    if (!sched_spec_encode(spec, (uint8_t[JOB_SPEC_MAX]){0}))
        REFUSE(refusal, "the command and options are too long; put them in a script");
    return !refusal[0];
}

void sched_hold(struct sched *s, struct sched_job *job, bool held, bool by_admin, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec spec = job->spec;
    if (!may_change(s, job, refusal))
        return;
    if (spec.hold == SCHED_HOLD_ADMIN && !by_admin) {
        if (!held)
            REFUSE(refusal, "an admin has held it, so only an admin can release it");
        return;
    }
    spec.hold = by_admin && cluster_user(spec.classes) != OWNER_ADMIN ? SCHED_HOLD_ADMIN : SCHED_HOLD_OWNER;
    spec.hold = held ? spec.hold : SCHED_HOLD_NONE;
    if (spec.hold == job->spec.hold || !can_store(&spec, refusal))
        return;
    job->progress_ms = s->now_ms;
    job_replace_spec(s, job, &spec);
}

void sched_requeue(struct sched *s, struct sched_job *job, uint32_t rank, uint32_t allocations,
                   char refusal[JOB_TEXT_MAX + 1])
{
    if (!may_change(s, job, refusal))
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
        if (task->row.stop == TASK_STOP_PREEMPT) /* which would save a movable task */
            task->row.stop = TASK_STOP_NONE;
        task_request_stop(s, task, TASK_STOP_REQUEUE);
    }
}

/* ---- new options ---- */

static const char *next_dependency(const struct sched_spec *spec, const char *item)
{
    while ((item = sched_item_next(spec, 0, item)) && !sched_tag_is_dependency(sched_item_tag(item)))
        continue;
    return item;
}

static bool same_dependencies(const struct sched_spec *a, const struct sched_spec *b)
{
    for (const char *x = NULL, *y = NULL;;) {
        x = next_dependency(a, x);
        y = next_dependency(b, y);
        if (!x || !y)
            return x == y;
        if (sched_item_tag(x) != sched_item_tag(y) || strcmp(x, y) != 0)
            return false;
    }
}

bool job_may_depend(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec,
                    char refusal[JOB_TEXT_MAX + 1])
{
    if (same_dependencies(&job->spec, spec) && spec->singleton == job->spec.singleton)
        return spec->count == job->spec.count || partners_admit(s, spec, spec->count, refusal);
    for (const char *item = NULL; (item = next_dependency(spec, item));)
        if (sched_job_id(item) >= job->id)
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

static bool may_amend(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec, bool by_admin,
                      char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_spec *old = &job->spec;
    const char *cron = sched_item_next(spec, SCHED_CRON, NULL);
    const bool is_longer = old->timeout_ms && (!spec->timeout_ms || spec->timeout_ms > old->timeout_ms);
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
    else if (job->allocated && is_longer && !by_admin)
        REFUSE(refusal, "only an admin can raise the time limit while tasks run");
    else if (sched_spec_level(spec) > s->level || s->spec_bytes + JOB_SPEC_MAX > SCHED_SPEC_BYTES_MAX)
        REFUSE(refusal, "%s", sched_spec_level(spec) > s->level ? "an option is unknown" : "the queue is full");
    return !refusal[0] && can_store(spec, refusal) && job_may_depend(s, job, spec, refusal) &&
           job_could_run(s, spec, refusal) && kept_admits(s, job, spec, refusal);
}

static uint16_t unused_version(const struct sched_job *job)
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
        if (!task_is_allocated(task))
            continue;
        if (!kept_find(job, task->row.version))
            task->row.version = job->version;
        task_announce(s, task);
        store_task(s, task);
    }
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
    spec.version = unused_version(job);
    struct sched_draft full;
    if (!may_change(s, job, refusal))
        return;
    if (!sched_same_items(&job->spec, &spec, SCHED_PARTITION) ||
        (spec.timeout_ms != job->spec.timeout_ms && !(by_admin && spec.timeout_ms))) {
        if (!policy_apply(s, &spec, &full, refusal))
            return;
        spec = full.spec;
    }
    if (!owner_admits(s, &spec, refusal) || !may_amend(s, job, &spec, by_admin, refusal))
        return;
    const bool has_new_limit = spec.timeout_ms != job->spec.timeout_ms;
    kept_keep_current(s, job);
    if (job->periodic && periodic_due(job) > s->now_s) /* a new schedule does not catch up on the past */
        job->cron_s = s->now_s;
    job->count = spec.count != job->spec.count ? spec.count : job->count;
    job->versions = (uint16_t)spec.version;
    job_replace_spec(s, job, &spec);
    if (has_new_limit)
        announce_time_limit(s, job);
    s->garbage++;
    job_check_dependencies(s, job);
    job_finish_if_done(s, job);
}
