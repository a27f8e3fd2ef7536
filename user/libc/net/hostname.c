/* The host name is the node's name as `nodes` shows it. A member of a job keeps that of its first node. */
#include <abi/cluster.h>
#include <abi/ids.h>
#include <abi/members.h>
#include <errno.h>
#include <idl/cluster.h>
#include <os/service.h>
#include <os/startup.h>
#include <shoal/network.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_MS  500u
#define NAME_BYTES 32u

/* Without permission to list the nodes, the name is made from the node's number. */
static void own_name(char name_out[NAME_BYTES])
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    uint64_t deadline = os_deadline_ms(ANSWER_MS);
    uint32_t node = PROCESS_ID_NODE(os_startup()->process_id), next, bytes;
    snprintf(name_out, NAME_BYTES, "node%u", (unsigned)node);
    if (node && cluster && !cluster_nodes(cluster, deadline, node, &next, rows, sizeof rows, &bytes) && bytes &&
        rows[0].node == node && rows[0].name[0])
        snprintf(name_out, NAME_BYTES, "%.31s", rows[0].name);
}

int gethostname(char *name, size_t room)
{
    char own[NAME_BYTES];
    struct member_identity member;
    const char *node = shoal_is_member(&member) ? member.hosts[member.rank].name : getenv("NODE");
    if (!node)
        own_name(own);
    if (snprintf(name, room, "%s", node ? node : own) < (int)room)
        return 0;
    errno = ENAMETOOLONG;
    return -1;
}
