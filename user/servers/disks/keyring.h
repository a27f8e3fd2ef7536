/* Keeps the headers of all encrypted partitions in step with the cluster's keys.
 *
 * 1. The kernel derives the disk keys. It tells the cluster that this node has a new key only after the headers have
 *    slots for it, so no rotation ends while a disk could still be locked by it. A data partition that fails is not
 * waited for, since rule 2 lets it return.
 * 2. Before that, the tables get the old disk key, sealed under the new one. A disk that was away opens through that
 *    chain, once its node is a member.
 * 3. The log's header changes last. A node that opens its log with the new key alone then opens its data too, although
 *    a power cut has come before rule 2. */
#pragma once

#include "inventory.h"

/* Fetches the keys, and updates the partitions that need it. Returns a disk that has just failed, or NULL. */
const struct disk *keyring_update(void);
/* Lets a rotation go on, by rule 1. */
void keyring_confirm(void);
bool keyring_is_needed(void); /* if so, the two functions above are due every second */
bool keyring_has_keys(void);
bool keyring_has_only_boot_key(void); /* so the node can rejoin without its log, where it keeps any other */
/* Whether this node is a member, and will open its disks by itself at its next boot. */
bool keyring_suits_next_boot(void);
