/* How recent the checkpoints of jobs are, and which are overdue. */
#pragma once

#include <abi/move.h>
#include <control/jobs.h>
#include <idl/moves.h>

typedef void control_overdue_visit(const struct overdue_row *row, void *context);

/* By id. */
err_t control_overdue_each(struct control *c, control_overdue_visit *visit, void *context);

/* What one list of jobs has read so far. Start with a zeroed one. */
struct control_overdue {
    err_t err;            /* not E_OK: a count of 0 may have been wrong */
    uint64_t after, last; /* the ids that `rows` cover */
    uint32_t count;
    struct overdue_row rows[MOVES_OVERDUE_ROWS_MAX / sizeof(struct overdue_row)];
};

/* How many of the job's tasks are overdue. */
uint32_t control_overdue_tasks(struct control *c, struct control_overdue *o, const struct job_row *job);

typedef void control_saved_visit(const struct saved_job_row *row, void *context);

/* The first `most` unfinished movable jobs that have started, by id. */
err_t control_saved_each(struct control *c, uint32_t most, control_saved_visit *visit, void *context);
/* For any other job, the row has no checkpoint and no obstacle. */
err_t control_job_saved(struct control *c, uint64_t job, struct saved_job_row *row_out);
