/* The order in which a pass takes the jobs.
 *
 * Each owner's jobs form a queue by priority, nice value and age. The next task goes to the owner whose first job has
 * the highest priority_among_owners(), and among those to the one whose present and recent use of the cluster is
 * smallest. A nice value above 0 counts as use.
 *
 * Two rules keep a job from starving behind owners who use less. An owner's first blocked job ages: all that starts
 * meanwhile is credited to it. And a job with a reservation keeps its turn until it starts. Both count only while no
 * earlier job of the same owner wants capacity, since that job would get it instead. */
#include "../private.h"

#define WHOLE         1000000ull
#define AGING_DIVISOR 8u
#define NICE_WHOLE    10000 /* the nice value that counts as the whole cluster */

/* The part of the cluster that one task takes, by the resource of which it takes most. */
static uint64_t weight_of(const struct shares *shares, const struct sched_job *job, const struct sched_spec *spec)
{
    const uint64_t cpu = spec->millicores ? spec->millicores * WHOLE / shares->millicores : WHOLE / shares->slots;
    const uint64_t memory =
        ((spec->memory_bytes ? spec->memory_bytes : job->estimate_bytes) >> 10) * WHOLE / (shares->memory_bytes >> 10);
    const uint64_t weight = cpu > memory ? cpu : memory;
    return weight < WHOLE ? weight : WHOLE; /* its nodes may be down */
}

static void add_tasks(const struct sched *s, const struct shares *shares, const struct sched_job *job,
                      const struct sched_spec *spec, uint32_t count)
{
    job->owner->used += count * weight_of(shares, job, spec);
    owner_add_tasks(s, job, spec, count);
}

void shares_add_started(struct sched *s, const struct shares *shares, const struct sched_job *job,
                        const struct sched_spec *spec, uint32_t count)
{
    add_tasks(s, shares, job, spec, count);
    s->started += count * weight_of(shares, job, spec);
}

static void add_job(const struct sched *s, struct shares *shares, struct sched_job *job)
{
    struct sched_share **link = &shares->first;
    while (*link && (*link)->owner != job->owner)
        link = &(*link)->next;
    if (*link) {
        (*link)->last_job->next_of_owner = job;
    } else {
        const uint64_t weight = owner_limit(s, job->owner->user, JOB_LIMIT_SHARES);
        job->share = (struct sched_share){.owner = job->owner, .weight = weight ? weight : 1, .job = job};
        *link = &job->share;
    }
    (*link)->last_job = job;
    job->next_of_owner = NULL;
    job->is_behind_limit = false;
    job->owner->jobs++;
    if (!job->allocated)
        return;
    const bool is_uniform = !job->kept && !job->has_own_specs;
    if (is_uniform)
        add_tasks(s, shares, job, &job->spec, job->allocated);
    for (const struct sched_task *task = is_uniform ? NULL : job->tasks; task; task = task->next)
        if (task_is_allocated(task))
            add_tasks(s, shares, job, task_spec(task), 1);
    shares->lowest_running = job->spec.priority; /* the queue is in order of priority */
}

/* Aging begins once as much as the whole cluster has been given out, so it leaves a short wait to fair share. */
static int64_t credit_of(const struct sched *s, const struct sched_job *job)
{
    const uint64_t passed = job && job->is_aging ? s->started - job->aged_from : 0;
    return passed > WHOLE ? (int64_t)(passed / AGING_DIVISOR) : 0;
}

static int64_t penalty_of(const struct sched_job *job)
{
    const int64_t nice = job && (int32_t)job->spec.nice > 0 ? job->spec.nice : 0;
    return (nice < NICE_WHOLE ? nice : NICE_WHOLE) * (int64_t)(WHOLE / NICE_WHOLE);
}

static void rate(const struct sched *s, struct sched_share *share)
{
    const struct sched_owner *owner = share->owner;
    while (share->leading && (share->leading->is_idle || !job_is_ready(s, share->leading)))
        share->leading = share->leading->next_of_owner;
    if (share->leading && share->leading->keeps_turn)
        share->standing = INT64_MIN + (int64_t)share->leading->progress_ms;
    else
        share->standing = (int64_t)((owner->used + owner->recent / WHOLE) / share->weight) +
                          penalty_of(share->leading) - credit_of(s, share->leading);
}

void shares_begin(struct sched *s, struct shares *shares)
{
    *shares = (struct shares){.memory_bytes = 1024, .millicores = 1, .slots = 1}; /* never 0 */
    shares->lowest_running = INT32_MAX;
    EACH_INDEX_OF (i, &s->known) {
        const struct sched_node *node = &s->nodes[i];
        shares->memory_bytes += node->up ? node->memory_bytes : 0;
        shares->millicores += node->up ? node->millicores : 0;
        shares->slots += node->up ? node->slots : 0;
    }
    owners_charge(s);
    for (uint32_t i = 0; i < s->queue_count; i++)
        add_job(s, shares, s->queue[i]);
    for (struct sched_share *share = shares->first; share; share = share->next) {
        share->leading = share->job;
        rate(s, share);
    }
}

static bool is_served_before(const struct sched_share *a, const struct sched_share *b)
{
    int32_t own = priority_among_owners(&a->job->spec), other = priority_among_owners(&b->job->spec);
    if (own != other)
        return own > other;
    return a->standing != b->standing ? a->standing < b->standing : a->job->progress_ms < b->job->progress_ms;
}

struct sched_share *shares_next(const struct shares *shares, bool *alone_out)
{
    struct sched_share *best = NULL;
    *alone_out = true;
    for (struct sched_share *share = shares->first; share; share = share->next) {
        if (!share->job)
            continue;
        *alone_out = !best;
        if (!best || is_served_before(share, best))
            best = share;
    }
    return best;
}

void share_advance(const struct sched *s, struct sched_share *share, bool has_started, bool may_have_more)
{
    const bool has_led = share->job == share->leading;
    if (!may_have_more)
        share->job = share->job->next_of_owner;
    if (has_led || has_started)
        share->leading = share->job;
    rate(s, share);
}

void share_age(const struct sched *s, struct sched_share *share)
{
    if (!share->has_aging && !share->job->is_aging) {
        share->job->aged_from = s->started;
        share->job->is_aging = true;
    }
    share->has_aging = true;
}
