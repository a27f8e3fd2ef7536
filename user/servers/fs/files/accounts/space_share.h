/* The share of /data for those who have no quota on bytes; space_share.c has the rules. */
#pragma once

#include "fs.h"

#define BYTES_FOR_AN_INODE 256u /* what each file counts beside its contents */

/* After a reading of the free space, and when that much of it has been spent or reserved since. */
void space_share_expect(struct fs *fs, uint64_t bytes);
/* Before a file of that owner and group grows. Blocks. E_QUOTA, or E_FULL if no account could have that much. */
err_t space_share_admit(struct fs *fs, uint32_t user, uint32_t group, uint64_t bytes);
