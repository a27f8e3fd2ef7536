/* A loan keeps the chunks of one state of a file, so that a private mapping can read them later.
 *
 *   - Only a file whose manifest has index chunks is lent. It keeps such chunks until it has no data at all.
 *   - A loan is listed on its node before the inode is read for it. So whoever replaces that state finds the loan.
 *   - Before the reaper, the collector or the removal of a snapshot deletes chunks of a file that still exists, it
 * recalls the loans of older states on all reachable nodes. The chunks stay until those have ended.
 *   - The holder of a recalled loan saves all blocks and ends it, or saves the changed ones and moves it to the
 *     newest state. A block that it was told to save is *detached*, and is never read again.
 *   - A restarted server resumes its loans before it answers anybody. The others wait RESTART_PATIENCE for that.
 *   - Chunks never change, so a read without a loan gives the same bytes or fails. */
#pragma once

#include "files/file.h"

#define RESTART_PATIENCE (60 * SECOND)

struct loan {
    struct loan *next;
    struct file *file; /* a reference, which keeps a removed file; NULL once the loan has ended */
    struct file state; /* only for reading */
    uint64_t recalled_below;
    struct array detached; /* a bit for each block; empty until loan_yield */
};

struct PACKED loan_recall {
    uint64_t inode, below_version;
};

struct loan_holder {
    uint64_t low, high; /* its range; `low` begins a block */
    bool saves_all;
    err_t (*save)(void *context, uint64_t offset); /* the last chance to read that block */
    void *context;
};

/* Lends the newest state. The caller holds file->mutex. Blocks. E_NOT_SUPPORTED: such a file is not lent. */
err_t loan_begin(struct file *file, struct loan *loan);
/* Blocks. E_GONE: the range has a detached block. */
err_t loan_read(struct loan *loan, uint64_t offset, void *to, size_t bytes);
bool loan_is_recalled(const struct loan *loan);
/* Answers a recall. Blocks. After an error the loan is still recalled. */
err_t loan_yield(struct loan *loan, const struct loan_holder *holder);
void loan_end(struct loan *loan);
void loan_free(struct loan *loan);
/* For a successor on this node, in the same boot. Neither blocks. */
void loan_save(const struct loan *loan, struct array *saved);
void loan_resume(struct fs *fs, struct slice saved, struct loan *loan);

/* As broadcast_ask, before something is deleted that a loan may keep. E_AGAIN: a server may be restarting. */
err_t loans_broadcast(struct fs *fs, enum rpc_op op, struct slice items, struct array *found);

/* Adds the recalls whose chunks must stay to `lent`. Blocks. */
void loans_recall(struct fs *fs, struct slice recalls, struct array *lent);
bool loans_keep(struct slice lent, struct loan_recall recall);
/* Recalls the states before this value of an inode. E_BUSY: its chunks must stay. */
err_t loans_recall_before(struct fs *fs, const struct value *now);
struct buffer *loans_answer(struct fs *fs, struct slice recalls); /* RPC_RECALL_LOANS */
