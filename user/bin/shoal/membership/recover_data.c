/* The operator has confirmed that the lost voters never return with their disks, so /data stops waiting for them. */
#include "recover_data.h"
#include "../shoal.h"

#include <control/cluster.h>
#include <control/storage.h>
#include <idl/fs.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <unistd.h>

#define ANSWER_MS 90000
#define QUORUM_MS 30000
#define POLL_US   250000

/* Valid until the next call. */
static const struct control_storage *read_storage(void)
{
    static struct control_storage report;
    return control_storage_read(control(), &report) ? NULL : &report;
}

static bool is_lost(const struct node_set *lost, const struct fs_store_row *row)
{
    return node_set_has(lost, row->node) && row->state >= FS_STORE_DOWN && row->state <= FS_STORE_LOST;
}

void data_note_lost(struct node_set *lost)
{
    const struct control_storage *report = read_storage();
    const struct control_nodes *nodes = cluster_nodes_now();
    *lost = (struct node_set){0};
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++)
        if (n->voter && n->state != CLUSTER_NODE_UP)
            node_set_add(lost, n->node);
    for (uint32_t i = 0; report && i < report->status.store_count; i++)
        if (report->stores[i].state == FS_STORE_LOST)
            node_set_add(lost, report->stores[i].node);
}

/* The file server may need the new quorum to find its roster. */
static const struct control_storage *await_report(void)
{
    struct cluster_status status;
    for (uint64_t deadline = shoal_in_ms(QUORUM_MS); shoal_now_ns() < deadline; usleep(POLL_US)) {
        if (control_require_finalized(control()))
            break;
        const struct control_storage *report = cluster_status_read(&status) && status.quorum ? read_storage() : NULL;
        if (report && (report->status.epoch || report->status.health == FS_UNUSED))
            return report;
    }
    return NULL;
}

static void abandon(uint32_t node)
{
    handle_t server;
    err_t err = shoal_data_service(&server);
    if (!err) {
        err = fs_abandon(server, shoal_in_ms(ANSWER_MS), node, shoal_cluster());
        os_handle_close(server);
    }
    if (err)
        fail("warning: /data still waits for node %u: %s; run `fs abandon %u --accept-data-loss`", node, words_for(err),
             node);
    else
        printf("/data: abandoned the store of node %u.\n", node);
}

void data_recover(const struct node_set *lost)
{
    const struct control_storage *report = await_report();
    if (control_require_finalized(control())) {
        puts("/data: once the other survivors have joined, remove the lost nodes and run `upgrade finalize`.\n"
             "If `fs status` then shows no quorum, run `fs abandon` for each lost node.");
        return;
    }
    if (report && report->status.health != FS_UNAVAILABLE)
        return;
    struct node_set storing = {0};
    for (uint32_t i = 0; report && i < report->status.store_count; i++)
        if (is_lost(lost, &report->stores[i]))
            node_set_add(&storing, report->stores[i].node);
    if (report && 2 * node_set_count(&storing) >= report->status.replicas) {
        EACH_NODE_OF (node, &storing)
            abandon(node);
    }
    puts("/data: once the other survivors have joined, run `fs status` and `fs check`.");
}
