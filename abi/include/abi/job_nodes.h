/* The rows of scheduler.running_nodes. */
#pragma once

#include <abi/node_set.h>

struct job_nodes_row {
    uint64_t job;
    struct node_set nodes; /* as `nodes` of its struct job_row, for all numbers */
};
