/* All disks behind the drivers of class `block`. A disk keeps its index when its driver restarts. */
#pragma once

#include "volume.h"

#define DISKS_MAX NODE_DISKS_MAX

/* One path to a disk. */
struct disk {
    struct volume volume;
    struct disk *first_path;  /* see paths.h; NULL: this is the first */
    uint8_t guid[GUID_BYTES]; /* from the last time that the disk could be read; zeros: it had no Shoal partition */
    uint32_t unit, read_only;
    bool present;
    bool leads;      /* it is the first path, and the others have been fenced */
    uint32_t stalls; /* probes in a row that got no answer */
    uint64_t probe_after;
    uint64_t retry_keys_at; /* for partitions that did not open, or could not be updated */
    const char *trouble;    /* with its encryption, as it was last logged */
    bool has_failed_wipe;   /* in its last step */
    char driver[32], serial[48], model[48];
};

struct inventory {
    struct disk disks[DISKS_MAX];
    uint32_t count;
    bool incomplete; /* a driver did not answer or the log disk was removed, so there may be more disks */
};
extern struct inventory inventory;

#define EACH_DISK(d) for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)

/* Waits for the drivers, and probes each disk that is new, was unreadable, or has a restarted driver. A stalled disk
 * counts as unreadable. It is probed ever more rarely, since that delays the others and may reset their controller. */
void inventory_refresh(void);

/* Reads the disk anew, unless it is stalled. Its partitions lose their keys and the progress of their work. */
void inventory_probe(struct disk *disk);

/* Probes a stalled disk now, for as long as that takes. */
void inventory_await(struct disk *disk);

/* Ends all access that the disk's users have, and returns once their writes have ended. The disk is probed anew. */
err_t inventory_revoke(struct disk *disk);

/* Ends all access through this path, which may be gone. E_OK: none of its writes can reach the disk any more. */
err_t inventory_fence(struct disk *disk);

/* A block endpoint confined to a part of the disk. */
err_t inventory_open(const struct disk *disk, struct extent extent, handle_t *block_out);
