/* Takes ids from ranges, which the servers claim in a register. */
#include "quorum/ids.h"
#include "quorum/queues.h"
#include "quorum/register.h"

#define ID_RANGE_BITS    32
#define IDS_RESERVED     (1u << 24)
#define RANGES_PER_EPOCH 1024ull

struct PACKED id_ranges {
    struct record_header header;
    uint64_t last;
};

/* The epoch is a lower bound, which keeps ids unique even if the register was lost with abandoned stores. The
 * epochs of snapshots do not count, or they would use up the ids. */
static uint64_t least_range(const struct roster *roster)
{
    return roster->snapshots.first_range + (roster->epoch - roster->snapshots.epochs) * RANGES_PER_EPOCH;
}

/* The random start keeps the ids that a new file system has used apart from those of a backup that it then gets. */
static err_t claim_id_range(struct fs *fs)
{
    struct value *value;
    struct id_ranges ranges = {{RECORD_VERSION, RECORD_COUNTER}, 0};
    TRY(register_read(fs, ID_RANGES_REGISTER, &value));
    slice_get(value->payload, &ranges, sizeof ranges);
    ranges.last = larger(ranges.last + 1, least_range(fs->roster));
    err_t err = register_swap(fs, value, SLICE_OF(ranges), UNSEEN, NULL);
    value_drop(value);
    if (!err) {
        fs->ids->next = ranges.last << ID_RANGE_BITS | fs->incarnation >> (64 - ID_RANGE_BITS + 1);
        fs->ids->end = (ranges.last + 1) << ID_RANGE_BITS;
    }
    return err;
}

err_t fs_last_id_range(struct fs *fs, uint32_t *range)
{
    struct value *value;
    struct id_ranges ranges = {0};
    TRY(register_read(fs, ID_RANGES_REGISTER, &value));
    slice_get(value->payload, &ranges, sizeof ranges);
    value_drop(value);
    *range = (uint32_t)larger(ranges.last, least_range(fs->roster));
    return E_OK;
}

bool fs_is_restored_id(const struct fs *fs, uint64_t id)
{
    return id > RENAME_REGISTER && id >> ID_RANGE_BITS < fs->roster->snapshots.first_range;
}

static bool needs_ids(const struct fs *fs)
{
    return fs->ids->end - fs->ids->next < IDS_RESERVED || fs_is_restored_id(fs, fs->ids->next);
}

err_t fs_reserve_ids(struct fs *fs)
{
    for (struct retry retry = WHILE_CONFLICTS; needs_ids(fs) && retry_again(&retry);) {
        struct queue_places places = {0};
        (void)queues_await_front(fs, &places, ID_RANGES_REGISTER);
        err_t err = E_OK;
        if (needs_ids(fs))
            err = claim_id_range(fs);
        queues_leave(fs, &places);
        if (err && err != E_CONFLICT)
            return E_IO;
    }
    return E_OK;
}

uint64_t fs_take_ids(struct fs *fs, uint32_t count)
{
    ASSERT(fs->ids->end - fs->ids->next >= count);
    fs->ids->next += count;
    return fs->ids->next - count;
}
