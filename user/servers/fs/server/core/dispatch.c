/* Gives each request of a peer to the module that serves it. */
#include "files/accounts/buffering.h"
#include "files/joint/joint.h"
#include "files/uses.h"
#include "heal/heal.h"
#include "mappings/kept_states.h"
#include "quorum/broadcast.h"
#include "quorum/handover.h"
#include "quorum/queues.h"
#include "server/core/core.h"
#include "store/grantor.h"
#include "store/replica.h"

static void serve_node_request(struct fs *fs, struct envelope *request)
{
    struct buffer *reply = NULL;
    err_t err = E_OK;
    if (request->header.version != PROTOCOL_VERSION) {
        err = E_NOT_SUPPORTED;
    } else if (request->header.op == RPC_IS_OPEN) {
        reply = uses_answer(fs, &request->header, buffer_slice(request->body));
    } else if (request->header.op == RPC_RECALL_KEPT_STATES) {
        reply = kept_states_answer(fs, buffer_slice(request->body));
    } else if (request->header.op == RPC_SWEEP && request->header.object == FS_IDLE) {
        manager_hear(fs, request->node);
    } else if (request->header.op == RPC_SWEEP) {
        sweep_serve(fs, &request->header);
    } else if (request->header.op == RPC_RECALL) {
        leases_serve_recall(fs, request);
    } else if (request->header.op == RPC_RELEASE) {
        grantor_serve_release(fs, request);
    } else if (request->header.op == RPC_HAND_OVER) {
        err = handover_serve(fs, request);
    }
    rpc_reply(fs, request, err, reply);
}

void dispatch_request(struct fs *fs, struct envelope *envelope)
{
    if (envelope->header.version != PROTOCOL_VERSION || envelope->header.op < RPC_REPORT ||
        (envelope->header.op > RPC_LOW_SPACE && envelope->header.op <= RPC_HAND_OVER))
        serve_node_request(fs, envelope);
    else if (envelope->header.op == RPC_LOW_SPACE)
        buffering_serve_warning(fs, envelope);
    else if (envelope->header.op == RPC_OFFER)
        combiner_serve(fs, envelope);
    else if (envelope->header.op == RPC_PERMIT)
        arbiter_serve(fs, envelope);
    else if (envelope->header.op == RPC_RECALL_PERMITS && envelope->header.epoch == RECALL_PROBE)
        probes_serve(fs, envelope);
    else if (envelope->header.op == RPC_RECALL_PERMITS)
        permits_serve_recall(fs, envelope);
    else if (envelope->header.op == RPC_MERGE || envelope->header.op == RPC_FORWARD)
        relay_serve(fs, envelope);
    else if (envelope->header.op == RPC_QUEUE)
        queues_serve(fs, envelope);
    else
        replica_submit(fs, envelope);
}
