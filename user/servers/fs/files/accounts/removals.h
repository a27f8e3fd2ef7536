/* A removed file counts for its payers until the reaper of the removing server has deleted it. So a server that is
 * about to refuse a change waits for the removals of that payer on all nodes. */
#pragma once

#include "files/accounts/usage.h"

struct removal_payers {
    uint32_t owner, group;
};

void removals_note(struct fs *fs, struct removal_payers payers); /* after reaper_add */
/* On this server. `item` is that of QUERY_REMOVALS: the least age of the removals that matter, with its bits inverted
 * so that release 0.7 takes it for no inode's id. */
bool removals_are_pending(struct fs *fs, uint32_t payer, struct slice item);
/* Blocks. Calls `fits` until that is true, or no server has removals of the payer from before this call. Returns its
 * last result. */
bool removals_make_room(struct fs *fs, uint32_t payer, bool (*fits)(void *), void *context);
