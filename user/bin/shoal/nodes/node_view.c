/* One node as its process server shows it. */
#include "node_view.h"

#include <idl/process.h>

#include "../shoal.h"

uint64_t node_view_deadline(void)
{
    return shoal_in_ms(30000);
}

bool node_view_open(const char *node, struct node_view *view)
{
    uint32_t system_bytes, cluster_bytes = 0, number = node ? cluster_node_number(node) : 0;
    *view = (struct node_view){0};
    if (node && !number) {
        fail("%s: there is no such node; `nodes` lists them", node);
        return false;
    }
    err_t err;
    if (node)
        err = node_processes_until(number, node_view_deadline(), &view->server);
    else
        err = os_spawn_service(node_view_deadline(), &view->server);
    if (!err)
        err = process_machine(view->server, node_view_deadline(), &view->uptime_ns, &view->system, sizeof view->system,
                              &system_bytes, &view->cluster, sizeof view->cluster, &cluster_bytes);
    if (err && node)
        fail("node %s: %s", node, node_error_text(number, err));
    else if (err)
        fail("the process server does not answer: %s", words_for(err));
    view->has_cluster = cluster_bytes > 0;
    return !err;
}
