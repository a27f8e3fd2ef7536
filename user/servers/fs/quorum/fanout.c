/* One request to the replicas of an object. */
#include "quorum/fanout.h"

void fanout_begin(struct fanout *f, struct fs *fs, enum rpc_op op, uint64_t object, struct buffer *body)
{
    *f = (struct fanout){.fs = fs,
                         .placement = rpc_place(fs, object),
                         .header = {.op = (uint8_t)op, .epoch = fs->roster->epoch, .object = object},
                         .body = body,
                         .started = host_now()};
    f->quorum_until = f->started + RPC_PATIENCE;
}

uint32_t fanout_all(const struct fanout *f)
{
    return (1u << f->placement.count) - 1;
}

void fanout_send(struct fanout *f, uint32_t replicas)
{
    for (uint32_t i = 0; i < f->placement.count; i++) {
        if ((replicas & ~f->sent) >> i & 1) {
            f->sent |= 1u << i;
            f->header.store = f->placement.replicas[i].store;
            rpc_start(f->fs, &f->calls[i], &f->answered, f->placement.replicas[i].node, f->header, f->body);
        }
    }
}

static bool suspect(const struct fanout *f, uint32_t replica)
{
    return rpc_is_suspect(f->fs, &f->placement.replicas[replica]);
}

/* Equally fast peers are ordered by node number, starting after this node, so that concurrent requests share a
 * connection. */
static uint64_t distance(const struct fanout *f, uint32_t replica)
{
    const uint32_t node = f->placement.replicas[replica].node;
    const uint64_t joining = !(f->placement.config.current >> replica & 1);
    const uint64_t slowness = rpc_is_slow(f->fs, node, f->header.object);
    return (uint64_t)suspect(f, replica) << 49 | joining << 48 | slowness << 32 | (node - f->fs->node);
}

bool fanout_send_next(struct fanout *f)
{
    uint32_t left = fanout_all(f) & ~f->sent;
    if (!left)
        return false;
    uint32_t best = (uint32_t)__builtin_ctz(left);
    for (uint32_t i = best + 1; i < f->placement.count; i++)
        if (left >> i & 1 && distance(f, i) < distance(f, best))
            best = i;
    fanout_send(f, 1u << best);
    return true;
}

uint32_t fanout_with(const struct fanout *f, err_t err)
{
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < f->placement.count; i++)
        replicas |= (uint32_t)(f->calls[i].err == err) << i;
    return replicas & f->sent;
}

uint32_t fanout_pending(const struct fanout *f)
{
    return fanout_with(f, E_TIMED_OUT);
}

uint32_t fanout_suspects(const struct fanout *f)
{
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < f->placement.count; i++) {
        if (suspect(f, i))
            replicas |= 1u << i;
    }
    return replicas;
}

uint32_t fanout_expected(const struct fanout *f)
{
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < f->placement.count; i++) {
        const uint32_t node = f->calls[i].node;
        if (!f->calls[i].pending || suspect(f, i) || rpc_is_silent(f->fs, node))
            continue;
        if (!rpc_is_slow(f->fs, node, f->header.object))
            replicas |= 1u << i;
    }
    return replicas;
}

uint64_t fanout_patience(const struct fanout *f)
{
    const uint32_t expected = fanout_expected(f);
    uint64_t patience = HEDGE_DELAY;
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (expected >> i & 1)
            patience = larger(patience, rpc_patience(f->fs, f->calls[i].node));
    return patience;
}

bool fanout_wait(struct fanout *f, uint64_t deadline)
{
    uint32_t pending = fanout_pending(f);
    if (pending && host_now() < deadline) {
        host_wait(&f->answered, deadline);
        return true;
    }
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (pending >> i & 1)
            rpc_set_suspect(f->fs, f->placement.replicas[i].store, true);
    return false;
}

void fanout_wait_all(struct fanout *f)
{
    while (fanout_pending(f) & f->placement.config.target && fanout_wait(f, f->started + RPC_PATIENCE))
        continue;
    fanout_wait_responsive(f, f->started + RPC_PATIENCE);
}

void fanout_wait_responsive(struct fanout *f, uint64_t deadline)
{
    for (uint32_t i = 0; i < f->placement.count; i++)
        while (f->calls[i].pending && !suspect(f, i) && fanout_wait(f, deadline))
            continue;
}

/* A node that has returned from a silence since the request may never have got it. */
static uint64_t lost_at(const struct fanout *f)
{
    uint64_t at = DEADLINE_NEVER;
    for (uint32_t i = 0; i < f->placement.count; i++) {
        const uint32_t node = f->calls[i].node;
        if (f->calls[i].pending && fs_peer(f->fs, node)->returned_at > f->started)
            at = smaller(at, fs_peer(f->fs, node)->returned_at + 2 * rpc_patience(f->fs, node));
    }
    return at;
}

err_t fanout_wait_quorum(struct fanout *f)
{
    uint64_t deadline = f->quorum_until;
    struct paxos_config config = f->placement.config;
    do {
        uint32_t good = fanout_with(f, E_OK);
        if (paxos_is_quorum(config, good))
            return E_OK;
        if (!paxos_is_quorum(config, good | fanout_pending(f)))
            break;
        if (fanout_with(f, E_CONFLICT) || fanout_with(f, E_STALE_FENCE)) /* a retry may not need the silent one */
            deadline = smaller(deadline, fanout_expected(f) ? host_now() + fanout_patience(f) : 0);
        deadline = smaller(deadline, lost_at(f));
    } while (fanout_wait(f, smaller(deadline, host_now() + NS_PER_S)));
    return fanout_with(f, E_FULL) && !fanout_with(f, E_CONFLICT) ? E_FULL : E_AGAIN;
}

void fanout_end(struct fanout *f)
{
    for (uint32_t i = 0; i < f->placement.count; i++)
        rpc_end(f->fs, &f->calls[i]);
    buffer_drop(f->body);
}
