/* See addresses.h. Each node derives the job's secret by itself, from the cluster key and the allocations of all
 * members. So the secret is stored nowhere, and changes with each placement. If a key rotation gives the members
 * different secrets, the scheduler sees that at BARRIER_RESUMED and places them again. */
#include "addresses.h"

#include <abi/cluster.h>
#include <abi/members.h>
#include <base/format.h>
#include <base/sha256.h>
#include <base/try.h>
#include <idl/cluster.h>
#include <idl/names.h>
#include <idl/net.h>
#include <idl/scheduler.h>
#include <os/nodes.h>
#include <stdio.h>

#define CALL_MS         10000u
#define DEFAULT_NETWORK 0xc6120000u /* 198.18.0.0, which RFC 2544 keeps off the Internet */
#define NETMASK         0xffffff00u

static_assert(SCHED_MEMBERS_MAX <= MEMBERS_MAX, "the network server knows all members");

struct placement {
    struct task_row rows[SCHEDULER_TASKS_ROWS_MAX / sizeof(struct task_row)];
    uint32_t nodes_ipv4[MEMBERS_MAX];
    uint8_t secret[SHA256_BYTES];
    uint64_t key_id;
    struct member_identity identity;
};

static_assert(SCHEDULER_TASKS_ROWS_MAX / sizeof(struct task_row) >= MEMBERS_MAX, "one answer has all members");

/* E_AGAIN: some members are not placed yet. */
static err_t read_rows(const struct task *task, struct placement *p)
{
    uint32_t bytes;
    const handle_t scheduler = scheduler_connection();
    const err_t err =
        scheduler_tasks(scheduler, os_deadline_ms(CALL_MS), task->row.job, 0, p->rows, sizeof p->rows, &bytes);
    os_handle_close(scheduler);
    if (err == E_NOT_FOUND)
        return E_CONFLICT;
    if (err || bytes / sizeof *p->rows < task->row.count)
        return E_AGAIN;
    for (uint32_t rank = 0; rank < task->row.count; rank++)
        if (p->rows[rank].rank != rank || p->rows[rank].state == TASK_WAITING)
            return E_AGAIN;
    return p->rows[task->row.rank].allocation == task->row.allocation ? E_OK : E_CONFLICT;
}

static void note_node(struct placement *p, const struct cluster_node *node)
{
    for (uint32_t rank = 0; rank < p->identity.count; rank++) {
        struct member_host *host = &p->identity.hosts[rank];
        if (p->rows[rank].node != node->node)
            continue;
        p->nodes_ipv4[rank] = node->ipv4;
        host->node = node->node;
        if (node->name[0])
            memcpy(host->name, node->name, sizeof node->name);
        else
            base_format(host->name, sizeof host->name, "node%u", node->node);
        if (rank == p->identity.rank)
            memcpy(p->identity.boot_id, node->boot_id, sizeof node->boot_id);
    }
}

/* E_AGAIN: this node has not heard of another's address yet. */
static err_t read_nodes(struct placement *p)
{
    struct cluster_node nodes[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    for (uint32_t position = 0, next = 0, bytes = 0;; position = next) {
        TRY(os_nodes_page(job_server.cluster, os_deadline_ms(CALL_MS), position, &next, nodes, sizeof nodes, &bytes));
        for (uint32_t i = 0; i < bytes / sizeof *nodes; i++)
            note_node(p, &nodes[i]);
        if (!bytes || next <= position)
            break;
    }
    for (uint32_t rank = 0; rank < p->identity.count; rank++)
        if (rank != p->identity.rank && !p->nodes_ipv4[rank])
            return E_AGAIN;
    return E_OK;
}

static err_t derive_secret(struct placement *p)
{
    uint8_t key[CLUSTER_DERIVE_KEY_SECRET_MAX];
    struct sha256 hash;
    TRY(cluster_derive_key(job_server.cluster, os_deadline_ms(CALL_MS), 0, "members", &p->key_id, key, sizeof key,
                           NULL));
    sha256_begin(&hash);
    sha256_add(&hash, key, sizeof key);
    sha256_add(&hash, &p->rows[0].job, sizeof p->rows[0].job);
    for (uint32_t rank = 0; rank < p->identity.count; rank++)
        sha256_add(&hash, &p->rows[rank].allocation, sizeof p->rows[rank].allocation);
    sha256_end(&hash, p->secret);
    return E_OK;
}

/* The kernel has checked the setting. */
static uint32_t job_network(void)
{
    const char *text = getenv("job_network");
    uint32_t network = 0;
    if (!text)
        return DEFAULT_NETWORK;
    for (char *end; *text; text = *end ? end + 1 : end)
        network = network << 8 | (uint32_t)strtoul(text, &end, 10);
    return network & NETMASK;
}

static err_t find_placement(const struct task *task, struct placement *p)
{
    p->identity = (struct member_identity){
        .rank = task->row.rank, .count = task->row.count, .network = job_network(), .netmask = NETMASK};
    for (;; pause_ms(RETRY_MS)) {
        err_t err = read_rows(task, p);
        if (!err)
            err = read_nodes(p);
        if (!err)
            return derive_secret(p);
        if (err != E_AGAIN)
            return err;
        if (__atomic_load_n(&task->row.stop, __ATOMIC_RELAXED))
            return E_CONFLICT;
    }
}

static err_t announce(struct task *task, const struct placement *p)
{
    handle_t net;
    TRY(names_open(node_names(), os_deadline_ms(CALL_MS), OPEN_READ | OPEN_WRITE, 0, "/svc/net", &net, NULL, NULL));
    const err_t err =
        net_join(net, DEADLINE_NEVER, task_id(task), p->secret, MEMBER_SECRET_BYTES, p->nodes_ipv4,
                 p->identity.count * sizeof *p->nodes_ipv4, &p->identity, sizeof p->identity, &task->membership);
    os_handle_close(net);
    return err;
}

err_t addresses_join(struct task *task)
{
    if (!sched_has_members(&task->job->spec))
        return E_OK;
    ASSERT(task->row.count <= MEMBERS_MAX);
    addresses_leave(task);
    struct placement *p = calloc(1, sizeof *p);
    if (!p)
        return E_NO_MEMORY;
    err_t err = find_placement(task, p);
    if (!err)
        err = announce(task, p);
    task->keeping.passage.key_id = p->key_id;
    free(p);
    return err;
}

err_t addresses_reconnect(const struct task *task)
{
    if (!task->membership)
        return E_OK;
    return net_reconnect(task->membership, DEADLINE_NEVER);
}

void addresses_leave(struct task *task)
{
    if (task->membership)
        os_handle_close(task->membership);
    task->membership = HANDLE_NONE;
}
