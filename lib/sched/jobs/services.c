/* Services: updates, and moves off drained nodes. Both replace one task of a job at a time.
 *
 * Where the job may overlap and another node has capacity, a successor starts beside the task, and the task is stopped
 * once the successor has been ready for SETTLE_MS. Otherwise the task is stopped first. An update takes its next step
 * only while as many tasks are ready as when it began. If a task of the new version ends, or a step takes too long, the
 * two versions change places and the same steps lead back. A step back that takes too long is forced, so it always
 * ends. */
#include "../private.h"

#define SETTLE_MS      2000u
#define MOVE_AGAIN_MS  10000u /* after a successor has failed */
#define STEP_MARGIN_MS 30000u /* for a step, beyond the grace period and the wait for health */

bool task_is_ready(const struct sched_task *task)
{
    return task->row.state == TASK_RUNNING && !task->row.stop &&
           (task->row.flags & TASK_HEALTHY || !sched_spec_health(task_spec(task)));
}

static bool is_settled(const struct sched *s, const struct sched_task *task)
{
    return task_is_ready(task) && s->now_ms - task->ready_ms >= SETTLE_MS;
}

static bool is_outdated(const struct sched_task *task)
{
    return task->job->previous && task_is_allocated(task) && task->row.version != task->job->version;
}

/* A task without a health check may not listen yet, so it counts only once it has settled or if there is no other. */
struct node_set sched_serving(const struct sched *s, const struct sched_job *job)
{
    struct node_set ready = {0}, proven = {0}, heard = {0};
    for (const struct sched_task *task = job->tasks; task; task = task->next) {
        if (!task_is_ready(task))
            continue;
        node_set_add(&ready, task->row.node);
        if (s->nodes[task->row.node - 1].up)
            node_set_add(&heard, task->row.node);
        if (task->row.flags & TASK_HEALTHY || is_settled(s, task) || !job_is_service(job))
            node_set_add(&proven, task->row.node);
    }
    if (!node_set_is_empty(&heard)) /* else a node that still has its lease may only be slow */
        ready = heard;
    node_set_intersect(&proven, &ready);
    return node_set_is_empty(&proven) ? ready : proven;
}

/* ---- successors ---- */

/* A movable task and its successor would share the checkpoints of their rank. */
static bool may_overlap(const struct sched_job *job)
{
    return job->spec.overlap == SCHED_OVERLAP_YES && !job->spec.mpi && !job->spec.movable;
}

/* A successor may take one slot more than a node has, so that an array does not keep a service from overlapping. */
static void demand_of_replacement(const struct sched *s, const struct sched_task *task, struct sched_demand *demand)
{
    demand_of(s, &task->job->spec, task->job, demand);
    demand->limited = (struct node_set){0};
    EACH_INDEX_OF (i, &s->known)
        if (may_overlap(task->job) && task_is_ready(task))
            demand->extra_slots[i]++;
}

static bool start_successor(struct sched *s, const struct sched_task *replaced, struct sched_demand *demand)
{
    uint32_t node = licenses_are_unused(s, replaced->job) ? choose_node(s, replaced->job, demand) : 0;
    struct sched_task *task = node ? task_add(s, replaced->job, replaced->row.rank) : NULL;
    if (!task)
        return false;
    task->row.attempt = replaced->row.attempt;
    task_allocate(s, task, node);
    return true;
}

static void review_successor(struct sched *s, struct sched_job *job)
{
    struct sched_task *successor = job->successor, *replaced = task_find(job, successor->row.rank);
    if (successor->row.stop)
        return;
    bool needed = replaced->row.stop || is_outdated(replaced) || task_must_leave(s, replaced);
    if (!needed || (is_outdated(successor) && !replaced->row.stop))
        task_request_stop(s, successor, TASK_STOP_UPDATE);
    else if (is_settled(s, successor))
        task_request_stop(s, replaced, is_outdated(replaced) ? TASK_STOP_UPDATE : TASK_STOP_DRAIN);
}

/* ---- updates ---- */

static void exchange_versions(struct sched *s, struct sched_job *job, enum job_update update)
{
    queue_remove(s, job);
    job_swap_versions(job);
    queue_add(s, job);
    job->update = update;
    job->awaits = job->id; /* until this pass has checked the dependencies of the other version */
    s->dependency_news = true;
    job->step_ms = s->now_ms;
    job->move_due_ms = 0;
    for (struct sched_task *task = job->tasks; task; task = task->next)
        if (task->row.state == TASK_WAITING)
            task->due_ms = task->failures = 0;
}

static void revert(struct sched *s, struct sched_job *job)
{
    exchange_versions(s, job, JOB_UPDATE_REVERTING);
    store_job(s, job);
}

