/* The messages with which a task changes the cluster or starts work on another node. The servers of its own node ask
 * with OP_REPLY_REACH instead. */
#include "reach.h"

#include <idl/cluster_codec.h>
#include <idl/moves_codec.h>
#include <idl/process_codec.h>
#include <idl/scheduler_codec.h>

bool call_may_reach(const struct call *c)
{
    if (!c->thread)
        return true;
    switch (TAG_OP(c->tag)) {
    case CLUSTER_OP_PUT:
    case CLUSTER_OP_PUT_LARGE:
    case CLUSTER_OP_PUT_OWNED:
    case CLUSTER_OP_APPEND:
    case CLUSTER_OP_DEL:
    case CLUSTER_OP_TXN:
    case CLUSTER_OP_LOCK:
    case CLUSTER_OP_ELECTED_SET:
    case CLUSTER_OP_NAME_REGISTER:
    case CLUSTER_OP_NODE_OFFER:
    case SCHEDULER_OP_STOP:
    case SCHEDULER_OP_STOP_RANK:
    case SCHEDULER_OP_SCALE:
    case SCHEDULER_OP_RETRY:
    case SCHEDULER_OP_UPDATE:
    case SCHEDULER_OP_REMOVE:
    case MOVES_OP_REQUEST:
    case MOVES_OP_SUSPEND:
        return thread_may_reach(c->thread, REACH_STATE);
    case PROCESS_OP_PREPARE:
    case PROCESS_OP_LAUNCH:
    case SCHEDULER_OP_SUBMIT:
        return thread_may_reach(c->thread, REACH_WORK);
    default:
        return true;
    }
}
