/* Makes a quorum's votes outlast the rollback of one store.
 *
 * A store that was rolled back to a time after its last mark does not know it (store/mark.c). That is harmless if every
 * quorum with that store has another one that voted, as it has when all replicas did. Otherwise the voters are marked
 * before their votes are used.
 *
 * A voter may be cut off from Raft. The proposer then asks for its stamp, and raises the mark itself. That counts only
 * if the store is still in the same series afterwards, since a mount before that has compared an older mark. */
#include "quorum/fanout.h"
#include "store/store.h"

#define STRAGGLER_DELAY (50 * MILLISECOND) /* beyond twice the time that the quorum took */

static bool survives_a_rollback(const struct fanout *f)
{
    uint32_t voters = fanout_with(f, E_OK), others = fanout_all(f) & ~voters;
    for (uint32_t i = 0; others && i < f->placement.count; i++)
        if (voters >> i & 1 && paxos_is_quorum(f->placement.config, others | 1u << i))
            return false;
    return true;
}

/* Release 0.2 has no marks. */
static uint32_t marked(const struct fanout *marks)
{
    return fanout_with(marks, E_OK) | fanout_with(marks, E_NOT_SUPPORTED);
}

/* Blocks. 0 if the voter does not tell. */
static uint64_t stamp_of(const struct fanout *marks, uint32_t voter)
{
    struct call call;
    struct event answered = {0};
    struct rpc_header header = marks->header;
    uint64_t stamp = 0;
    header.op = RPC_STAMP;
    header.store = marks->placement.replicas[voter].store;
    rpc_start(marks->fs, &call, &answered, marks->calls[voter].node, header, marks->body);
    if (rpc_wait(&call, host_now() + 2 * rpc_patience(marks->fs, call.node)) == E_OK)
        (void)slice_get(buffer_slice(call.reply), &stamp, sizeof stamp);
    rpc_end(marks->fs, &call);
    return stamp;
}

/* Blocks. */
static bool mark_by_proxy(const struct fanout *marks, uint32_t voter)
{
    uint64_t revision = 0;
    const uint64_t stamp = stamp_of(marks, voter);
    if (!stamp || mark_raise(marks->fs, marks->placement.replicas[voter].store, stamp, &revision) != E_OK)
        return false;
    return stamp_of(marks, voter) >> SERIES_BITS == stamp >> SERIES_BITS;
}

/* Blocks. Returns whether a quorum is marked, with the voters in `by_proxy`. */
static bool await_marks(struct fanout *marks, uint32_t by_proxy, uint64_t patience)
{
    while (!paxos_is_quorum(marks->placement.config, marked(marks) | by_proxy))
        if (!fanout_wait(marks, marks->started + patience))
            return false;
    return true;
}

/* Blocks. Another attempt may find a quorum without a voter that has fallen silent. */
static bool await_late_marks(struct fanout *marks, uint32_t by_proxy)
{
    for (uint64_t waited = 0; waited < RPC_PATIENCE; waited = host_now() - marks->started) {
        uint32_t possible = marked(marks) | by_proxy;
        for (uint32_t i = 0; i < marks->placement.count; i++) {
            if (marks->calls[i].pending && !rpc_is_silent(marks->fs, marks->calls[i].node))
                possible |= 1u << i;
        }
        if (!paxos_is_quorum(marks->placement.config, possible))
            return false;
        if (await_marks(marks, by_proxy, host_now() - marks->started + HEDGE_DELAY))
            return true;
        for (uint32_t i = 0; i < marks->placement.count; i++)
            if (marks->calls[i].pending)
                rpc_ping(marks->fs, marks->calls[i].node);
    }
    return false;
}

err_t fanout_outlast_rollback(struct fanout *f, struct paxos_acceptor vote)
{
    struct fanout marks;
    uint32_t by_proxy = 0;
    if (!survives_a_rollback(f) && fanout_expected(f))
        fanout_wait_responsive(f, host_now() + smaller(host_now() - f->started + STRAGGLER_DELAY, fanout_patience(f)));
    if (survives_a_rollback(f))
        return E_OK;
    fanout_begin(&marks, f->fs, RPC_MARK, f->header.object, buffer_join(SLICE_OF(vote), NO_BYTES));
    fanout_send(&marks, marks.header.epoch == f->header.epoch ? fanout_with(f, E_OK) : 0);
    if (!await_marks(&marks, 0, 2 * fanout_patience(&marks)) && fs_has_level(f->fs, LEVEL_PROXY_MARKS))
        for (uint32_t i = 0; i < marks.placement.count; i++)
            if ((fanout_pending(&marks) | fanout_with(&marks, E_AGAIN)) >> i & 1 && mark_by_proxy(&marks, i))
                by_proxy |= 1u << i;
    const bool lasts = await_late_marks(&marks, by_proxy) || survives_a_rollback(f);
    fanout_end(&marks);
    return lasts ? E_OK : E_AGAIN;
}
