/* Snapshots of /data; see abi/idl/snapshots.msg. */
#pragma once

#include <abi/types.h>

#define FS_SNAPSHOTS_NAME    ".snapshots" /* the directory in /data that shows them */
#define FS_SNAPSHOTS_MAX     100u
#define FS_SCHEDULED_MAX     90u /* of those, hourly and daily ones */
#define FS_SNAPSHOT_NAME_MAX 63u

enum fs_snapshot_kind {
    FS_SNAPSHOT_MANUAL = 1,
    FS_SNAPSHOT_HOURLY = 2,
    FS_SNAPSHOT_DAILY = 3,
    FS_SNAPSHOT_TEMPORARY = 4 /* it expires when nobody has had its directory open for a minute */
};

/* Also stored, in the roster. */
struct fs_snapshot {
    uint64_t created_ns; /* calendar time */
    uint32_t epoch;      /* its number; later snapshots have higher ones */
    uint32_t kind;       /* enum fs_snapshot_kind */
    char name[FS_SNAPSHOT_NAME_MAX + 1];
};

/* What a snapshot has, and neither a later one nor /data itself. One copy counts. */
struct fs_snapshot_space {
    uint32_t epoch, reserved;
    uint64_t bytes;
};
