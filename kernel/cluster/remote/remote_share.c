/* Sharing a peer's capacity for calls among the callers of this node.
 *
 * A call costs the memory that the peer holds for it until it is answered, which may be never. A caller may hold no
 * more than remains free, so one takes at most half and a newcomer always finds some. Bulk writes are also limited per
 * target, so that writers blocked on one pipe cannot stall the rest. */
#include "remote_private.h"

#include <kernel/process.h>
#include <kernel/sched.h>

#define CALL_BYTES       512u
#define PROTOCOL_2_CALLS 32u /* such a peer rejects any more */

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
    uint64_t capacity = remote_call_capacity(), held = s->callers[o->caller].bytes;
    if (o->peer->protocol < REMOTE_PROTOCOL_SCALED)
        return s->total.calls + s->callers[o->caller].calls < PROTOCOL_2_CALLS;
    if (o->bulk) {
        uint64_t at_target = s->bulk_bytes[remote_hash(o->target)];
        if (at_target > held)
            held = at_target;
        capacity -= capacity / 4; /* reserved for short calls */
    }
    return s->total.bytes + held + o->cost <= capacity;
}

void remote_share_count(const struct remote_call_out *o, int32_t calls)
{
    struct remote_shares *s = &o->peer->shares;
    uint32_t bytes = (uint32_t)calls * o->cost;
    s->total.calls += (uint32_t)calls;
    s->total.bytes += bytes;
    s->callers[o->caller].calls += (uint32_t)calls;
    s->callers[o->caller].bytes += bytes;
    if (o->bulk)
        s->bulk_bytes[remote_hash(o->target)] += bytes;
}
