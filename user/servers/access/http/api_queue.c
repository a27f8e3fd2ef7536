/* The routes that hold, requeue and signal jobs. */
#include "http.h"

#include <control/processes.h>
#include <control/queue.h>

static bool find_job(struct exchange *x, struct job_summary *job_out)
{
    return controlled(x, control_job_summary(&x->control, x->name, job_out));
}

static void answer(struct exchange *x, err_t err, const struct job_summary *job)
{
    if (controlled(x, err))
        control_summary_json(&x->json, job);
}

void api_job_hold(struct exchange *x)
{
    struct job_summary job;
    if (find_job(x, &job))
        answer(x, control_job_hold(&x->control, &job, true), &job);
}

void api_job_release(struct exchange *x)
{
    struct job_summary job;
    if (find_job(x, &job))
        answer(x, control_job_hold(&x->control, &job, false), &job);
}

void api_job_requeue(struct exchange *x)
{
    struct job_summary job;
    uint64_t rank = CONTROL_ALL_RANKS;
    if (query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) && find_job(x, &job))
        answer(x, control_job_requeue(&x->control, &job, (uint32_t)rank), &job);
}

void api_job_signal(struct exchange *x)
{
    char name[SHOAL_KEY_MAX + 1], to[SHOAL_KEY_MAX + 1];
    struct job_summary job;
    uint64_t rank = CONTROL_ALL_RANKS;
    uint32_t signal, target = JOB_SIGNAL_ALL;
    if (!query_text(x, "signal", name) || !query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) || !query_text(x, "to", to))
        return;
    if (!control_signal_read(name, &signal))
        refuse(x, 400, "the parameter signal must name a signal, such as USR1");
    else if (to[0] && !sched_read_signal_target(to, &target))
        refuse(x, 400, "the parameter to must be all, first or children");
    else if (find_job(x, &job))
        answer(x, control_job_signal(&x->control, &job, (uint32_t)rank, signal, target), &job);
}
