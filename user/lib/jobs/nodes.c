/* The cluster's nodes in the form that placement uses. */
#include <abi/node_set.h>
#include <base/try.h>
#include <idl/cluster.h>
#include <jobs/nodes.h>
#include <os/nodes.h>
#include <stdlib.h>
#include <string.h>

err_t nodes_each(handle_t cluster, nodes_visit *visit, void *context)
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    for (uint32_t position = 0, next, bytes;; position = next) {
        err_t err = os_nodes_page(cluster, DEADLINE_NEVER, position, &next, rows, sizeof rows, &bytes);
        for (uint32_t i = 0; !err && i < bytes / sizeof rows[0]; i++)
            if (node_number_is_valid(rows[i].node) && rows[i].state != CLUSTER_NODE_REMOVED)
                visit(&rows[i], context);
        if (err || !bytes || next <= position)
            return err;
    }
}

struct view_reading {
    struct member_view *view;
    err_t err;
};

static void keep_member(const struct cluster_node *member, void *context)
{
    struct view_reading *reading = context;
    struct member_view *view = reading->view;
    if (member->node > view->highest) {
        struct cluster_node *rows = realloc(view->rows, member->node * sizeof *rows);
        if (!rows) {
            reading->err = E_NO_MEMORY;
            return;
        }
        view->rows = rows;
        memset(rows + view->highest, 0, (member->node - view->highest) * sizeof *rows);
        view->highest = member->node;
    }
    view->rows[member->node - 1] = *member;
}

err_t member_view_read(handle_t cluster, struct member_view *view)
{
    struct view_reading reading = {.view = view};
    view->highest = 0;
    TRY(nodes_each(cluster, keep_member, &reading));
    return reading.err;
}

const struct cluster_node *member_view_get(const struct member_view *view, uint32_t node)
{
    static const struct cluster_node unknown;
    return node && node <= view->highest ? &view->rows[node - 1] : &unknown;
}

void nodes_describe(const struct cluster_node *member, struct job_node_row *row)
{
    row->node = member->node;
    row->up = member->state == CLUSTER_NODE_UP;
    row->drained = CLUSTER_NOTE_IS(member, CLUSTER_NOTE_DRAINED);
    memcpy(row->name, member->name, sizeof row->name - 1);
}
