/* job move, job suspend and job resume. */
#include <control/moves.h>
#include <control/queue.h>

#include "jobs.h"

static struct control_move how(const struct job_flags *flags)
{
    return (struct control_move){.rank = flags->logs.rank, .force = flags->force, .wait = !flags->no_wait};
}

static int finish(const struct job_flags *flags, const struct job_row *job, err_t err)
{
    if (!err)
        job_print_summary(job, flags->json);
    return report(err);
}

int job_move(const struct job_flags *flags, char **words)
{
    struct job_row job;
    const err_t err = control_job_find(control(), words[0], &job);
    if (err)
        return report(err);
    const bool is_there = control_job_is_on(control(), &job, words[1], how(flags).rank);
    const int status = finish(flags, &job, control_job_move(control(), &job, words[1], how(flags)));
    if (is_there && !status)
        fail("%s: the task is on that node already, so nothing has moved", job.name);
    return status == STATUS_NO_JOB ? STATUS_USAGE : status; /* it is the node that was not found */
}

static int freeze_ranks(const struct job_flags *flags, const char *word, bool frozen)
{
    struct job_summary job;
    err_t err = control_job_summary(control(), word, &job);
    if (!err)
        err = control_ranks_set(control(), &job, flags->ranks, JOB_RANK_FROZEN, frozen);
    return finish(flags, &job.row, err);
}

int job_suspend(const struct job_flags *flags, char **words)
{
    if (flags->ranks)
        return freeze_ranks(flags, words[0], true);
    struct job_row job;
    err_t err = control_job_find(control(), words[0], &job);
    if (!err)
        err = control_job_suspend(control(), &job, how(flags));
    const int status = finish(flags, &job, err);
    if (!status && !flags->json && job.reason[0])
        puts(job.reason);
    return status;
}

int job_resume(const struct job_flags *flags, char **words)
{
    if (flags->ranks)
        return freeze_ranks(flags, words[0], false);
    struct job_row job;
    err_t err = control_job_find(control(), words[0], &job);
    if (!err)
        err = control_job_resume(control(), &job);
    return finish(flags, &job, err);
}
