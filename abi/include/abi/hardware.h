/* Constants and rows shared by drivers, the supervisor, the disks server and their clients. */
#pragma once

#include <abi/types.h>

/* A driver exits with this status when a restart cannot help: its device is unsupported or has nothing attached. */
#define DRIVER_EXIT_UNUSED 78u
#define DRIVER_NO_DISK     "no disk attached" /* its reason if nothing is wrong */

enum disk_role { DISK_ROLE_LOG = 0, DISK_ROLE_DATA = 1, DISK_ROLES = 2 };

enum disk_content {
    DISK_UNREADABLE = 0,
    DISK_UNPARTITIONED = 1, /* starts with zeros; the rest was not read */
    DISK_FOREIGN = 2,       /* holds data that is not Shoal's */
    DISK_WHOLE_LOG = 3,     /* a log without a partition table */
    DISK_PARTITIONED = 4,   /* a GPT with at least one Shoal partition */
    DISK_CHECKING = 5       /* has the log partition; the data partition follows once the rest has read as zeros */
};

struct disk_row {
    uint64_t bytes;
    uint64_t partition_bytes[DISK_ROLES];
    uint64_t checked_bytes; /* DISK_CHECKING */
    uint32_t sector_bytes;
    uint32_t content; /* enum disk_content */
    uint32_t read_only, in_use;
    char driver[32], serial[48], model[48]; /* each ends with 0 */
};
_Static_assert(sizeof(struct disk_row) == 176, "disk_row");
