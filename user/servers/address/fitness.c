/* Whether this node may hold the cluster address. */
#include "server.h"

#include <control/node.h>
#include <control/nodes.h>
#include <string.h>

static const char *placement_fault(uint32_t address, uint32_t own, uint32_t netmask)
{
    if (address == own)
        return "it is this node's own address";
    if ((address ^ own) & netmask)
        return "it is outside this node's subnet";
    if (!(address & ~netmask) || (address | netmask) == UINT32_MAX)
        return "it is the subnet's own address or its broadcast address";
    return NULL;
}

static bool is_drained(uint32_t own_node)
{
    struct cluster_node row;
    return control_node_read(shoal_cluster(), os_deadline_ms(LOCAL_MS), own_node, &row) == E_OK &&
           CLUSTER_NOTE_IS(&row, CLUSTER_NOTE_DRAINED);
}

static bool is_shutting_down(void)
{
    const uint64_t deadline = os_deadline_ms(LOCAL_MS);
    handle_t server;
    bool leaving = false;
    if (cluster_node_service(shoal_cluster(), deadline, 0, NODE_OFFER, &server))
        return false;
    (void)node_stopped(server, deadline, NULL, &leaving);
    os_handle_close(server);
    return leaving;
}

struct unfitness fitness_check(handle_t net, uint32_t own_node)
{
    uint32_t address, own, netmask;
    if (net_cluster_address(net, DEADLINE_NEVER, &address) ||
        net_status(net, DEADLINE_NEVER, &own, &netmask, NULL, NULL, NULL) || !own)
        return (struct unfitness){"this node has no network", LOG_SEVERITY_INFO};
    const char *fault = placement_fault(address, own, netmask);
    if (!fault)
        fault = logins_fault();
    if (fault)
        return (struct unfitness){fault, LOG_SEVERITY_ERROR};
    if (is_shutting_down())
        return (struct unfitness){"this node is shutting down", LOG_SEVERITY_INFO};
    return (struct unfitness){is_drained(own_node) ? "this node is drained" : NULL, LOG_SEVERITY_INFO};
}
