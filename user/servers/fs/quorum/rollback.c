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

#define STRAGGLER_DELAY (50 * NS_PER_MS) /* beyond twice the time that the quorum took */

static bool survives_a_rollback(const struct fanout *f)
{
    uint32_t voters = fanout_with(f, E_OK), others = fanout_all(f) & ~voters;
    for (uint32_t i = 0; others && i < f->placement.count; i++)
        if (voters >> i & 1 && paxos_is_quorum(f->placement.config, others | 1u << i))
            return false;
    return true;
}

static bool lasts(const struct fanout *f, const struct fanout *marks, uint32_t by_proxy)
{
    return paxos_is_quorum(f->placement.config, fanout_with(marks, E_OK) | by_proxy) || survives_a_rollback(f);
}

/* The replicas that have rejected the ballot, and would answer the next attempt promptly. */
static uint32_t prompt_rejecters(const struct fanout *f)
{
    uint32_t replicas = fanout_with(f, E_CONFLICT);
    for (uint32_t i = 0; i < f->placement.count; i++)
        if (replicas >> i & 1 && rpc_lags(f->fs, f->calls[i].node, f->header.object))
            replicas &= ~(1u << i);
    return replicas;
}

/* Whether another attempt is quicker than the wait for a slow voter's mark. */
static bool is_dispensable(const struct fanout *f, uint32_t voter)
{
    return f->is_repeated_without_marks && rpc_is_slow(f->fs, f->calls[voter].node, f->header.object) &&
           paxos_is_quorum(f->placement.config, (fanout_with(f, E_OK) | prompt_rejecters(f)) & ~(1u << voter));
}

/* Blocks. 0 if the voter does not tell, has stored its mark itself meanwhile, or is no longer needed. */
static uint64_t stamp_of(const struct fanout *f, struct fanout *marks, uint32_t voter)
{
    struct call call;
    struct rpc_header header = marks->header;
    uint64_t stamp = 0;
    header.op = RPC_STAMP;
    header.store = marks->placement.replicas[voter].store;
    rpc_start(marks->fs, &call, &marks->answered, marks->calls[voter].node, header, marks->body);
    const uint64_t deadline = host_now() + 2 * rpc_patience(marks->fs, call.node);
    while (call.pending && marks->calls[voter].err != E_OK && !lasts(f, marks, 0) && !is_dispensable(f, voter) &&
           host_now() < deadline)
        host_wait(&marks->answered, smaller(deadline, host_now() + HEDGE_DELAY)); /* a late vote wakes only `f` */
    if (call.err == E_OK)
        (void)slice_get(buffer_slice(call.reply), &stamp, sizeof stamp);
    rpc_end(marks->fs, &call);
    return stamp;
}

/* Blocks. */
static bool mark_by_proxy(const struct fanout *f, struct fanout *marks, uint32_t voter)
{
    uint64_t revision = 0;
    const uint64_t stamp = stamp_of(f, marks, voter);
    if (!stamp || mark_raise(marks->fs, marks->placement.replicas[voter].store, stamp, &revision) != E_OK)
        return false;
    return stamp_of(f, marks, voter) >> SERIES_BITS == stamp >> SERIES_BITS;
}

/* The replicas that may still answer. */
static uint32_t still_heard(const struct fanout *f)
{
    uint32_t replicas = 0;
    for (uint32_t i = 0; i < f->placement.count; i++) {
        if (!f->calls[i].pending)
            continue;
        rpc_ping(f->fs, f->calls[i].node);
        if (!rpc_is_silent(f->fs, f->calls[i].node))
            replicas |= 1u << i;
    }
    return replicas;
}

/* Blocks. A late vote can stand in for a voter that gets no mark. Another attempt may find a quorum without a voter
 * that has fallen silent or is slow. */
static bool await_marks(struct fanout *f, struct fanout *marks)
{
    for (uint32_t by_proxy = 0;;) {
        fanout_send(marks, fanout_with(f, E_OK));
        const uint64_t deadline = host_now() + 2 * fanout_patience(marks);
        while (!lasts(f, marks, by_proxy) && fanout_wait(marks, deadline))
            continue;
        for (uint32_t i = 0; i < marks->placement.count && !lasts(f, marks, by_proxy); i++) {
            const uint32_t unmarked = (fanout_pending(marks) | fanout_with(marks, E_AGAIN)) & ~by_proxy;
            if (unmarked >> i & 1 && mark_by_proxy(f, marks, i))
                by_proxy |= 1u << i;
        }
        if (lasts(f, marks, by_proxy))
            return true;
        uint32_t late = (fanout_with(f, E_OK) & ~marks->sent) | still_heard(f) | still_heard(marks);
        for (uint32_t i = 0; i < f->placement.count; i++)
            if (fanout_pending(marks) >> i & 1 && is_dispensable(f, i))
                late &= ~(1u << i);
        if (!lasts(f, marks, by_proxy | late) || host_now() >= marks->started + RPC_PATIENCE)
            return false;
        if (!fanout_pending(marks))
            (void)fanout_wait(f, host_now() + HEDGE_DELAY);
    }
}

err_t fanout_outlast_rollback(struct fanout *f, struct paxos_acceptor vote)
{
    struct fanout marks;
    if (!survives_a_rollback(f) && fanout_expected(f))
        fanout_wait_responsive(f, host_now() + smaller(host_now() - f->started + STRAGGLER_DELAY, fanout_patience(f)));
    if (survives_a_rollback(f))
        return E_OK;
    fanout_begin(&marks, f->fs, RPC_MARK, f->header.object, buffer_join(SLICE_OF(vote), NO_BYTES));
    const bool is_lasting = marks.header.epoch == f->header.epoch && await_marks(f, &marks);
    fanout_end(&marks);
    return is_lasting ? E_OK : E_AGAIN;
}
