/* Who uses a file, so that an undo takes none from another program.
 *
 *   - An opener *uses* its file if it may write to it, has asked to create it, or has asked for a lock on it. Only its
 *     own server knows that, so an undo asks all of them.
 *   - Any other opener only reads, and does not stop an undo. If that moves the file away, it *retires* the file: those
 *     openers get no lock on it any more, since the name's next file could have a second holder. */
#pragma once

#include "files/file.h"

/* A call that has yet to learn which inode it opens. Meanwhile the server may answer that this inode is not open, and
 * the asker then deletes it. The call must therefore look its path up again. */
struct opening {
    struct opening *next;
    uint64_t created;    /* the inode that it is creating, which counts as open; or 0 */
    struct array denied; /* the ids that were said not to be open */
};

void opening_begin(struct fs *fs, struct opening *opening);
bool opening_end(struct fs *fs, struct opening *opening, uint64_t inode); /* false: that inode was denied */

void uses_add(struct file *file, uint64_t opener, uint32_t user, uint64_t task);
bool uses_is_by(const struct file *file, uint64_t opener, uint32_t user); /* true if the opener is not listed */
void uses_remove(struct file *file, uint64_t opener);
struct buffer *uses_answer(struct fs *fs, const struct rpc_header *request, struct slice inodes); /* RPC_IS_OPEN */
/* One of the inodes that another program than the task uses, or 0. Blocks. E_IO: a node that is up does not answer. */
err_t uses_find(struct fs *fs, enum open_query query, uint64_t task, struct slice inodes, uint64_t *used);
