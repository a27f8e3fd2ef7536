/* Commands in running tasks. */
#pragma once

#include <control/jobs.h>

struct control_exec {
    char *const *words;
    uint32_t rank;        /* CONTROL_ALL_RANKS: the lowest that runs */
    const char *terminal; /* the value of TERM; NULL: the streams are pipes */
    uint32_t columns, rows;
    /* The results, as of jobs.exec. The caller closes the handles. */
    uint32_t node;
    handle_t control, streams[3];
};

/* Waits for a task that is starting or being saved. */
err_t control_job_exec(struct control *c, const struct job_row *job, struct control_exec *e);
