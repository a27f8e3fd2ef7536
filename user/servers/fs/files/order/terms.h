/* Terms fence the writes of a server that an arbiter has given up. permits.h says when that happens.
 *
 * A file's inode names its arbiter and its *term*, a rising number. Each permit belongs to one term.
 *
 * 1. A change that was made under a permit is committed only by a swap of an inode that has the permit's term.
 * 2. In each term, one arbiter gives permits, and its table lists all that may be in use.
 * 3. An arbiter that gives up a server, or whose table may be incomplete, first begins the next term with a swap.
 * 4. A server that replaces the arbiter marks the term as *closing*. Writes under the old permits can then still be
 *    committed, and the new arbiter gives none before it has begun the next term.
 * 5. A restarted server continues the terms of its earlier runs once every other server has given up their permits, or
 *    has been fenced by an epoch. That spares each file a swap. */
#pragma once

#include "files/inode.h"

#define NO_TERM    0u /* of a change that needs no permit */
#define FIRST_TERM 1u

/* A server as the arbiter of a file; see permits.h. */
struct PACKED arbiter_name {
    uint16_t node;
    uint32_t run; /* from its incarnation */
};

/* The part `arbiter` of an inode. In the first term it ends after the name, unless that term is closing. */
struct PACKED arbitration {
    struct arbiter_name arbiter; /* its node is 0 if the file has none */
    uint32_t term;
    uint8_t is_closing;
};

/* As the `epoch` of RPC_RECALL_PERMITS: `object` has a node in its upper half and that node's run in its lower half.
 * The permits of its other runs end. E_BUSY: the server still has writes under them. */
#define RECALL_OF_EARLIER_RUNS 1u

struct runs {
    struct arbiter_name own;
    bool earlier_have_ended; /* see rule 5 */
    uint64_t recall_at;      /* of those, or later. DEADLINE_NEVER: a task is doing it */
};

/* A counter that other tasks may raise, and the value that it must still have. */
struct unchanged {
    const uint32_t *counter;
    uint32_t value;
};

struct arbitration arbitration_of(const struct inode *inode);
bool term_has_ended(const struct inode *inode, uint64_t term);
/* Blocks. Rule 3. The new term is above `*term`. E_CONFLICT: another server is the arbiter, or the guard has
 * changed. E_GONE: the inode is deleted. */
err_t term_begin(struct fs *fs, uint64_t id, uint32_t *term, struct unchanged guard);
/* Rule 5. Does not block; while it is false, a task works on it. */
bool terms_continue_earlier_runs(struct fs *fs);
