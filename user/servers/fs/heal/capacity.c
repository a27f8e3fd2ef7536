/* Estimates whether the stores have room for a change of the ring. */
#include "heal/heal.h"

#define SAMPLES 2048u /* object ids */

/* Of the samples: how many each current member has, and how many each target member would receive. */
struct shares {
    uint32_t held[FS_MEMBERS_MAX], gained[FS_MEMBERS_MAX];
};

static void count_shares(const struct ring *ring, struct shares *shares)
{
    for (uint64_t id = 1; id <= SAMPLES; id++) {
        struct placement placement = ring_place(ring, id);
        for (uint32_t i = 0; i < placement.count; i++) {
            uint64_t store = placement.replicas[i].store;
            if (placement.config.current >> i & 1)
                shares->held[members_find(&ring->current, store) - ring->current.at]++;
            else
                shares->gained[members_find(&ring->target, store) - ring->target.at]++;
        }
    }
}

/* NULL unless the store has told its size. */
static const struct fs_store_row *space_of(const struct array *survey, const struct member *member)
{
    const struct report *report = &survey_of_member(survey, member)->report;
    return report->store == member->store && report->row.total_bytes ? &report->row : NULL;
}

static uint64_t bytes_per_sample(const struct ring *ring, const struct array *survey, const struct shares *shares)
{
    uint64_t used = 0, samples = 0;
    for (uint32_t i = 0; i < ring->current.count; i++) {
        const struct fs_store_row *space = space_of(survey, &ring->current.at[i]);
        used += space ? space->total_bytes - space->free_bytes : 0;
        samples += space ? shares->held[i] : 0;
    }
    return samples ? used / samples : 0;
}

uint64_t capacity_lacking(const struct ring *planned, const struct array *survey, bool begun)
{
    struct buffer *encoded = ring_encode(planned);
    struct ring *ring = ring_decode(buffer_slice(encoded)); /* which prepares it for hashing */
    struct shares shares = {0};
    ASSERT(ring);
    count_shares(ring, &shares);
    uint64_t each = bytes_per_sample(ring, survey, &shares), lacking = 0;
    for (uint32_t i = 0; i < ring->target.count; i++) {
        if (!space_of(survey, &ring->target.at[i]) || !shares.gained[i])
            continue;
        const struct free_space space = survey_space(survey_of_member(survey, &ring->target.at[i]));
        const int64_t needed = begun ? 0 : (int64_t)(each * shares.gained[i]);
        const int64_t left = free_space_left(space, begun ? FOR_RUNNING_REPAIR : FOR_NEW_REPAIR);
        lacking += needed > left ? (uint64_t)(needed - left) : 0;
    }
    buffer_drop(encoded);
    release(ring);
    return lacking;
}

void capacity_assume_freed(const struct ring *ring, struct array *survey, uint64_t bytes)
{
    struct shares shares = {0};
    count_shares(ring, &shares);
    EACH (struct surveyed, row, *survey) {
        const struct member *member = members_find(&ring->current, row->report.store);
        const uint64_t share = member ? bytes / SAMPLES * shares.held[member - ring->current.at] : 0;
        row->report.row.free_bytes = smaller(row->report.row.free_bytes + share, row->report.row.total_bytes);
    }
}
