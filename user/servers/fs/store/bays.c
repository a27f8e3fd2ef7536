/* Gives each disk a bay, and finds the bay for a request.
 *
 * 1. There is always a first bay. Others are added from LEVEL_SEVERAL_DISKS on, and none is removed.
 * 2. The number of a bay means nothing after a restart. A store is known by its id, and is in one bay at most.
 * 3. The id is known only after a mount. A request for an unknown store therefore visits the bays that have yet to try.
 */
#include "heal/sweep.h"

#define SCAN_INTERVAL (10 * SECOND)

struct starting {
    struct bay *bay;
    void (*task)(struct bay *);
};

static void run_starting(struct fs *fs)
{
    fs->starting.bytes -= sizeof(struct starting);
    const struct starting next = ((const struct starting *)fs->starting.at)[fs->starting.bytes / sizeof next];
    next.task(next.bay);
}

void bay_spawn(struct bay *bay, void (*task)(struct bay *))
{
    const struct starting next = {bay, task};
    array_add(&bay->fs->starting, SLICE_OF(next));
    host_spawn(bay->fs, run_starting);
}

void bay_add(struct fs *fs)
{
    ASSERT(fs->bay_count < BAYS_MAX);
    struct bay *bay = &fs->bays[fs->bay_count];
    *bay = (struct bay){.fs = fs, .index = fs->bay_count, .added_at = host_now()};
    fs->bay_count++;
    if (bay->index)
        replica_start(bay);
    if (fs->ring)
        bay_spawn(bay, sweep_task);
}

struct bay *bay_of_store(struct fs *fs, uint64_t store)
{
    EACH_BAY (bay, fs) {
        if (store && bay->replica.store && bay->replica.store->id == store)
            return bay;
    }
    return NULL;
}

struct bay *bay_for_request(struct fs *fs, const struct rpc_header *request)
{
    if (!request->store)
        return &fs->bays[request->op == RPC_REPORT && request->object < fs->bay_count ? request->object : 0];
    struct bay *found = bay_of_store(fs, request->store);
    for (uint32_t i = 0; !found && i < fs->bay_count; i++)
        if (!fs->bays[i].replica.has_tried)
            found = &fs->bays[i];
    return found ? found : fs->bays;
}

const struct member *bays_missing(struct fs *fs, const struct members *members)
{
    for (const struct member *member = members->at; member < members->at + members->count; member++)
        if (member->node == fs->node && !bay_of_store(fs, member->store))
            return member;
    return NULL;
}

uint64_t bay_memory_bytes(const struct bay *bay)
{
    return host_memory_bytes() / bay->fs->bay_count;
}

err_t bays_scan(struct fs *fs)
{
    uint32_t count = 0;
    if (!fs_has_level(fs, LEVEL_SEVERAL_DISKS))
        return E_NOT_SUPPORTED;
    const err_t err = host_disk_count(fs, &count);
    while (fs->bay_count < count) {
        bay_add(fs);
        fs->rpc.missed_write = true; /* so that the manager looks */
    }
    return err;
}

static void scan_task(struct fs *fs)
{
    for (err_t err = E_AGAIN;;) {
        pause_for(SCAN_INTERVAL);
        if (err || (fs->ring && bays_missing(fs, &fs->ring->current)))
            err = bays_scan(fs);
    }
}

void bays_watch(struct fs *fs)
{
    (void)bays_scan(fs);
    host_spawn(fs, scan_task);
}