static void end_update(struct sched *s, struct sched_job *job)
{
    if (job->update == JOB_UPDATE_ROLLING || job->update == JOB_UPDATE_REVERTING)
        job->update = job->update == JOB_UPDATE_ROLLING ? JOB_UPDATE_DONE : JOB_UPDATE_REVERTED;
    version_free(s, job->previous);
    job->previous = NULL;
    store_only_version(s, job);
    s->garbage++;
}

void service_task_ended(struct sched *s, const struct sched_task *task)
{
    struct sched_job *job = task->job;
    bool failed = task_outcome(task) == ATTEMPT_FAILED;
    if (task == job->successor)
        job->move_due_ms = s->now_ms + MOVE_AGAIN_MS;
    if (job->previous && job->update == JOB_UPDATE_ROLLING && !is_outdated(task) && failed)
        revert(s, job);
}

/* Two tasks of a job may not be able to share a port. */
static void avoid_own_tasks(struct sched_demand *demand)
{
    EACH_NODE_OF (n, demand->among)
        if (demand->own[n - 1])
            node_set_add(&demand->avoided, n);
}

static void replace_outdated(struct sched *s, struct sched_task *task)
{
    struct sched_job *job = task->job;
    struct sched_demand demand;
    demand_of_replacement(s, task, &demand);
    avoid_own_tasks(&demand);
    if (job->update == JOB_UPDATE_ROLLING ||
        !job->move_due_ms) /* else a successor has failed, and this is no progress */
        job->step_ms = s->now_ms;
    if (!may_overlap(job) || !start_successor(s, task, &demand))
        task_request_stop(s, task, TASK_STOP_UPDATE);
}

static uint64_t step_limit_ms(const struct sched_job *job)
{
    const struct sched_spec *old = &job->previous->spec, *new = &job->spec;
    return (uint64_t)(old->grace_ms ? old->grace_ms : SCHED_GRACE_MS) +
           (new->health_wait_ms ? new->health_wait_ms : SCHED_HEALTH_WAIT_MS) + STEP_MARGIN_MS;
}

static void roll(struct sched *s, struct sched_job *job)
{
    struct sched_task *next = NULL;
    uint32_t ready = 0, outdated = 0;
    bool in_flight = job->successor;
    for (struct sched_task *task = job->tasks; task; task = task->next) {
        if (is_outdated(task) && task->row.state == TASK_RUNNING && !task_is_ready(task) && !in_flight)
            task_request_stop(s, task, TASK_STOP_UPDATE); /* it serves nobody */
        if (is_outdated(task))
            outdated++;
        if (task_is_ready(task) && task != job->successor)
            ready++;
        if (!next && is_outdated(task) && !task->row.stop)
            next = task;
        in_flight |=
            is_outdated(task) ? task->row.stop != TASK_STOP_NONE : task_is_allocated(task) && !is_settled(s, task);
    }
    uint32_t wanted = job->serving < job->count - job->failed ? job->serving : job->count - job->failed;
    bool steady = !in_flight && ready >= wanted;
    bool is_late = s->now_ms - job->step_ms > step_limit_ms(job);
    if (!outdated && (steady || job->update != JOB_UPDATE_ROLLING)) {
        end_update(s, job);
    } else if (is_late && next && job->update != JOB_UPDATE_ROLLING) {
        job->step_ms = s->now_ms;
        task_request_stop(s, next, TASK_STOP_UPDATE);
    } else if (steady && next && s->now_ms >= job->move_due_ms) {
        replace_outdated(s, next);
    } else if (is_late && job->update == JOB_UPDATE_ROLLING) {
        revert(s, job);
    }
}

void service_review(struct sched *s, struct sched_job *job)
{
    if (job->successor)
        review_successor(s, job);
    if (job->previous && !job->stopped)
        roll(s, job);
}

/* An update of a service that has no ready task must still bring one up. */
static void count_serving(const struct sched *s, struct sched_job *job)
{
    job->serving = 0;
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (task_is_ready(task) && task != job->successor)
            job->serving++;
    if (!job->serving)
        job->serving++;
    job->step_ms = s->now_ms;
}

void service_loaded(const struct sched *s, struct sched_job *job)
{
    if (job->previous)
        count_serving(s, job);
}

