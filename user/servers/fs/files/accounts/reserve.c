/* 1. A store that has only its reserve left warns each server that writes to it. It still takes the write.
 * 2. A server that was warned asks the stores before each write of an account, until all have room again.
 * 3. What is lent to scratch files counts as used, so the reserve lies beside it.
 *
 * So the reserve costs no message while there is room, and a refusal loses no earlier write. Accounts take as much of
 * it as they had buffered or in flight when the warning came. */
#include "files/accounts/reserve.h"
#include "files/accounts/space_share.h"
#include "files/accounts/usage.h"
#include "quorum/garbage.h"
#include "quorum/survey.h"
#include "store/upkeep.h"

#define WARNING_LIFETIME (60 * NS_PER_S)

void reserve_note_warning(struct fs *fs)
{
    fs->accounts->is_warned = true;
    fs->accounts->warned_until = host_now() + WARNING_LIFETIME;
}

uint64_t reserve_deduct(uint64_t free_bytes, uint64_t total_bytes)
{
    return free_space_usable((struct free_space){.total_bytes = total_bytes, .free_bytes = free_bytes}, FOR_ACCOUNT);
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
    if (!fs->accounts->is_warned)
        return E_OK;
    reaper_flush(fs);
    const uint32_t node = find_low_store(fs);
    fs->accounts->is_warned = node != 0;
    if (node)
        (void)sweep_on_node(fs, node, SWEEP_AUDIT); /* it may find garbage */
    return node ? E_FULL : E_OK;
}
