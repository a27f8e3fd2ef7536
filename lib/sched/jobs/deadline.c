/* --deadline. Once a task that waits to begin could no longer end by the deadline, the job has missed it. Its tasks
 * that have not begun are then cancelled, and it fails. Tasks that run or are saved continue.
 * With --min-timeout, that much time is enough to begin, and the nodes stop the tasks at the deadline. */
#include "../private.h"

static bool is_too_late(const struct sched_spec *spec, uint64_t start_s)
{
    uint64_t needed_s = spec->timeout_ms / 1000;
    if (spec->min_timeout_s && (!spec->timeout_ms || spec->min_timeout_s < needed_s))
        needed_s = spec->min_timeout_s;
    return spec->deadline_s && start_s + needed_s > spec->deadline_s;
}

bool deadline_admits(const struct sched *s, const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    if (spec->missed_deadline_s)
        REFUSE(refusal, "it has missed its deadline");
    else if (is_too_late(spec, spec->begin_s > s->now_s ? spec->begin_s : s->now_s))
        REFUSE(refusal, "it cannot %s before its deadline",
               spec->timeout_ms || spec->min_timeout_s ? "reach its time limit" : "begin");
    return !refusal[0];
}

void deadline_review(struct sched *s, struct sched_job *job)
{
    if (!is_too_late(&job->spec, s->now_s) || job->finished || job_is_service(job) ||
        job_pending(job) <= job_saved_count(job) || (job->spec.mpi && job->allocated))
        return;
    struct sched_spec spec = job->spec;
    spec.missed_deadline_s = spec.deadline_s; /* so its size stays the same */
    spec.deadline_s = 0;
    job_replace_spec(s, job, &spec);
    job_finish_if_done(s, job);
}
