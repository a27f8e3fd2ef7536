/* 1. A store that has only its reserve left warns each server that writes to it. It still takes the write.
 * 2. A server that was warned asks the stores before each write of an account, until all have room again.
 * 3. What is lent to scratch files counts as used, so the reserve lies beside it.
 *
 * So the reserve costs no message while there is room, and a refusal loses no earlier write. Accounts take as much of
 * it as they had buffered or in flight when the warning came. */
#include "accounts/reserve.h"
#include "accounts/space_share.h"
#include "heal/sweep.h"
#include "store/free_space.h"

uint64_t reserve_deduct(uint64_t free_bytes, uint64_t total_bytes)
{
    return free_space_usable((struct free_space){.total_bytes = total_bytes, .free_bytes = free_bytes}, FOR_ACCOUNT);
}

bool reserve_is_reached(struct store *s)
{
    return !free_space_usable(free_space_of(s), FOR_ACCOUNT);
}

void reserve_warn(struct store *s, const struct envelope *request)
{
    const enum rpc_op op = request->header.op;
    if (op != RPC_PUT && op != RPC_ACCEPT && op != RPC_ACCEPT_GROWTH)
        return;
    if (reserve_is_reached(s))
        rpc_notify(s->fs, request->node, (struct rpc_header){.op = RPC_LOW_SPACE, .object = SPACE_IS_LOW}, NULL);
    else
        space_share_warn(s, request->node);
}

/* Returns its node, or 0. */
static uint32_t find_low_store(struct fs *fs)
{
    struct array survey = {0};
    uint32_t node = 0;
    (void)survey_take(fs, &survey); /* a store that it misses warns again */
    EACH (const struct surveyed, other, survey) {
        const struct fs_store_row *row = &other->report.row;
        if (row->total_bytes && roster_has_store(fs->roster, other->report.store) &&
            (other->report.flags & REPORT_LOW_SPACE || !free_space_usable(survey_space(other), FOR_ACCOUNT)))
            node = row->node;
    }
    array_free(&survey);
    return node;
}

err_t reserve_check(struct fs *fs)
{
    if (!fs->accounts.is_warned)
        return E_OK;
    reaper_flush(fs);
    const uint32_t node = find_low_store(fs);
    fs->accounts.is_warned = node != 0;
    if (node)
        (void)sweep_on_node(fs, node, SWEEP_AUDIT); /* it may find garbage */
    return node ? E_FULL : E_OK;
}
