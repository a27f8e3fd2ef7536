/* Why tasks have ended, with the limit that they met and their peak. */
#pragma once

#include <control/jobs.h>

struct control_end {
    uint32_t node, cause, code; /* as in struct task_row */
    uint64_t peak_bytes;        /* 0: unknown */
};

const char *control_end_text(const struct control_end *end, char text[CONTROL_TEXT_BYTES]);

/* How a started task has ended, or how it would if it exited with `status` now. */
err_t control_end_foresee(struct control *c, const struct task_row *task, uint32_t status, struct control_end *out);

typedef void control_cause_visit(const struct task_row *task, const char *why, void *context);
/* The tasks of control_tasks_each() that have not succeeded. */
err_t control_causes_each(struct control *c, const struct job_row *job, control_cause_visit *visit, void *context);
