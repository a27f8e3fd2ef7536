/* Asks every node for the state of its store. */
#include "heal/heal.h"

static void keep_newest(struct ring **newest, struct slice encoded)
{
    struct ring *ring = ring_decode(encoded);
    if (ring && (!*newest || ring->epoch > (*newest)->epoch)) {
        release(*newest);
        *newest = ring;
    } else {
        release(ring);
    }
}

err_t survey_take(struct fs *fs, struct array *survey, struct ring **newest_ring)
{
    struct array nodes = {0}, calls = {0};
    struct buffer *own_ring = fs->ring ? ring_encode(fs->ring) : NULL;
    err_t err = rpc_broadcast(fs, (struct rpc_header){.op = RPC_REPORT}, own_ring, &calls);
    buffer_drop(own_ring);
    if (!err)
        err = host_nodes(fs, &nodes);
    EACH (const struct node_state, node, nodes) {
        struct surveyed row = {.node = *node};
        EACH (const struct call, call, calls) {
            struct slice reply = buffer_slice(call->reply), ring = slice_from(reply, sizeof row.report);
            if (call->node != node->node || call->err || !slice_get(reply, &row.report, sizeof row.report))
                continue;
            row.report.row.domain[sizeof row.report.row.domain - 1] = 0;
            ring_learn(fs, ring, false);
            if (newest_ring)
                keep_newest(newest_ring, ring);
        }
        array_add(survey, SLICE_OF(row));
    }
    rpc_broadcast_end(fs, &calls);
    array_free(&nodes);
    return err ? E_IO : E_OK;
}

const struct surveyed *survey_of_member(const struct array *survey, const struct member *member)
{
    static const struct surveyed unknown;
    const struct surveyed *last_node = &unknown;
    EACH (const struct surveyed, row, *survey) {
        if (row->report.store == member->store &&
            (row->node.node == member->node || last_node->report.store != member->store))
            last_node = row; /* a disk can move to another node */
        else if (row->node.node == member->node && last_node == &unknown)
            last_node = row;
    }
    return last_node;
}

enum fs_store_state survey_state(const struct array *survey, const struct ring *ring, const struct member *member)
{
    const struct surveyed *row = survey_of_member(survey, member);
    uint32_t flags = row->report.flags;
    if (member->abandoned || row->node.removed)
        return FS_STORE_LOST;
    if (!row->report.row.node || (flags & REPORT_IN_MEMORY && !ring->in_memory))
        return FS_STORE_DOWN;
    if (row->report.store && row->report.store != member->store)
        return FS_STORE_LOST;
    return flags & REPORT_MOUNTED && !(flags & REPORT_CORRUPT) ? FS_STORE_UP : FS_STORE_FAILED;
}
