/* Spares the next writer of a register the prepare phase, and so a flush. handover.c has the rules. */
#pragma once

#include "quorum/register.h"

/* Blocks. Tries to get the promise for a swap of the value, which is correct whatever this returns.
 *   E_OK        no rival is known, whether or not there was a promise
 *   E_CONFLICT  the value is stale
 *   E_BUSY      another server is about to replace it, or has asked this one for it */
err_t handover_request(struct fs *fs, const struct value *value);
err_t handover_serve(struct fs *fs, const struct envelope *request);
