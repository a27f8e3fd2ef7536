/* Encrypted partitions: what the kernel, the disks server and their clients exchange. */
#pragma once

#include <abi/hardware.h>

#define DISK_KEY_BYTES      32u
#define PARTITION_KEY_BYTES 64u
#define NODE_ADMINS_OFFER   "admin-node" /* the node server, for callers with the class admin */

/* Derived from one cluster key. It seals the keys of partitions, and tells nothing about the cluster key. */
struct disk_key {
    uint64_t id;      /* of the cluster key */
    uint64_t is_kept; /* the cluster key is in this node's log, where only the boot key reaches it */
    uint8_t secret[DISK_KEY_BYTES];
};

struct disk_keys {
    uint64_t valid_id;       /* of the cluster's key. 0: this node is no member now, or the key has never changed */
    uint64_t count;          /* of `held` */
    struct disk_key boot;    /* from the key that this machine booted with, which may have been dropped */
    struct disk_key held[2]; /* from the keys that this node uses, the older first */
};

enum partition_state {
    PARTITION_NONE = 0,
    PARTITION_CLEAR = 1,
    PARTITION_ENCRYPTED = 2, /* and open */
    PARTITION_LOCKED = 3,    /* no key of this node opens it */
    PARTITION_WIPING = 4,    /* its old contents are being overwritten, and then it gets a key */
    PARTITION_KEYLESS = 5,   /* it is empty, and gets a key once this node has the cluster's */
    PARTITION_ERASED = 6,    /* its key was destroyed */
    PARTITION_DAMAGED = 7,   /* no copy of its header can be used */
    PARTITION_STATES = 8
};

enum disk_fault {
    DISK_FAULT_UNREADABLE = 1, /* so nothing is known of its partitions */
    DISK_FAULT_WIPE = 2,       /* the last step of its wipe has failed */
    DISK_FAULT_HEADER = 4      /* an open partition's header could not follow the cluster's keys */
};

struct disk_encryption {
    uint32_t states[DISK_ROLES]; /* enum partition_state */
    uint32_t wiped_percent;
    uint32_t is_selected; /* by the `disk` setting */
    uint32_t is_wanted;   /* the node has `encrypt = on` */
    uint32_t faults;      /* enum disk_fault */
    uint64_t fingerprint; /* 32 bits for each role, the lowest first, which change with its key. 0: it is not open */
    char serial[48];      /* ends with 0 */
};
_Static_assert(sizeof(struct disk_encryption) == 80, "disk_encryption");
