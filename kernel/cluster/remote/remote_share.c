/* Sharing a peer's capacity for calls among the callers of this node.
 *
 * A call costs the memory that the peer holds for it until it is answered, which may be never. A caller may hold no
 * more than remains free, so one takes at most half and a newcomer always finds some. Bulk writes are also limited per
 * target, so that writers blocked on one pipe cannot stall the rest. */
#include "remote_private.h"

#include <kernel/process.h>
#include <kernel/sched.h>

#define CALL_BYTES 512u

void remote_share_describe(struct remote_call_out *o)
{
    const struct call *c = o->call;
    uint32_t data_bytes = c->lent_direction & IPC_LEND_IN ? (uint32_t)c->lent_length : 0;
    o->cost = CALL_BYTES + TAG_BYTES(c->tag) + data_bytes;
    o->bulk = data_bytes > 0;
    o->caller = remote_hash(c->thread ? c->thread->process->object.serial : c->sender_node);
}

bool remote_share_allows(const struct remote_call_out *o)
{
    const struct remote_shares *s = &o->peer->shares;
    uint64_t capacity = remote_call_capacity(), held = s->caller_bytes[o->caller];
    if (o->bulk) {
        uint64_t at_target = s->bulk_bytes[remote_hash(o->target)];
        if (at_target > held)
            held = at_target;
        capacity -= capacity / 4; /* reserved for short calls */
    }
    return s->total_bytes + held + o->cost <= capacity;
}

void remote_share_count(const struct remote_call_out *o, int32_t calls)
{
    struct remote_shares *s = &o->peer->shares;
    uint32_t bytes = (uint32_t)calls * o->cost;
    s->total_bytes += bytes;
    s->caller_bytes[o->caller] += bytes;
    if (o->bulk)
        s->bulk_bytes[remote_hash(o->target)] += bytes;
}
