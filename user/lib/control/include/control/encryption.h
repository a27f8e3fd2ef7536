/* How the disks of a node are encrypted. */
#pragma once

#include <abi/encryption.h>
#include <control/control.h>

struct control_encryption {
    uint32_t count;
    struct disk_encryption disks[NODE_DISKS_MAX]; /* by their number in the node's list */
};

/* Node 0 is this one. It fails while the node's disks server is busy. */
err_t control_encryption_read(const struct control *c, uint32_t node, struct control_encryption *out);

/* Of a disk's partitions, the state that most needs the operator's attention. */
enum partition_state control_encryption_state(const struct disk_encryption *disk);
const char *control_encryption_text(enum partition_state state);        /* one word */
bool control_encryption_is_exposed(const struct disk_encryption *disk); /* some of its data can be read without a key */
