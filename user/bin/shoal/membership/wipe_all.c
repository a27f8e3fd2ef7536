#include "wipe_all.h"
#include "../shoal.h"

#include <fcntl.h>
#include <os/syscall.h>
#include <sched/node_ranges.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <string.h>

bool wipe_is_due(void)
{
    struct cluster_status status;
    if (cluster_status_read(&status) && status.reason == CLUSTER_REASON_SUPERSEDED)
        return true;
    fail("this node is not of an earlier epoch; after `raft recover`, run this on any other node: nothing was done");
    return false;
}

static bool wipe_node(uint32_t node, const char *cluster_name)
{
    char *words[] = {"raft", "wipe", "--if-superseded", "--yes-lose-data", (char *)cluster_name, NULL};
    struct spawned spawned;
    struct spawn_end end;
    handle_t service;
    if (node_processes(node, &service) || start_program(service, words, HANDLE_NONE, &spawned))
        return false;
    const err_t err = os_spawn_wait(&spawned, DEADLINE_NEVER, &end);
    os_handle_close(spawned.control);
    return !err && os_spawn_status(&end) == 0;
}

static void tell(const char *what, const struct node_set *nodes)
{
    char list[SCHED_NODE_RANGES_BYTES];
    sched_node_ranges_write(nodes, list);
    if (list[0])
        printf("%s: %s\n", what, list);
}

int wipe_other_nodes(const char *cluster_name)
{
    struct node_set wiped = {0}, failed = {0}, absent = {0};
    struct cluster_status status;
    if (!cluster_status_read(&status))
        return 1;
    if (strcmp(cluster_name, status.cluster_name) != 0)
        return fail("'%s' is not the name of this cluster: nothing was done", cluster_name);
    start_options.output = shoal_fd_handle(open("/dev/null", O_WRONLY));
    const struct control_nodes *nodes = cluster_nodes_now();
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++) {
        if (!n->node || n->node == status.node || n->state == CLUSTER_NODE_REMOVED)
            continue;
        if (n->state != CLUSTER_NODE_UP)
            node_set_add(&absent, n->node);
        else if (wipe_node(n->node, cluster_name))
            node_set_add(&wiped, n->node);
        else
            node_set_add(&failed, n->node);
    }
    tell("Wiped, and restarting", &wiped);
    tell("Not wiped, since they are off or in the new epoch", &absent);
    tell("Failed", &failed);
    fflush(stdout);
    return node_set_is_empty(&failed) ? 0 : fail("this node keeps its log, so that you can run the command again");
}
