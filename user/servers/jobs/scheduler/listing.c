/* Operations that let a client list thousands of jobs in few calls. */
#include "scheduler.h"

#include <abi/job_listing.h>
#include <abi/job_nodes.h>
#include <sched/queue_page.h>

static union {
    uint8_t bytes[SCHEDULER_BRIEFS_ROWS_MAX];
    uint8_t page[SCHEDULER_QUEUE_PAGE_MAX];
    struct task_usage_row tasks[SCHEDULER_TASK_USAGES_ROWS_MAX / sizeof(struct task_usage_row)];
    struct job_nodes_row nodes[SCHEDULER_RUNNING_NODES_ROWS_MAX / sizeof(struct job_nodes_row)];
} rows;

err_t handle_briefs(struct request *r, const struct scheduler_briefs_in *in, struct scheduler_briefs_out *out)
{
    uint8_t encoded[JOB_SPEC_MAX];
    static_assert(sizeof rows.bytes >= sizeof(struct job_brief_head) + JOB_SPEC_MAX, "any one fits");
    *out = (struct scheduler_briefs_out){.rows = rows.bytes};
    for (uint32_t i = sched_index(sched, in->after); i < sched->job_count; i++) {
        const struct sched_job *job = sched->jobs[i];
        if (job->id == in->after || job->damage)
            continue;
        const struct job_brief_head head = {job->id, (uint16_t)sched_brief_encode(job, encoded)};
        if (out->rows_length + sizeof head + head.bytes > sizeof rows.bytes)
            break;
        memcpy(rows.bytes + out->rows_length, &head, sizeof head);
        memcpy(rows.bytes + out->rows_length + sizeof head, encoded, head.bytes);
        out->rows_length += (uint32_t)sizeof head + head.bytes;
    }
    return E_OK;
}

err_t handle_queue(struct request *r, const struct scheduler_queue_in *in, struct scheduler_queue_out *out)
{
    static_assert(sizeof rows.page >= QUEUE_PAGE_MIN, "any one fits");
    out->page = rows.page;
    out->page_length = queue_page_write(sched, in->after, rows.page, sizeof rows.page);
    return E_OK;
}

err_t handle_task_usages(struct request *r, const struct scheduler_task_usages_in *in,
                         struct scheduler_task_usages_out *out)
{
    const struct sched_job *job = sched_find(sched, in->job);
    uint32_t count = 0;
    if (!job)
        return E_NOT_FOUND;
    for (const struct sched_task *task = job->tasks; task && count < sizeof rows.tasks / sizeof *rows.tasks;
         task = task->next)
        if (task->row.rank >= in->rank)
            rows.tasks[count++] = (struct task_usage_row){task->row, task->usage};
    *out = (struct scheduler_task_usages_out){.rows = rows.tasks, .rows_length = count * (uint32_t)sizeof *rows.tasks};
    return E_OK;
}

err_t handle_running_nodes(struct request *r, const struct scheduler_running_nodes_in *in,
                           struct scheduler_running_nodes_out *out)
{
    const uint32_t end = node_set_fits_mask(&sched->known) ? 0 : sched->job_count;
    uint32_t count = 0;
    for (uint32_t i = sched_index(sched, in->after); i < end && count < sizeof rows.nodes / sizeof *rows.nodes; i++) {
        const struct sched_job *job = sched->jobs[i];
        if (job->id == in->after || !job->allocated)
            continue;
        rows.nodes[count] = (struct job_nodes_row){job->id, sched_running_nodes(sched, job)};
        if (!node_set_fits_mask(&rows.nodes[count].nodes))
            count++;
    }
    ANSWER_ROWS(out, rows.nodes, count);
    return E_OK;
}
