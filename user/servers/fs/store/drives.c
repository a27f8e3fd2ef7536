/* Keeps a struct drive for each disk, and finds the drive for a request.
 *
 * 1. There is always a first drive. Others may be added, and none is removed.
 * 2. The number of a drive means nothing after a restart. A store is known by its id, and is on one drive at most.
 * 3. The id is known only after a mount. A request for an unknown store therefore visits the drives that have yet to
 *    try.
 */
#include "store/drives.h"
#include "store/replica.h"
#include "store/upkeep.h"

#define SCAN_INTERVAL (10 * NS_PER_S)

void drive_add(struct fs *fs)
{
    ASSERT(fs->drive_count < DRIVES_MAX);
    struct drive *drive = &fs->drives[fs->drive_count];
    *drive = (struct drive){.fs = fs, .index = fs->drive_count, .added_at = host_now()};
    fs->drive_count++;
    if (drive->index)
        replica_start(drive);
    if (fs->roster)
        host_spawn(fs, fs->upkeep->sweep_task, drive);
}

struct drive *drive_of_store(struct fs *fs, uint64_t store)
{
    EACH_DRIVE (drive, fs) {
        if (store && drive->replica.store && drive->replica.store->id == store)
            return drive;
    }
    return NULL;
}

struct drive *drive_for_request(struct fs *fs, const struct rpc_header *request)
{
    if (!request->store)
        return &fs->drives[request->op == RPC_REPORT && request->object < fs->drive_count ? request->object : 0];
    struct drive *found = drive_of_store(fs, request->store);
    for (uint32_t i = 0; !found && i < fs->drive_count; i++)
        if (!fs->drives[i].replica.has_tried)
            found = &fs->drives[i];
    return found ? found : fs->drives;
}

const struct member *drives_missing(struct fs *fs, const struct members *members)
{
    for (const struct member *member = members->at; member < members->at + members->count; member++)
        if (member->node == fs->node && !drive_of_store(fs, member->store))
            return member;
    return NULL;
}

uint64_t drive_memory_bytes(const struct drive *drive)
{
    return host_memory_bytes() / drive->fs->drive_count;
}

err_t drives_scan(struct fs *fs)
{
    uint32_t count = 0;
    const err_t err = host_disk_count(fs, &count);
    while (fs->drive_count < count) {
        drive_add(fs);
        fs->upkeep->disk_added(fs);
    }
    return err;
}

void drives_test(struct fs *fs)
{
    EACH_DRIVE (drive, fs) {
        if (!drive->replica.store)
            continue;
        drive->replica.store->is_suspect = true;
        host_wake(&drive->replica.arrived);
    }
}

static void scan_task(struct fs *fs, void *unused)
{
    for (err_t err = E_AGAIN;;) {
        pause_for(SCAN_INTERVAL);
        if (err || (fs->roster && drives_missing(fs, &fs->roster->current)))
            err = drives_scan(fs);
    }
}

void drives_watch(struct fs *fs)
{
    (void)drives_scan(fs);
    host_spawn(fs, scan_task, NULL);
}
