/* The *arbiter* decides between the locks of different clients. It is the server's lock manager (lock_manager.c), or
 * the cluster (../server/cluster_locks.c). To it, a whole client is one owner.
 *
 * A *term* is a time in which the arbiter has surely kept this client's locks. */
#pragma once

#include <vfs/locks.h>

#include "inodes.h"

#define LOCK_ID_BITS 12u /* of an owner's id at the server, after the client's prefix */

/* Whose share of the cluster's keys a locked file counts for. */
struct payer {
    uint32_t user;  /* Shoal's id */
    uint32_t files; /* of this client that count for the user */
};

/* What this client has or wants on a range of a file. */
struct claim {
    struct inode *inode;
    const struct identity *who;
    uint64_t first, last;
    uint32_t type; /* enum file_lock_type */
    uint64_t term; /* in any other, a call about it gives E_BUSY */
    struct payer payer;
};

/* All but `term` block. Only `await`, `problem` and `clear_way` may take longer than some seconds.
 * A call about a claim is to be made again after E_BUSY, which has changed nothing, and after E_UNKNOWN. */
struct arbiter {
    uint64_t (*term)(void); /* 0: there is none now */
    /* One attempt to begin a term, or to check that it lasts. */
    void (*contact)(void);
    /* Until there is a term. E_FULL: there is no hope of one, or none is in sight and the caller is not patient. */
    err_t (*await)(bool is_patient);
    /* Why locks do not work now, as a sentence without a period. NULL if they do. */
    const char *(*problem)(void);

    /* Replaces what this client has on the range. E_AGAIN: another's lock is in the way. */
    err_t (*set)(const struct claim *claim);
    /* Gives a lock of another client that is in the way, or the type FILE_UNLOCKED. */
    err_t (*test)(const struct claim *claim, struct vfs_lock *conflict_out);
    /* Carries a lock of an earlier term into the claim's. E_IO: it is lost. */
    err_t (*confirm)(const struct claim *claim);
    /* Returns whether it has released a lock in the way that a client has left. `user` is Shoal's id of the caller.
     * It is NULL if locks end with their client. */
    bool (*clear_way)(const struct claim *claim, uint32_t user);
};

extern const struct arbiter lock_manager;
extern const struct arbiter no_arbiter; /* for locks that stay on this node; it grants them all */

/* Blocks. Releases all locks on the file that the server has under one of this client's ids. */
err_t lock_manager_release(const struct claim *claim, uint32_t id);
void lock_manager_tick(void);

static inline bool lock_id_is_own(uint32_t id)
{
    return id >> LOCK_ID_BITS == the_mount.lock_id >> LOCK_ID_BITS;
}
