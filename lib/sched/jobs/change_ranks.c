/* Changes to the settings of single ranks. plan/ranks.c has what they do. */
#include "../private.h"

#define MEMORY_MIN (1u << 20)

struct request {
    const struct sched_job *job;
    const char *ranks;
    bool by_admin;
    char *refusal;
};

static bool may_name_ranks(const struct request *r, uint32_t which)
{
    const struct sched_job *job = r->job;
    const uint32_t count = sched_indices_count(r->ranks), last = count ? sched_rank_index(r->ranks, count - 1) : 0;
    const bool freezes = which >> JOB_RANK_FROZEN & 1;
    const bool suits_gang = !r->ranks[0] && !(which & ~(1u << JOB_RANK_FROZEN | 1u << JOB_RANK_HOLD));
    if (which >> JOB_RANK_SETTINGS || (r->ranks[0] && !count))
        REFUSE(r->refusal, "invalid ranks or settings");
    else if (count && last >= job->count)
        REFUSE(r->refusal, "it has no rank %u: it has %u tasks", last, job->count);
    else if (freezes && job->spec.movable)
        REFUSE(r->refusal, "a movable job can only be suspended and resumed as a whole");
    else if (freezes && job_is_service(job))
        REFUSE(r->refusal, "it is a service, and was submitted without --movable");
    else if (freezes && !r->by_admin) /* it would hold its memory beyond its time limit */
        REFUSE(r->refusal, "it was submitted without --movable, so only an admin can suspend or resume it");
    else if (job->periodic)
        REFUSE(r->refusal, "a periodic job has no tasks; name one of its runs");
    else if (job_is_service(job) || (job->spec.mpi && !suits_gang))
        REFUSE(r->refusal, "%s can only be changed as a whole", job->spec.mpi ? "an MPI job" : "a service");
    return !r->refusal[0];
}

bool ranks_have_admin_hold(const struct sched_job *job, const char *ranks)
{
    const char *text = sched_runs_of(&job->spec, JOB_RANK_HOLD);
    for (struct sched_run run = {0}; !ranks[0] && sched_run_next(&text, &run);)
        if (run.value == SCHED_HOLD_ADMIN)
            return true;
    for (struct sched_range range; sched_range_next(&ranks, &range);)
        for (uint32_t rank = range.first; rank <= range.last; rank += range.step)
            if (rank_value(job->current, JOB_RANK_HOLD, rank) == SCHED_HOLD_ADMIN)
                return true;
    return job->spec.hold == SCHED_HOLD_ADMIN;
}

/* Whether a job with this value would be admitted to all of the job's partitions. */
static bool admits_value(const struct sched *s, const struct sched_spec *of_job, enum job_rank_setting setting,
                         uint64_t value, char refusal[JOB_TEXT_MAX + 1])
{
    struct sched_spec spec = *of_job;
    if (setting == JOB_RANK_TIMEOUT)
        return time_limit_admits(s, of_job, value, refusal);
    spec.memory_bytes = value;
    if (value < MEMORY_MIN)
        REFUSE(refusal, "a task needs at least 1M of memory");
    return !refusal[0] && owner_admits(s, &spec, refusal) && job_could_run(s, &spec, refusal);
}

