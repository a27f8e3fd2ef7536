/* A store's sums of what its inodes use; ledger.c has the rules. */
#pragma once

#include "store/store.h"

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

/* What one inode adds to the sums. */
struct ledger_item {
    struct charge charge;
    uint32_t group;
};

/* Keeps them in the order of their users, and drops those beyond CHARGES_MAX. */
void charges_add(struct array *charges, struct charge more);
/* ledger_prepare and ledger_count_some block. */
err_t ledger_serve(struct store *s, struct slice body, struct buffer **reply);
/* Before a register's record is changed. ledger_change follows if that succeeds, and takes the result as `first`. */
uint64_t ledger_prepare(struct store *s, uint64_t id, bool exists);
void ledger_change(struct store *s, uint64_t id, uint64_t first, struct slice value);
uint64_t ledger_due_at(const struct store *s); /* for ledger_count_some */
void ledger_count_some(struct store *s);
void ledger_drop(struct store *s);
