/* Allocations: jobs with the option `nodes`. Each rank is a process that holds one node's share. A step is a program
 * that has joined one of them with control.join, so it runs within the job's limits and ends with the job. */
#pragma once

#include <control/jobs.h>

/* Start with a zeroed one. */
struct control_allocation {
    uint64_t job;
    uint32_t count;
    struct task_row *ranks; /* which the owner frees */
};

/* Rank 0 as it is now. Its row is zero while it has none. */
err_t control_allocation_first(struct control *c, uint64_t job, struct task_row *rank_out);
/* Waits until all ranks run. E_CONFLICT: the job has ended first. E_TIMED_OUT: they do not by `deadline`.
 * E_INTERRUPTED: a signal handler has run. */
err_t control_allocation_await(struct control *c, uint64_t job, uint64_t deadline, struct control_allocation *out);
/* The rank that holds a node; NULL: none does. */
const struct task_row *control_allocation_rank(const struct control_allocation *allocation, uint32_t node);
