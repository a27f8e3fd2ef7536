#include "../private.h"

#include <base/try.h>
#include <control/allocation.h>
#include <unistd.h>

#define POLL_FIRST_US 10000u
#define POLL_MAX_US   500000u

/* One call, since every node of an allocation asks. */
err_t control_allocation_first(struct control *c, uint64_t job, struct task_row *rank_out)
{
    struct task_row rows[SCHEDULER_TASKS_ROWS_MAX / sizeof(struct task_row)];
    uint32_t bytes = 0;
    const err_t err = SCHEDULER_CALL(c, task_versions, job, 0, rows, sizeof rows, &bytes);
    *rank_out = !err && bytes && !rows[0].rank ? rows[0] : (struct task_row){0};
    return err;
}

struct reading {
    struct control_allocation *allocation;
    uint32_t rows, capacity;
    bool lacks_memory;
};

static void keep_rank(const struct task_row *task, void *context)
{
    struct reading *r = context;
    struct control_allocation *allocation = r->allocation;
    if (!task->rank && !r->capacity && task->count <= CLUSTER_NODES_MAX) {
        free(allocation->ranks);
        allocation->ranks = calloc(task->count, sizeof *task);
        r->lacks_memory = !allocation->ranks;
        r->capacity = r->lacks_memory ? 0 : task->count;
    }
    if (task->rank != r->rows || r->rows == r->capacity)
        return;
    allocation->ranks[r->rows++] = *task;
    allocation->count = r->rows == task->count ? r->rows : 0;
}

/* `count` is 0 while some ranks have no row. */
static err_t read_ranks(struct control *c, uint64_t job, struct control_allocation *allocation)
{
    struct reading r = {.allocation = allocation};
    allocation->job = job;
    allocation->count = 0;
    const err_t err = table_tasks_each(c, job, keep_rank, &r);
    if (!r.lacks_memory)
        return err;
    return control_fail(c, E_NO_MEMORY, "out of memory");
}

static bool all_run(const struct control_allocation *allocation)
{
    for (uint32_t rank = 0; rank < allocation->count; rank++)
        if (allocation->ranks[rank].state != TASK_RUNNING || !allocation->ranks[rank].process_id)
            return false;
    return allocation->count != 0;
}

err_t control_allocation_await(struct control *c, uint64_t id, uint64_t deadline, struct control_allocation *allocation)
{
    for (uint32_t pause_us = POLL_FIRST_US;; pause_us += pause_us < POLL_MAX_US ? pause_us / 2 : 0) {
        struct job_row job = {.id = id};
        err_t err = read_ranks(c, id, allocation);
        if (!err && all_run(allocation))
            return E_OK;
        if (err && err != E_NOT_FOUND)
            return err;
        TRY(control_job_refresh(c, &job, 0));
        if (job.state >= JOB_STOPPING || job.succeeded || job.failed)
            return control_fail(c, E_CONFLICT, "job %llu has ended%s%s", (unsigned long long)id,
                                job.reason[0] ? ": " : "", job.reason);
        if (os_deadline_ms(0) >= deadline)
            return control_fail(c, E_TIMED_OUT, "job %llu does not run on all its nodes", (unsigned long long)id);
        if (usleep(pause_us) != 0)
            return control_fail(c, E_INTERRUPTED, "interrupted");
    }
}

const struct task_row *control_allocation_rank(const struct control_allocation *allocation, uint32_t node)
{
    for (uint32_t rank = 0; rank < allocation->count; rank++)
        if (allocation->ranks[rank].node == node)
            return &allocation->ranks[rank];
    return NULL;
}
