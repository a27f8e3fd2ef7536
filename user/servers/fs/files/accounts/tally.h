/* An estimate of a payer's usage that outlasts a restart; tally.c has the rules. Both functions block. */
#pragma once

#include "host.h"

#include <abi/quotas.h>

/* After the stores have told the usage. */
void tally_correct(struct fs *fs, uint32_t user, const uint64_t used[QUOTA_RESOURCES],
                   const uint64_t limits[QUOTA_RESOURCES]);
/* While they cannot. Moves `untallied` to the tally, and replaces this server's estimate `used` with the sum. */
void tally_add(struct fs *fs, uint32_t user, uint64_t untallied[QUOTA_RESOURCES], uint64_t used[QUOTA_RESOURCES]);
