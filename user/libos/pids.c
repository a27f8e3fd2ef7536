#include <abi/cluster.h>
#include <idl/cluster.h>
#include <os/nodes.h>
#include <os/pids.h>
#include <os/startup.h>

/* A caller that may not list the nodes cannot tell. */
static bool may_be_member(handle_t cluster, uint64_t deadline, uint32_t node)
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    uint32_t bytes;
    if (!cluster || !node_number_is_valid(node))
        return false;
    if (os_nodes_page(cluster, deadline, node, NULL, rows, sizeof rows, &bytes))
        return true;
    return bytes && rows[0].node == node && rows[0].state != CLUSTER_NODE_REMOVED;
}

process_id_t os_pid_process(handle_t cluster, uint64_t deadline, uint32_t pid)
{
    if (pid_node(pid) <= NODES_MAX || PID_NODE(pid) > NODES_MAX || may_be_member(cluster, deadline, pid_node(pid)))
        return pid_process(pid);
    return PROCESS_ID(PID_NODE(pid), PID_SERIAL(pid));
}

uint64_t os_pid_for_startup(uint32_t pid)
{
    if (pid_node(pid) == PROCESS_ID_NODE(os_startup()->process_id))
        return process_id_for_startup(pid_process(pid));
    return process_id_for_startup(os_pid_process(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, pid));
}
