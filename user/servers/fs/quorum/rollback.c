/* Makes a quorum's votes outlast the rollback of one store.
 *
 * A store that was rolled back to a time after its last mark does not know it (store/mark.c). That is harmless if every
 * quorum with that store has another one that voted, as it has when all replicas did. Otherwise the voters are marked
 * before their votes are used. */
#include "quorum/fanout.h"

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

err_t fanout_outlast_rollback(struct fanout *f, struct paxos_acceptor vote)
{
    struct fanout marks;
    if (!survives_a_rollback(f))
        fanout_wait_responsive(f, host_now() + smaller(host_now() - f->started + STRAGGLER_DELAY, fanout_patience(f)));
    if (survives_a_rollback(f))
        return E_OK;
    fanout_begin(&marks, f->fs, RPC_MARK, f->header.object, buffer_join(SLICE_OF(vote), NO_BYTES));
    fanout_send(&marks, marks.header.epoch == f->header.epoch ? fanout_with(f, E_OK) : 0);
    while (!paxos_is_quorum(marks.placement.config, marked(&marks)) &&
           fanout_wait(&marks, marks.started + RPC_PATIENCE))
        continue;
    bool lasts = paxos_is_quorum(marks.placement.config, marked(&marks)) || survives_a_rollback(f);
    fanout_end(&marks);
    return lasts ? E_OK : E_AGAIN;
}
