/* The life of an encrypted partition's key.
 *
 * 1. A partition gets a random key if it is blank or has been wiped. Nobody gets that key before both copies of the
 *    header have it. A key that this node cannot open is replaced only while the partition is still blank.
 * 2. The header has a slot for each cluster key that the node holds, since the node may boot with any of them next. The
 *    slot of a boot key that was dropped stays while the log keeps a valid key under it. No such slot is ever added,
 *    because that key may have leaked.
 * 3. Other slots are removed only while the cluster confirms the node's keys, so a mistyped key costs nothing.
 * 4. A header says that a partition is to be wiped before anything else is overwritten. After a restart the wipe begins
 *    again. */
#pragma once

#include "key_header.h"

struct partition {
    enum partition_state state;
    bool is_current;    /* the header fits the keys that partition_update was given last */
    bool awaits_typing; /* PARTITION_LOCKED: the header has retired this node's key, so a newer one must be entered */
    uint64_t wiped;     /* PARTITION_WIPING: bytes from its start */
    uint8_t key[PARTITION_KEY_BYTES]; /* PARTITION_ENCRYPTED */
};

/* Finds the disk key of an earlier cluster key. The server asks the cluster's tables, and tests answer themselves. */
bool disk_key_find_earlier(const struct disk_keys *keys, uint64_t id, struct disk_key *out);

/* NULL: the node does not hold the cluster key with this id. */
const struct disk_key *disk_keys_find(const struct disk_keys *keys, uint64_t id);

/* Reads the header of an encrypted partition, and does what rules 1 to 3 ask for. With NULL for `keys` it writes
 * nothing.
 */
err_t partition_update(struct partition *p, const struct medium *m, struct extent extent, const struct disk_keys *keys);

/* Wipes the next few MiB. After the last, partition_update makes the key. */
err_t partition_wipe_more(struct partition *p, const struct medium *m, struct extent extent);
