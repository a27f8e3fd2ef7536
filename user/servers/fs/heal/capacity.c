/* Estimates whether the stores have room for a change of the roster.
 *
 * It places sample ids before and after the change, and scales the share that each store gains by the bytes in use.
 * store/free_space.c decides whether that fits. */
#include "heal/heal.h"

#define SAMPLES 2048u /* object ids */

/* Of the samples: how many each current member has, and how many each target member would receive. */
struct shares {
    uint32_t held[FS_MEMBERS_MAX], gained[FS_MEMBERS_MAX];
};

static void count_shares(const struct roster *roster, struct shares *shares)
{
    for (uint64_t id = 1; id <= SAMPLES; id++) {
        struct placement placement = roster_place(roster, id);
        for (uint32_t i = 0; i < placement.count; i++) {
            uint64_t store = placement.replicas[i].store;
            if (placement.config.current >> i & 1)
                shares->held[members_find(&roster->current, store) - roster->current.at]++;
            else
                shares->gained[members_find(&roster->target, store) - roster->target.at]++;
        }
    }
}

/* NULL unless the store has told its size. */
static const struct fs_store_row *space_of(const struct array *survey, const struct member *member)
{
    const struct report *report = &survey_of_member(survey, member)->report;
    return report->store == member->store && report->row.total_bytes ? &report->row : NULL;
}

static uint64_t bytes_per_sample(const struct roster *roster, const struct array *survey, const struct shares *shares)
{
    uint64_t used = 0, samples = 0;
    for (uint32_t i = 0; i < roster->current.count; i++) {
        const struct fs_store_row *space = space_of(survey, &roster->current.at[i]);
        used += space ? space->total_bytes - space->free_bytes : 0;
        samples += space ? shares->held[i] : 0;
    }
    return samples ? used / samples : 0;
}

uint64_t capacity_lacking(const struct roster *planned, const struct array *survey, bool begun)
{
    struct buffer *encoded = roster_encode(planned);
    struct roster *roster = roster_decode(buffer_slice(encoded)); /* which prepares it for hashing */
    struct shares shares = {0};
    ASSERT(roster);
    count_shares(roster, &shares);
    uint64_t each = bytes_per_sample(roster, survey, &shares), lacking = 0;
    for (uint32_t i = 0; i < roster->target.count; i++) {
        if (!space_of(survey, &roster->target.at[i]) || !shares.gained[i])
            continue;
        const struct free_space space = survey_space(survey_of_member(survey, &roster->target.at[i]));
        const int64_t needed = begun ? 0 : (int64_t)(each * shares.gained[i]);
        const int64_t left = free_space_left(space, begun ? FOR_RUNNING_REPAIR : FOR_NEW_REPAIR);
        lacking += needed > left ? (uint64_t)(needed - left) : 0;
    }
    buffer_drop(encoded);
    release(roster);
    return lacking;
}

void capacity_assume_freed(const struct roster *roster, struct array *survey, uint64_t bytes)
{
    struct shares shares = {0};
    count_shares(roster, &shares);
    EACH (struct surveyed, row, *survey) {
        const struct member *member = members_find(&roster->current, row->report.store);
        const uint64_t share = member ? bytes / SAMPLES * shares.held[member - roster->current.at] : 0;
        row->report.row.free_bytes = smaller(row->report.row.free_bytes + share, row->report.row.total_bytes);
    }
}