/* The job's hold and begin time pass to its ranks, so that one rank can be freed from them. */
static bool change(const struct sched *s, const struct request *r, struct sched_draft *d, enum job_rank_setting setting,
                   uint64_t value)
{
    struct sched_rank_change c = {.runs = sched_runs_of(&r->job->spec, setting),
                                  .setting = setting,
                                  .ranks = r->ranks,
                                  .count = r->job->count,
                                  .value = value};
    if (setting == JOB_RANK_HOLD) {
        if (!r->by_admin && ranks_have_admin_hold(r->job, r->ranks))
            REFUSE(r->refusal, "an admin has held it, so only an admin can release it");
        c.value = value > SCHED_HOLD_OWNER ? hold_by(r->job, r->by_admin) : value;
        c.least = d->spec.hold;
        d->spec.hold = SCHED_HOLD_NONE;
    } else if (setting == JOB_RANK_BEGIN) {
        c.value = value < UINT32_MAX ? value : UINT32_MAX;
        c.least = d->spec.begin_s > s->now_s ? d->spec.begin_s : 0;
        d->spec.begin_s = 0;
    } else if (value && (setting == JOB_RANK_MEMORY || (setting == JOB_RANK_TIMEOUT && !r->by_admin))) {
        (void)admits_value(s, &r->job->spec, setting, value, r->refusal);
    }
    if (!r->refusal[0] && !sched_draft_change_ranks(d, &c))
        REFUSE(r->refusal, "too many separate ranks have settings of their own; change a range, or the whole job");
    return !r->refusal[0];
}

void sched_set_ranks(struct sched *s, struct sched_job *job, const char *ranks, uint32_t which,
                     const uint64_t values[JOB_RANK_SETTINGS], bool by_admin, char refusal[JOB_TEXT_MAX + 1])
{
    const struct request r = {job, ranks, by_admin, refusal};
    DRAFT(d, s);
    if (!job_may_change(job, refusal) || !may_name_ranks(&r, which))
        return;
    if (!draft_copy(&d, &job->spec, refusal))
        return;
    for (enum job_rank_setting setting = 0; setting < JOB_RANK_SETTINGS; setting++)
        if (which >> setting & 1 && !change(s, &r, &d, setting, values[setting]))
            return;
    if (which >> JOB_RANK_HOLD & 1 && !ranks_stay_in_reach(job, &d.spec, refusal))
        return;
    const bool is_new_version = which & ~(1u << JOB_RANK_HOLD | 1u << JOB_RANK_FROZEN);
    if (is_new_version)
        d.spec.version = job_unused_version(job);
    if (!job_may_adopt(s, job, &d.spec, by_admin, refusal) || !job_give_own_specs(s, job))
        return;
    job->progress_ms = s->now_ms;
    if (is_new_version)
        job_adopt_version(s, job, &d.spec);
    else
        job_replace_spec(s, job, &d.spec);
}

static bool is_replaced(const struct sched_spec *old, const struct sched_spec *given, enum job_rank_setting setting)
{
    if (setting == JOB_RANK_HOLD || setting == JOB_RANK_FROZEN)
        return false;
    return !*sched_runs_of(given, setting) || (setting == JOB_RANK_BEGIN && given->begin_s != old->begin_s) ||
           (setting == JOB_RANK_TIMEOUT && given->timeout_ms != old->timeout_ms) ||
           (setting == JOB_RANK_MEMORY && given->memory_bytes != old->memory_bytes);
}

bool ranks_carry_over(const struct sched *s, const struct sched_job *job, const struct sched_spec *given,
                      struct sched_draft *d, char refusal[JOB_TEXT_MAX + 1])
{
    const bool has_new_partition = !sched_same_items(&job->spec, &d->spec, SCHED_PARTITION);
    sched_draft_remove_all(d, SCHED_RANKS);
    SCHED_EACH_ITEM(item, &job->spec, SCHED_RANKS)
    {
        const enum job_rank_setting setting = sched_ranks_setting(item);
        const bool is_checked = setting == JOB_RANK_MEMORY || (setting == JOB_RANK_TIMEOUT && has_new_partition);
        const char *text = item + 1;
        uint64_t highest = 0;
        if (is_replaced(&job->spec, given, setting))
            continue;
        for (struct sched_run run = {0}; sched_run_next(&text, &run);)
            if (run.value > highest)
                highest = run.value;
        if (is_checked && !admits_value(s, &d->spec, setting, highest, refusal))
            return false;
        if (!sched_draft_add(d, SCHED_RANKS, item))
            return REFUSE(refusal, "%s", d->error), false;
    }
    return true;
}
