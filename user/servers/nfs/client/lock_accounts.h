/* What each account has of a mount's locks on this node. An entry stays when it holds nothing: there are few accounts.
 */
#pragma once

#include "arbiter.h"

struct account {
    struct list in_all;
    struct payer payer;
    uint32_t waiters;
    uint64_t next_note_ns; /* after one has failed */
};

struct account *account_of(uint32_t user); /* NULL without memory */
/* E_FULL: the account has its share of the waiters. */
err_t account_begin_wait(uint32_t user, struct account **account_out);
void account_end_wait(struct account *a);
