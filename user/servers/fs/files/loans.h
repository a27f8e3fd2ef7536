/* A loan keeps the chunks of one state of a file, so that a private mapping can read them later.
 *
 *   - Only a file whose manifest has index chunks is lent. It keeps such chunks until it has no data at all.
 *   - A loan is listed on its node before the inode is read for it. So whoever replaces that state finds the loan.
 *   - Before the reaper, the collector or the removal of a snapshot deletes chunks of a file that still exists, it
 * recalls the loans of older states on all reachable nodes. The chunks stay until those have ended.
 *   - The holder of a recalled loan reads what it needs, and ends it.
 *   - Chunks never change, so a read without a loan gives the same bytes or fails. */
#pragma once

#include "files/file.h"

struct loan {
    struct loan *next;
    struct file *file; /* a reference, which keeps a removed file; NULL once the loan has ended */
    struct file state; /* only for reading */
    uint64_t recalled_below;
};

struct PACKED loan_recall {
    uint64_t inode, below_version;
};

/* Lends the newest state. The caller holds file->mutex. Blocks. E_NOT_SUPPORTED: such a file is not lent. */
err_t loan_begin(struct file *file, struct loan *loan);
err_t loan_read(struct loan *loan, uint64_t offset, void *to, size_t bytes); /* blocks; also after its end */
bool loan_is_recalled(const struct loan *loan);
void loan_end(struct loan *loan);
void loan_free(struct loan *loan);

/* Adds the inodes whose chunks must stay to `lent`. Blocks. */
void loans_recall(struct fs *fs, struct slice recalls, struct array *lent);
/* The same for the states before this value of an inode. E_BUSY: its chunks must stay. */
err_t loans_recall_before(struct fs *fs, const struct value *now);
struct buffer *loans_answer(struct fs *fs, struct slice recalls); /* RPC_RECALL_LOANS */
