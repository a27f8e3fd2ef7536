/* Who uses how much of /data; usage.c has the protocol. */
#pragma once

#include "files/accounts/buffering.h"
#include "files/inode.h"
#include "store/ledger.h"

struct accounts {
    bool is_warned;        /* a store may have only its reserve left */
    uint64_t warned_until; /* for which the last warning keeps the buffers small */
    struct buffering buffering;
    struct payer *payers;
    bool is_crowded; /* see space_share.c */
    struct sharer *sharers;
    struct array holdings; /* see holdings.c */
    struct array removals; /* see removals.c */
    uint32_t last_refuser; /* the account or group whose quota has refused a change last */
    uint64_t reading_time; /* that the last reading of usage took */
    uint64_t waits_until;  /* for a first reading of usage; 0: the last one succeeded */
};

/* An account, the user role or the admin role. */
uint32_t payer_of(uint32_t user, uint32_t group);
struct charge charge_of(const struct inode *inode);
struct ledger_item usage_of_value(struct slice encoded); /* of a register */
/* Blocks. E_AGAIN: a store is still counting after `patience`. E_IO: too few answer. */
err_t usage_read(struct fs *fs, struct user_range users, uint64_t patience, struct array *charges);
