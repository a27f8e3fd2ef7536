/* Who uses how much of /data; usage.c has the protocol. */
#pragma once

#include "files/inode.h"

#include <abi/quotas.h>
#include <os/account_groups.h>

#define CHARGES_MAX 96u /* in one answer */

struct PACKED charge {
    uint32_t user; /* or a group */
    int64_t amounts[QUOTA_RESOURCES];
};

/* The body of RPC_USAGE. Followed by the ids of the stores that are absent. */
struct PACKED user_range {
    uint32_t first, last;
};

/* An account, the user role or the admin role. */
uint32_t payer_of(uint32_t user, uint32_t group);
struct charge charge_of(const struct inode *inode);
/* Keeps them in the order of their users, and drops those beyond CHARGES_MAX. */
void charges_add(struct array *charges, struct charge more);
/* Blocks. E_AGAIN: a store is still counting after `patience`. E_IO: too few answer. */
err_t usage_read(struct fs *fs, struct user_range users, uint64_t patience, struct array *charges);
