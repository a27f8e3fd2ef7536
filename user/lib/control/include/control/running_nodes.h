/* The nodes on which jobs run. A job's row has only those up to NODES_MAX. */
#pragma once

#include <abi/job_nodes.h>
#include <control/jobs.h>
#include <idl/scheduler.h>

/* What one list of jobs has read so far. Start with a zeroed one. */
struct control_running_nodes {
    err_t err;            /* not E_OK: a set may have lacked its higher nodes */
    uint64_t after, last; /* the ids that `rows` cover */
    uint32_t count;
    struct job_nodes_row rows[SCHEDULER_RUNNING_NODES_ROWS_MAX / sizeof(struct job_nodes_row)];
};

struct node_set control_running_nodes(struct control *c, struct control_running_nodes *known,
                                      const struct job_row *job);

/* The nodes that have a member of a movable job on several nodes. None, if the scheduler does not tell. */
struct node_set control_member_nodes(struct control *c);
