/* The part of each store that only the admin role may fill; reserve.c has the protocol. */
#pragma once

#include "fs.h"

/* What is free for accounts and the user role. */
uint64_t reserve_deduct(uint64_t free_bytes, uint64_t total_bytes);
/* Before one of them adds data or a name. Blocks. E_FULL: a store has only its reserve left. */
err_t reserve_check(struct fs *fs);
void reserve_note_warning(struct fs *fs); /* does not block */
