/* Operations that say what is known here, without asking the others. */
#include "service_private.h"

static void alone_status(struct cluster_status *s)
{
    struct text t = text_begin(s->waiting, sizeof(s->waiting));
    s->state = cluster.configured ? CLUSTER_LINK : CLUSTER_LOCAL;
    text_put(&t, !cluster.configured ? cluster.unconfigured : cluster.peer.memory ? "a NIC" : "the network server");
    if (cluster.configured)
        s->reason = cluster.peer.memory ? CLUSTER_REASON_NO_NIC : CLUSTER_REASON_NETWORK_STARTING;
    else if (t.used)
        s->reason = cluster.key_awaited ? CLUSTER_REASON_KEY_MISSING : CLUSTER_REASON_UNCONFIGURED;
    memcpy(s->cluster_name, cluster.config.cluster_name, sizeof(s->cluster_name));
}

static uint32_t state_now(void)
{
    return cluster.node ? node_state(cluster.node) : cluster.configured ? CLUSTER_LINK : CLUSTER_LOCAL;
}

static void begin_status(struct request *r)
{
    struct cluster_status s = {0};
    if (cluster.node)
        node_status(cluster.node, &s);
    else
        alone_status(&s);
    s.carrier_malformed = cluster.malformed.count;
    s.carrier_broken = cluster.broken.count;
    ANSWER(r, status, .status = &s, .status_length = sizeof(s));
}

/* Above `last`, only this node has a row: a program must find the name and the address of the node that it runs on. */
static uint32_t fill_nodes(uint32_t *number, uint32_t last)
{
    const uint32_t own = cluster.node ? node_number(cluster.node) : 0;
    uint32_t used = 0;
    struct cluster_node row;
    for (; cluster.node && (*number <= last || *number <= own) && used + sizeof(row) <= ROWS_MAX; ++*number) {
        if ((*number > last && *number != own) || !node_row(cluster.node, *number, &row))
            continue;
        memcpy(service_rows + used, &row, sizeof(row));
        used += sizeof(row);
    }
    return used;
}

static void begin_nodes(struct request *r)
{
    DECODE(nodes, r)
    const uint32_t used = fill_nodes(&in.position, NODES_MAX);
    ANSWER(r, nodes, .next = in.position, .rows = service_rows, .rows_length = used);
}

static void begin_all_nodes(struct request *r)
{
    DECODE(all_nodes, r)
    const uint32_t used = fill_nodes(&in.position, cluster.node ? node_highest_known(cluster.node) : 0);
    ANSWER(r, all_nodes, .next = in.position, .rows = service_rows, .rows_length = used);
}

static void begin_raft(struct request *r)
{
    size_t used = cluster.node ? node_raft_text(cluster.node, (char *)service_rows, 3800) : 0;
    if (!used) {
        struct text t = text_begin((char *)service_rows, sizeof(service_rows));
        text_put(&t, "not started\n");
        used = t.used;
    }
    ANSWER(r, raft, .text = service_rows, .text_length = (uint32_t)used);
}

static void begin_wait_state(struct request *r)
{
    DECODE(wait_state, r)
    r->state = in.state;
    r->phase = PHASE_WAITING;
}

static void recheck_wait_state(struct request *r)
{
    if (state_now() >= r->state)
        ANSWER(r, wait_state, .now = state_now());
}

static void begin_refused_share(struct request *r)
{
    const char *resource = service_refused_share(r);
    if (resource)
        ANSWER(r, refused_share, .resource = resource, .resource_length = (uint32_t)strlen(resource));
    else
        cluster_answer(r, E_NOT_FOUND, NULL);
}

const struct service_op service_refused_share_op = {.begin = begin_refused_share};
const struct service_op service_status_op = {.begin = begin_status};
const struct service_op service_nodes_op = {.begin = begin_nodes};
const struct service_op service_all_nodes_op = {.begin = begin_all_nodes};
const struct service_op service_raft_op = {.begin = begin_raft};
const struct service_op service_wait_state_op = {.begin = begin_wait_state, .recheck = recheck_wait_state};
