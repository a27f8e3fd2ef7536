#include <control/running_nodes.h>
#include <idl/moves.h>

#include "../private.h"

static void read_page(struct control *c, struct control_running_nodes *known, uint64_t after)
{
    uint32_t bytes = 0;
    const err_t err = SCHEDULER_CALL(c, running_nodes, after, known->rows, sizeof known->rows, &bytes);
    known->after = after;
    known->count = err ? 0 : bytes / (uint32_t)sizeof known->rows[0];
    known->last = !err && bytes == sizeof known->rows ? known->rows[known->count - 1].job : UINT64_MAX;
    known->err = err;
}

struct node_set control_running_nodes(struct control *c, struct control_running_nodes *known, const struct job_row *job)
{
    const struct node_set of_row = {{job->nodes}};
    if (!job->running || known->err)
        return of_row;
    if (job->id <= known->after || job->id > known->last)
        read_page(c, known, job->id - 1);
    for (const struct job_nodes_row *row = known->rows; row < known->rows + known->count; row++)
        if (row->job == job->id)
            return row->nodes;
    return of_row;
}

struct node_set control_member_nodes(struct control *c)
{
    struct node_set nodes = {0};
    uint32_t bytes;
    if (CALL_ON_SCHEDULER(c, moves_member_nodes, &nodes, sizeof nodes, &bytes))
        return (struct node_set){0};
    return nodes;
}
