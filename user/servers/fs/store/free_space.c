#include "store/free_space.h"
#include "store/scratch.h"

int64_t free_space_left(struct free_space space, enum consumer consumer)
{
    static const uint8_t kept_percent[] = {
        [FOR_SCRATCH] = 10,       [FOR_NEW_SNAPSHOT] = 10,    [FOR_ACCOUNT] = 5, [FOR_NEW_REPAIR] = 5,
        [FOR_RUNNING_REPAIR] = 2, [FOR_MAPPED_OVERWRITE] = 2, [FOR_ADMIN] = 0,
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
