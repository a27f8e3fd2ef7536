/* Who uses a file, so that an undo takes none from another program.
 *
 *   - An opener *uses* its file if it may write to it, has asked to create it, or has asked for a lock on it. Only its
 *     own server knows that, so an undo asks all of them.
 *   - Any other opener only reads, and does not stop an undo. If that moves the file away, it *retires* the file: those
 *     openers get no lock on it any more, since the name's next file could have a second holder. */
#pragma once

#include "files/file.h"

void uses_add(struct file *file, uint64_t opener, uint64_t task);
void uses_remove(struct file *file, uint64_t opener);
struct buffer *uses_answer(struct fs *fs, const struct rpc_header *request, struct slice inodes); /* RPC_IS_OPEN */
/* One of the inodes that another program than the task uses, or 0. Blocks. E_IO: a node that is up does not answer. */
err_t uses_find(struct fs *fs, enum open_query query, uint64_t task, struct slice inodes, uint64_t *used);
