#include "store/free_space.h"
#include "store/scratch.h"

#define WARNING_INTERVAL (NS_PER_S / 10)

int64_t free_space_left(struct free_space space, enum consumer consumer)
{
    static const uint8_t kept_percent[] = {
        [FOR_SCRATCH] = 10,       [FOR_NEW_SNAPSHOT] = 10,    [FOR_ACCOUNT] = 5,        [FOR_NEW_REPAIR] = 5,
        [FOR_RUNNING_REPAIR] = 2, [FOR_MAPPED_OVERWRITE] = 2, [FOR_BUFFERED_WRITE] = 2, [FOR_ADMIN] = 0,
    };
    uint64_t kept = space.total_bytes * kept_percent[consumer] / 100;
    if (consumer == FOR_SCRATCH)
        kept += space.repair_bytes;
    return (int64_t)(space.free_bytes - space.lent_bytes - kept);
}

struct free_space free_space_of(struct store *s)
{
    const struct usage usage = s->format->usage(s);
    return (struct free_space){usage.total_bytes, usage.free_bytes, .lent_bytes = scratch_lent_bytes(s)};
}

bool free_space_is_below(struct free_space space, uint32_t percent)
{
    return space.free_bytes < space.lent_bytes + space.total_bytes / 100 * percent;
}

bool reserve_is_reached(struct store *s)
{
    return !free_space_usable(free_space_of(s), FOR_ACCOUNT);
}

static void warn_of_crowding(struct store *s, uint32_t node)
{
    uint64_t *warned_at = &fs_peer(s->fs, node)->crowding_told_at;
    if (host_now() < *warned_at + WARNING_INTERVAL || !free_space_is_below(free_space_of(s), CROWDED_PERCENT))
        return;
    *warned_at = host_now();
    rpc_notify(s->fs, node, (struct rpc_header){.op = RPC_LOW_SPACE, .object = SPACE_IS_CROWDED}, NULL);
}

void reserve_warn(struct store *s, const struct envelope *request)
{
    const enum rpc_op op = request->header.op;
    if (op != RPC_PUT && op != RPC_ACCEPT && op != RPC_ACCEPT_GROWTH)
        return;
    if (reserve_is_reached(s))
        rpc_notify(s->fs, request->node, (struct rpc_header){.op = RPC_LOW_SPACE, .object = SPACE_IS_LOW}, NULL);
    else
        warn_of_crowding(s, request->node);
}
