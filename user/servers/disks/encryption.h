/* What the server does about encrypted partitions: its answers, its messages and the operator's acts.
 *
 * A log that cannot be opened is never taken for blank. What the node does instead depends on its header:
 * 1. If the header has retired the boot key, the node waits for `key enter`.
 * 2. Otherwise the boot key may be newer than the disk, and the node may join without its log. It then finds the
 * earlier key in the tables (keyring.h), and reboots once to take up its log. */
#pragma once

#include "inventory.h"

#include <idl/disks.h>

/* Brings all partitions up to date, and returns when that is due again. */
uint64_t encryption_update(void);

/* For a role of which no further partition is open. E_OK: none is closed. E_AGAIN: the caller is to wait.
 * E_ACCESS: one is locked, as in rule 2. E_IO: one is damaged. */
err_t encryption_why_closed(enum disk_role role);
void encryption_note_refused_log(void);

struct disk *encryption_next_to_wipe(void); /* or NULL */
err_t encryption_wipe_more(struct disk *disk);

/* As disks.encrypt, disks.erase and disks.encryption. */
err_t encryption_convert(struct disk *disk, bool only_checks);
err_t encryption_erase(struct disk *disk);
err_t encryption_handle_rows(struct request *r, const struct disks_encryption_in *in, struct disks_encryption_out *out);
