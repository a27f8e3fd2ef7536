/* The job table of releases 0.1 and 0.2. Nothing runs from it: the job server imports the jobs that still wait. */
#include "service_private.h"

static uint32_t count_waiting(const struct tables_job *job)
{
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < job->count; i++) {
        if (job->instances[i].state == TABLES_JOB_WAITING)
            waiting++;
    }
    return waiting;
}

static void read_old_job_next(struct request *r, const struct tables *t)
{
    DECODE(old_job_next, r)
    const struct tables_job *job = tables_job_next(t, in.after);
    while (job && !count_waiting(job))
        job = tables_job_next(t, job->job);
    if (job)
        ANSWER(r, old_job_next, .job = job->job, .waiting = count_waiting(job), .classes = job->classes,
               .prefix = job->prefix, .prefix_length = job->prefix_bytes, .command = job->command,
               .command_length = job->command_bytes);
    else
        cluster_answer(r, E_NOT_FOUND, NULL);
}

static void begin_old_job_end(struct request *r)
{
    DECODE(old_job_end, r)
    service_propose(r, &(struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {in.job}});
}

const struct service_op service_old_job_next_op = {.begin = service_ask_read, .read = read_old_job_next};
const struct service_op service_old_job_end_op = {.begin = begin_old_job_end};
