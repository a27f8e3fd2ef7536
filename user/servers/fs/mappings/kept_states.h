/* A *kept state* is one state of a file whose chunks stay, so that a private mapping can read them later.
 *
 *   - Only a file whose manifest has index chunks can be kept. It has such chunks until it has no data at all.
 *   - A kept state is listed on its node before the inode is read for it. So whoever replaces that state finds it.
 *   - Before the reaper, the collector or the removal of a snapshot deletes chunks of a file that still exists, it
 *     recalls the file's older kept states on all nodes that hold a lease. The chunks stay until those have ended.
 *   - The holder of a recalled state saves all blocks and ends it, or saves the changed ones and moves it to the
 *     newest state. A block that it was told to save is *detached*, and is never read again.
 *   - A restarted server resumes its kept states before it answers anybody. The others wait RESTART_PATIENCE for that.
 *     If it takes longer, its kept states may be gone.
 *   - Chunks never change, so a read of a state that is no longer kept gives the same bytes or fails. */
#pragma once

#include "files/file.h"

#define RESTART_PATIENCE (60 * NS_PER_S)

struct kept_state {
    struct kept_state *next;
    struct file *file; /* a reference, which keeps a removed file; NULL once the kept state has ended */
    struct file state; /* only for reading */
    uint64_t recalled_below;
    struct array detached; /* a bit for each block; empty until kept_state_yield */
};

struct kept_state_holder {
    uint64_t low, high; /* its range; `low` begins a block */
    bool saves_all;
    err_t (*save)(void *context, uint64_t offset); /* the last chance to read that block */
    void *context;
};

/* Keeps the newest state. The caller holds file->mutex. Blocks. E_NOT_SUPPORTED: such a file is not kept. */
err_t kept_state_begin(struct file *file, struct kept_state *kept);
/* Blocks. E_GONE: the range has a detached block. */
err_t kept_state_read(struct kept_state *kept, uint64_t offset, void *to, size_t bytes);
bool kept_state_is_recalled(const struct kept_state *kept);
/* Answers a recall. Blocks. After an error the kept state is still recalled. */
err_t kept_state_yield(struct kept_state *kept, const struct kept_state_holder *holder);
void kept_state_end(struct kept_state *kept);
void kept_state_free(struct kept_state *kept);
/* For a successor on this node, in the same boot. Neither blocks. */
void kept_state_save(const struct kept_state *kept, struct array *saved);
void kept_state_resume(struct fs *fs, struct slice saved, struct kept_state *kept);

/* As broadcast_ask, before something is deleted that a kept state may have. E_AGAIN: a silent server holds its
 * lease, or may be restarting. */
err_t kept_states_broadcast(struct fs *fs, enum rpc_op op, struct slice items, struct array *found);

/* Adds the recalls whose chunks must stay to `staying`. Blocks. */
void kept_states_recall(struct fs *fs, struct slice recalls, struct array *staying);
bool kept_states_keep(struct slice staying, struct kept_state_recall recall);
/* Recalls the states before this value of an inode. E_BUSY: its chunks must stay. */
err_t kept_states_recall_before(struct fs *fs, const struct value *now);
struct buffer *kept_states_answer(struct fs *fs, struct slice recalls); /* RPC_RECALL_KEPT_STATES */