static bool may_update(const struct sched *s, const struct sched_job *job, const struct sched_spec *spec,
                       char refusal[JOB_TEXT_MAX + 1])
{
    refusal[0] = 0;
    if (!job_is_service(job) || job->spec.mpi)
        REFUSE(refusal, "it is not a service; `job retry` runs the failed ranks of a job again");
    else if (job->finished || job->stopped)
        REFUSE(refusal, "the job %s", job->finished ? "has finished" : "is stopping");
    else if (job->previous)
        REFUSE(refusal, "an update is in progress");
    else if (job->spec.hold)
        REFUSE(refusal, "it is held, so its tasks cannot be replaced; release it first");
    else if (spec->restart != JOB_RESTART_ALWAYS || spec->mpi || sched_item_next(spec, SCHED_CRON, NULL))
        REFUSE(refusal, "an update cannot turn a service into another kind of job");
    else if (spec->movable && !job->spec.movable)
        REFUSE(refusal, "an update cannot make a service movable");
    else if (spec->overlap == SCHED_OVERLAP_YES && job->spec.movable)
        REFUSE(refusal, "the tasks of a movable service cannot overlap");
    else if (strcmp(sched_item_next(spec, SCHED_NAME, NULL), job->name) != 0)
        REFUSE(refusal, "an update cannot change the name");
    else if (!sched_same_items(&job->spec, spec, SCHED_LICENSES))
        REFUSE(refusal, "an update cannot change the licenses of a service");
    else if (sched_spec_level(spec) > s->level || queue_lacks_bytes(s))
        REFUSE(refusal, "%s", sched_spec_level(spec) > s->level ? "an option is unknown" : "the queue is full");
    return !refusal[0] && job_could_run(s, spec, refusal) &&
           (job->allocations || job_may_depend(s, job, spec, refusal));
}

void sched_update(struct sched *s, struct sched_job *job, const struct sched_spec *given,
                  char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec spec = *given;
    if (!may_update(s, job, given, refusal))
        return;
    spec.token = job->spec.token;
    spec.classes = job->spec.classes;
    spec.prefix = job->spec.prefix;
    spec.named = job->spec.named;
    spec.count = job->spec.count;
    spec.movable = job->spec.movable;
    spec.hold = job->spec.hold;
    spec.missed_deadline_s = 0;
    if (!spec.overlap)
        spec.overlap = job->spec.overlap;
    spec.version = job->versions;
    do
        spec.version = (spec.version + 1) & UINT16_MAX;
    while (spec.version == job->version);
    DRAFT(full, s);
    if (!policy_apply(s, job, &spec, &full, refusal) || !share_admits_version(s, &full.spec, job->current, refusal) ||
        !spec_can_be_stored(s, &full.spec, NULL, refusal))
        return;
    count_serving(s, job);
    job->previous = version_of(s, &full.spec);
    if (!job->previous)
        return;
    parts_share(s, job->previous, job->current);
    job->versions = (uint16_t)spec.version;
    exchange_versions(s, job, JOB_UPDATE_ROLLING);
    store_staged_version(s, job);
}

/* ---- draining ---- */

/* A task leaves only if another node has capacity. Those that cannot overlap leave the node one at a time. */
void services_drain(struct sched *s, uint32_t node)
{
    struct sched_task *to_stop = NULL;
    struct sched_demand demand;
    bool stopping = false;
    for (struct sched_task *task = s->on_node[node - 1]; task; task = task->next_on_node) {
        struct sched_job *job = task->job;
        stopping |= task->row.stop == TASK_STOP_DRAIN;
        if (task->row.stop || !job_is_service(job) || task_moves_itself(task) || job->successor || job->previous ||
            s->now_ms < job->move_due_ms)
            continue;
        demand_of_replacement(s, task, &demand);
        if (!sched_fits_somewhere(s->nodes, &demand))
            continue;
        if (job->move_due_ms) /* a successor has failed */
            avoid_own_tasks(&demand);
        if (!(may_overlap(job) && task_is_ready(task) && start_successor(s, task, &demand)) && !to_stop)
            to_stop = task;
    }
    if (to_stop && !stopping)
        task_request_stop(s, to_stop, TASK_STOP_DRAIN);
}

/* True if the job's own rules, not a shortage or an outage, keep its task from every other node. */
static bool is_bound(const struct sched *s, const struct sched_task *task)
{
    struct sched_demand demand;
    demand_of(s, &task->job->spec, task->job, &demand);
    EACH_INDEX_OF (i, &s->known) {
        const struct sched_node *node = &s->nodes[i];
        enum sched_verdict verdict =
            node->node && node->node != task->row.node ? sched_fit(node, &demand) : SCHED_CONSTRAINT;
        if (verdict == SCHED_FITS || verdict == SCHED_DOWN ||
            (verdict > SCHED_AVOIDED && verdict != SCHED_PORT_TAKEN && verdict != SCHED_SMALL_SCRATCH &&
             verdict != SCHED_MAINTENANCE))
            return false;
    }
    return true;
}

void sched_evict(struct sched *s, uint32_t node)
{
    struct sched_task *task = sched_is_member(s, node) && s->nodes[node - 1].drained ? s->on_node[node - 1] : NULL;
    while (task) {
        bool stops = !task->row.stop && job_is_service(task->job) && !task->job->successor && is_bound(s, task);
        if (stops && task_moves_itself(task)) { /* it waits in its checkpoint */
            task->move->row.wish = WISH_MOVE;
            task->move->target = node;
            stops = false;
        }
        if (stops)
            task_request_stop(s, task, TASK_STOP_DRAIN); /* which reorders the list */
        task = stops ? s->on_node[node - 1] : task->next_on_node;
    }
}
