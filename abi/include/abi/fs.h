/* Rows of the fs service; see abi/idl/fs.msg. */
#pragma once

#include <abi/types.h>

#define FS_STORES_MAX      88u   /* in a roster with one store on each node */
#define FS_MEMBERS_MAX     1280u /* in any roster */
#define FS_DISK_NAME_BYTES 48u

/* For file.lock: the owner of a writable shared mapping. It conflicts only with such a mapping on another node. */
#define FS_LOCK_MAPPING UINT64_MAX

struct fs_holder {
    uint32_t node, reserved;
    uint64_t bytes;
};

enum fs_health {
    FS_UNUSED = 0, /* /data is created on first use */
    FS_HEALTHY = 1,
    FS_REPAIRING = 2,
    FS_DEGRADED = 3,
    FS_UNAVAILABLE = 4 /* some or all data has no quorum */
};

struct fs_status {
    uint32_t health; /* enum fs_health */
    uint32_t epoch;
    uint32_t replicas;           /* copies that the roster places */
    uint32_t available_replicas; /* reachable copies of the worst-placed data */
    uint32_t in_memory;          /* 1: no node has a data partition */
    uint32_t store_count;
    uint64_t total_bytes, free_bytes; /* after replication */
};

enum fs_store_state {
    FS_STORE_UP = 1,
    FS_STORE_JOINING = 2,
    FS_STORE_LEAVING = 3,
    FS_STORE_DOWN = 4,
    FS_STORE_FAILED = 5, /* its disk reports errors, or its index is corrupt */
    FS_STORE_LOST = 6,   /* its node now has another disk */
    FS_STORE_SPARE = 7,  /* not in the roster */
    FS_STORE_FOREIGN = 8 /* holds another file system, and is left alone */
};

enum fs_activity { FS_IDLE = 0, FS_REPAIR = 1, FS_SCRUB = 2 };

struct fs_store_row {
    uint32_t node;
    uint32_t state;    /* enum fs_store_state */
    uint32_t activity; /* enum fs_activity */
    union {
        uint32_t reserved;
        uint32_t seconds_left; /* of that activity, at its rate so far; 0: not known */
    };
    uint64_t total_bytes, free_bytes, registers, chunks;
    uint64_t visited;                      /* objects, in the current or last pass */
    uint64_t incomplete, damaged;          /* objects that the last pass left short of copies; with no good copy */
    uint64_t repaired, corrupt, collected; /* since the server started */
    char domain[32];
};

struct fs_disk_row {
    struct fs_store_row store;
    char disk[FS_DISK_NAME_BYTES]; /* its serial number, or as "disk1". Empty if it is away, or its node's only one */
};

enum fs_copy { FS_COPY_NONE = 0, FS_COPY_GOOD = 1, FS_COPY_MISSING = 2, FS_COPY_CORRUPT = 3, FS_COPY_UNREACHABLE = 4 };

enum fs_depart {
    FS_DEPART_DRAIN = 1,
    FS_DEPART_REMOVE = 2,
    FS_DEPART_KEEP_DATA = 3 /* it will return: neither its drain nor its next reboot moves data */
};

enum fs_departure {
    FS_DEPARTURE_READY = 1,   /* it can be switched off and wiped */
    FS_DEPARTURE_MOVING = 2,  /* its data moves while it is drained */
    FS_DEPARTURE_WAITING = 3, /* the other stores must finish a repair first */
    FS_DEPARTURE_REFUSED = 4
};

#define FS_PIECE_INODE UINT64_MAX

struct fs_piece {
    uint64_t offset; /* in the file, or FS_PIECE_INODE */
    uint64_t id;
    uint32_t nodes[6];
    uint8_t copies[6]; /* enum fs_copy */
    uint8_t reserved[2];
};
