/* job hold, job release, job requeue and job signal. */
#include <control/processes.h>
#include <control/queue.h>

#include "jobs.h"

static int finish(const struct job_flags *flags, const struct job_summary *job, err_t err)
{
    if (!err)
        job_print_summary(&job->row, flags->json);
    return report(err);
}

static int for_each_job(const struct job_flags *flags, char **words,
                        err_t (*change)(const struct job_flags *flags, struct job_summary *job))
{
    int result = 0;
    for (struct job_summary job; *words; words++) {
        err_t err = control_job_summary(control(), *words, &job);
        if (!err)
            err = change(flags, &job);
        const int status = finish(flags, &job, err);
        if (status)
            result = status;
    }
    return result;
}

static err_t hold(const struct job_flags *flags, struct job_summary *job)
{
    if (flags->ranks)
        return control_ranks_set(control(), job, flags->ranks, JOB_RANK_HOLD, SCHED_HOLD_ADMIN);
    return control_job_hold(control(), job, true);
}

static err_t release(const struct job_flags *flags, struct job_summary *job)
{
    if (flags->ranks)
        return control_ranks_set(control(), job, flags->ranks, JOB_RANK_HOLD, SCHED_HOLD_NONE);
    return control_job_hold(control(), job, false);
}

static err_t requeue(const struct job_flags *flags, struct job_summary *job)
{
    return control_job_requeue(control(), job, flags->logs.rank);
}

int job_hold(const struct job_flags *flags, char **words)
{
    return for_each_job(flags, words, hold);
}

int job_release(const struct job_flags *flags, char **words)
{
    return for_each_job(flags, words, release);
}

int job_requeue(const struct job_flags *flags, char **words)
{
    return for_each_job(flags, words, requeue);
}

int job_signal(const struct job_flags *flags, char **words)
{
    struct job_summary job;
    uint32_t signal, target = JOB_SIGNAL_ALL;
    if (!control_signal_read(words[1], &signal))
        return fail("'%.40s' is not a signal", words[1]), STATUS_USAGE;
    if (flags->target && !sched_read_signal_target(flags->target, &target))
        return fail("invalid --to '%.40s': expected all, first or children", flags->target), STATUS_USAGE;
    err_t err = control_job_summary(control(), words[0], &job);
    if (!err)
        err = control_job_signal(control(), &job, flags->logs.rank, signal, target);
    return finish(flags, &job, err);
}
