#include "../private.h"

#include <control/ends.h>
#include <control/listing.h>
#include <idl/jobs.h>
#include <jobs/ending.h>

#define ASK_MS 5000u

const char *control_end_text(const struct control_end *end, char text[CONTROL_TEXT_BYTES])
{
    const struct task_row task = {
        .node = end->node, .cause = (uint8_t)end->cause, .code = end->code, .state = TASK_ENDED};
    const char *why = control_task_why_text(&task, text);
    ending_append_peak(end->cause, end->peak_bytes, text, CONTROL_TEXT_BYTES);
    return why;
}

struct end_search {
    uint32_t allocation;
    struct control_end *end;
};

static void keep_end(const struct task_usage_row *task, void *context)
{
    const struct end_search *s = context;
    if (task->row.allocation == s->allocation && task->row.state == TASK_ENDED)
        *s->end = (struct control_end){task->row.node, task->row.cause, task->row.code, task->usage.peak_bytes};
}

/* A node forgets a task once the scheduler has its end. */
err_t control_end_foresee(struct control *c, const struct task_row *task, uint32_t status, struct control_end *out)
{
    handle_t server;
    *out = (struct control_end){.node = task->node};
    err_t err = cluster_jobs_server(c->cluster, deadline_in(c, ASK_MS), task->node, &server);
    if (!err) {
        err = jobs_ending(server, deadline_in(c, ASK_MS), task->job, task->allocation, status, c->cluster, &out->cause,
                          &out->code, &out->peak_bytes);
        os_handle_close(server);
    }
    if (err == E_NOT_FOUND)
        return control_task_usages_each(c, task->job, keep_end, &(struct end_search){task->allocation, out});
    if (err)
        return control_fail(c, err, "node %u does not tell how the task has ended", task->node);
    return E_OK;
}

/* ---- all tasks of a job. Peaks are read only if one has run out of memory. ---- */

#define PEAK_UNIT 4096u

struct causes {
    struct control *control;
    struct job_summary job;
    control_cause_visit *visit;
    void *context;
    uint32_t *peaks, count; /* by rank */
    bool has_history;
};

static void keep_peak(struct causes *all, uint32_t rank, uint64_t bytes)
{
    if (rank < all->count && bytes)
        all->peaks[rank] = (uint32_t)(bytes / PEAK_UNIT);
}

static void keep_peak_of_task(const struct task_usage_row *task, void *context)
{
    keep_peak(context, task->row.rank, task->usage.peak_bytes);
}

static void keep_peak_of_attempt(const struct task_attempt *attempt, void *context)
{
    keep_peak(context, attempt->rank, attempt->usage.peak_bytes);
}

/* 0: unknown. The tables lose the measurements in a failover, and the history lacks them while /data is full. */
static uint64_t peak_of(struct causes *all, uint32_t rank)
{
    if (!all->peaks) {
        all->peaks = calloc(all->count + 1, sizeof *all->peaks);
        if (all->peaks)
            (void)control_task_usages_each(all->control, all->job.row.id, keep_peak_of_task, all);
    }
    if (!all->peaks || rank >= all->count)
        return 0;
    if (!all->peaks[rank] && !all->has_history) {
        all->has_history = true;
        if (control_summary_refresh(all->control, &all->job) == E_OK)
            (void)control_attempts_each(all->control, &all->job, CONTROL_ALL_RANKS, keep_peak_of_attempt, all);
    }
    return (uint64_t)all->peaks[rank] * PEAK_UNIT;
}

static void visit_cause(const struct task_row *task, void *context)
{
    struct causes *all = context;
    char text[CONTROL_TEXT_BYTES] = "";
    if (control_task_status(task) == 0)
        return;
    const char *why = control_task_why_text(task, text);
    if (task->state == TASK_ENDED && task->cause == EXIT_MEMORY)
        ending_append_peak(task->cause, peak_of(all, task->rank), text, sizeof text);
    all->visit(task, why, all->context);
}

err_t control_causes_each(struct control *c, const struct job_row *job, control_cause_visit *visit, void *context)
{
    struct causes all = {.control = c, .job.row = *job, .visit = visit, .context = context, .count = job->count};
    const err_t err = control_tasks_each(c, job->id, visit_cause, &all);
    free(all.peaks);
    return err;
}
