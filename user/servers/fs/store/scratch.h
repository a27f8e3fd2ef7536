/* Keeps blocks of scratch files in the free space of this node's stores (format2/slots.h): one copy, and no flush.
 *
 * 1. A store lends what store/free_space.h permits, and takes nothing back before the borrower returns it.
 * 2. A block comes back as it was written, or with E_IO. Its checksum is in its place, which only the borrower has.
 * 3. A disk that is drained, stalled or not mounted gets no writes. They go to another one.
 * 4. The store's task does the transfers, in its I/O workers. Nobody waits longer than PATIENCE for it. */
#pragma once

#include "store/drives.h"
#include "store/store.h"

#include <abi/scratch.h>

#define SCRATCH_IN_FLIGHT 8u /* transfers, for each disk */

/* These block. */
err_t scratch_await_disks(struct fs *fs); /* E_NO_DEVICE: the node has none */
/* Replaces the block at *place, if any, and updates that. After an error, the caller still has its old slot. */
err_t scratch_store(struct fs *fs, struct scratch_place *place, struct slice data);
err_t scratch_load(struct fs *fs, struct scratch_place place, void *to);
void scratch_serve(struct store *s); /* for its task */

uint64_t scratch_free_slots(struct fs *fs);
uint64_t scratch_lent_bytes(const struct store *s);
void scratch_release(struct fs *fs, struct scratch_place place);
void scratch_release_all(struct fs *fs);

static inline bool scratch_is_due(const struct drive *drive)
{
    return drive->scratch.first || drive->scratch.returned.bytes || drive->scratch.returns_all;
}
