/* How recent the checkpoints of jobs are, and which are overdue. */
#include <base/compare.h>
#include <base/try.h>
#include <control/overdue.h>

#include "../private.h"

#define PAGE_ROWS (sizeof((struct control_overdue){0}).rows / sizeof(struct overdue_row))

/* A cluster without a scheduler has no jobs. */
static err_t read_page(struct control *c, struct control_overdue *o, uint64_t after)
{
    uint32_t bytes = 0;
    const err_t err = CALL_ON_SCHEDULER(c, moves_overdue, after, o->rows, sizeof o->rows, &bytes);
    o->after = after;
    o->count = err ? 0 : bytes / (uint32_t)sizeof o->rows[0];
    o->last = o->count == PAGE_ROWS ? o->rows[o->count - 1].job : UINT64_MAX;
    o->err = err == E_NOT_FOUND ? E_OK : err;
    return o->err;
}

err_t control_overdue_each(struct control *c, control_overdue_visit *visit, void *context)
{
    struct control_overdue o = {0};
    while (o.last != UINT64_MAX && !read_page(c, &o, o.last))
        for (const struct overdue_row *row = o.rows; row < o.rows + o.count; row++)
            visit(row, context);
    return o.err;
}

/* Such a job always has a reason, so most lists need no call. */
uint32_t control_overdue_tasks(struct control *c, struct control_overdue *o, const struct job_row *job)
{
    if (!job->running || !job->reason[0] || o->err)
        return 0;
    if (job->id <= o->after || job->id > o->last)
        (void)read_page(c, o, job->id - 1);
    for (const struct overdue_row *row = o->rows; row < o->rows + o->count; row++)
        if (row->job == job->id)
            return row->tasks;
    return 0;
}

/* As read_page(), it finds none without a scheduler. */
static err_t read_saved(struct control *c, uint64_t after, struct saved_job_row *rows, uint32_t *count)
{
    uint32_t bytes = 0;
    const err_t err = CALL_ON_SCHEDULER(c, moves_saved, after, *count, rows, *count * (uint32_t)sizeof *rows, &bytes);
    *count = err ? 0 : bytes / (uint32_t)sizeof *rows;
    return err == E_NOT_FOUND ? E_OK : err;
}

err_t control_saved_each(struct control *c, uint32_t most, control_saved_visit *visit, void *context)
{
    struct saved_job_row rows[MOVES_SAVED_ROWS_MAX / sizeof(struct saved_job_row)];
    for (uint64_t after = 0; most;) {
        const uint32_t wanted = (uint32_t)smaller(most, sizeof rows / sizeof rows[0]);
        uint32_t count = wanted;
        TRY(read_saved(c, after, rows, &count));
        for (uint32_t i = 0; i < count; after = rows[i++].job)
            visit(&rows[i], context);
        most = count < wanted ? 0 : most - count;
    }
    return E_OK;
}

err_t control_job_saved(struct control *c, uint64_t job, struct saved_job_row *row_out)
{
    uint32_t count = 1;
    const err_t err = read_saved(c, job - 1, row_out, &count);
    if (!count || row_out->job != job)
        *row_out = (struct saved_job_row){.job = job};
    return err;
}
