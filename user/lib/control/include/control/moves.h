/* Moving, suspending and resuming the tasks of movable jobs. */
#pragma once

#include <abi/move.h>
#include <control/jobs.h>

typedef void control_move_visit(const struct move_row *row, void *context);

/* By rank. A job that is not movable, or has left the tables, has no rows. */
err_t control_moves_each(struct control *c, uint64_t job, bool *suspended_out, control_move_visit *visit,
                         void *context);

struct control_move {
    uint32_t rank; /* CONTROL_ALL_RANKS: the job must have one task */
    bool force;    /* reset TCP connections */
    bool wait;     /* until it has happened or was refused, or until the control's deadline */
};

/* Whether a move of the rank to that node would have nothing to do. False after any error. */
bool control_job_is_on(struct control *c, const struct job_row *job, const char *node, uint32_t rank);

/* These update `job`. E_CONFLICT: a task cannot be saved or restored, and the sentence says why. */
err_t control_job_move(struct control *c, struct job_row *job, const char *node, struct control_move how);
err_t control_job_suspend(struct control *c, struct job_row *job, struct control_move how);
err_t control_job_resume(struct control *c, struct job_row *job);

/* The members `moves` and `suspended` of a job. With job 0, those of one that is not movable. */
void control_moves_members(struct control *c, struct json *j, uint64_t job);
