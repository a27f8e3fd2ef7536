/* What the clients on different nodes settle among themselves: who appends to a file. */
#include <abi/cluster.h>
#include <idl/cluster.h>
#include <inttypes.h>
#include <os/startup.h>
#include <stdio.h>
#include <unistd.h>

#include "server.h"

#define RETRY_US         250000u
#define WARN_AFTER_TRIES 8u

/* The name leaves the mount out, since two mounts can have the same file. */
handle_t host_lock_end(uint64_t fsid, uint64_t fileid)
{
    char name[64];
    uint64_t fence;
    handle_t lock;
    snprintf(name, sizeof name, ".shoal/nfs/append/%" PRIx64 ".%" PRIx64, fsid, fileid);
    for (uint32_t tries = 1;; tries++) {
        const err_t err =
            cluster_lock(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, CLUSTER_EXCLUSIVE | CLUSTER_FOR_CLIENTS,
                         false, 0, 0, 0, name, "", 0, &fence, &lock);
        if (!err)
            return lock;
        if (tries == WARN_AFTER_TRIES)
            host_warn(err == E_FULL ? "appends wait, because the cluster's table of locks is full"
                                    : "appends wait for the cluster's quorum");
        usleep(RETRY_US);
    }
}

void host_unlock_end(handle_t lock)
{
    os_handle_close(lock);
}
