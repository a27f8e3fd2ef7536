/* The operator has confirmed that the lost voters never return with their disks, so /data stops waiting for them. */
#include "recover_data.h"
#include "../shoal.h"

#include <control/storage.h>
#include <idl/fs.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <unistd.h>

#define ANSWER_MS 90000
#define QUORUM_MS 30000
#define POLL_US   250000

enum { NODE_UP = 1 };

/* Valid until the next call. */
static const struct control_storage *read_storage(void)
{
    static struct control_storage report;
    return control_storage_read(control(), &report) ? NULL : &report;
}

static bool is_lost(const struct lost_nodes *lost, const struct fs_store_row *row)
{
    return row->node <= NODES_MAX && lost->at[row->node] && row->state >= FS_STORE_DOWN && row->state <= FS_STORE_LOST;
}

void data_note_lost(struct lost_nodes *lost)
{
    static struct cluster_node nodes[NODES_MAX];
    const struct control_storage *report = read_storage();
    *lost = (struct lost_nodes){0};
    for (uint32_t i = 0, count = cluster_nodes_read(nodes, NODES_MAX); i < count; i++)
        if (nodes[i].node <= NODES_MAX && nodes[i].voter && nodes[i].state != NODE_UP)
            lost->at[nodes[i].node] = true;
    for (uint32_t i = 0; report && i < report->status.store_count; i++)
        if (report->stores[i].node <= NODES_MAX && report->stores[i].state == FS_STORE_LOST)
            lost->at[report->stores[i].node] = true;
}

/* The file server may need the new quorum to find its ring. */
static const struct control_storage *await_report(void)
{
    struct cluster_status status;
    for (uint64_t deadline = shoal_in_ms(QUORUM_MS); shoal_now_ns() < deadline; usleep(POLL_US)) {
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

void data_recover(const struct lost_nodes *lost)
{
    const struct control_storage *report = await_report();
    if (report && report->status.health != FS_UNAVAILABLE)
        return;
    uint32_t count = 0, stores = report ? report->status.store_count : 0;
    struct lost_nodes storing = {0};
    for (uint32_t i = 0; i < stores; i++) {
        if (is_lost(lost, &report->stores[i]) && !storing.at[report->stores[i].node]) {
            storing.at[report->stores[i].node] = true;
            count++;
        }
    }
    for (uint32_t node = 1; count && node <= NODES_MAX && 2 * count >= report->status.replicas; node++)
        if (storing.at[node])
            abandon(node);
    puts("/data: once the other survivors have joined, run `fs status` and `fs check`.");
}
