/* What the clients on different nodes settle among themselves: who appends to a file, and whose lock is left over. */
#include <abi/cluster.h>
#include <abi/hardware_clock.h>
#include <base/time_units.h>
#include <idl/cluster.h>
#include <idl/net_mounts.h>
#include <inttypes.h>
#include <os/fence.h>
#include <os/service.h>
#include <os/shares.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <unistd.h>

#include "server.h"

#define LOCK_PREFIX_START  (1u << 18) /* so that the owners' ids lie above the process ids of other clients */
#define RETRY_US           250000u
#define WARN_AFTER_TRIES   8u
#define FIND_MS            1000u /* the other node may be down */
#define RELEASE_MS         5000u /* its client may have to start and mount */
#define TABLES_PERCENT_MAX 80u
#define KEYS_PER_PERCENT   100u /* of the smallest tables */
#define START_PAUSE_US     20000u

/* ---- appends ---- */

static uint64_t hardware_clock_s(void)
{
    return os_syscall(SYS_clock, CLOCK_ID_HARDWARE_S, 0, 0, 0, 0, 0).value;
}

void peers_note_time(struct end_lock *lock)
{
    lock->asked_hardware_s = hardware_clock_s();
    lock->asked_ns = host_now();
}

err_t peers_lock(struct end_lock *lock, uint64_t deadline)
{
    peers_note_time(lock);
    return cluster_lock(os_startup_handle(STARTUP_CLUSTER), deadline, CLUSTER_EXCLUSIVE | CLUSTER_FOR_CLIENTS, false, 0,
                        0, 0, lock->name, "", 0, &lock->fence, &lock->handle);
}

/* The name leaves the mount out, since two mounts can have the same file. */
void host_lock_end(uint64_t fsid, uint64_t fileid, struct end_lock *lock_out)
{
    snprintf(lock_out->name, sizeof lock_out->name, ".shoal/nfs/append/%" PRIx64 ".%" PRIx64, fsid, fileid);
    for (uint32_t tries = 1;; tries++) {
        const err_t err = peers_lock(lock_out, DEADLINE_NEVER);
        if (!err)
            return;
        if (tries == WARN_AFTER_TRIES)
            host_warn(err == E_FULL ? "appends wait, because the cluster's table of locks is full"
                                    : "appends wait for the cluster's quorum");
        usleep(RETRY_US);
    }
}

/* The lease is measured on the monotonic clock, which stops in a paused machine. The hardware clock runs on, and
 * shows up to a second less than has passed. */
bool host_end_is_sure(const struct end_lock *lock)
{
    uint64_t until_ns;
    if (os_fence_until(lock->handle, DEADLINE_NEVER, &until_ns) != E_OK || until_ns <= host_now())
        return false;
    return hardware_clock_s() - lock->asked_hardware_s < (until_ns - lock->asked_ns) / NS_PER_S;
}

bool host_unlock_end(const struct end_lock *lock)
{
    err_t err = E_OK;
    while (!host_end_is_sure(lock)) {
        err = cluster_unlock(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, lock->fence, lock->name);
        if (err != E_NOT_DELIVERED && err != E_UNKNOWN)
            break;
        err = E_OK;
        usleep(RETRY_US);
    }
    os_handle_close(lock->handle);
    return !err;
}

/* ---- locks ---- */

/* Two clients with one prefix would be one owner to the server, if they are behind one address. */
static uint32_t lock_prefix(uint32_t node, uint32_t mount_number)
{
    ASSERT(node && mount_number < NET_MOUNTS_MAX);
    return LOCK_PREFIX_START + node * NET_MOUNTS_MAX + mount_number;
}

/* The id of a process that the supervisor has started names no node. The id's last bits tell clusters apart. */
uint32_t peers_lock_id(uint32_t mount_number, uint32_t *node_out)
{
    struct cluster_status status;
    uint32_t bytes;
    while (cluster_status(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, &status, sizeof status, &bytes) ||
           !status.node)
        usleep(RETRY_US);
    *node_out = status.node;
    return lock_prefix(status.node, mount_number) << LOCK_ID_BITS |
           (uint32_t)(status.cluster_id[0] % (1u << LOCK_ID_BITS));
}

/* The tables do not know whose lock a key is, and a client knows only its own. So it counts the free space as if the
 * tables were the smallest, which leaves room for the account's locks on other nodes. */
bool peers_may_add_key(const struct payer *payer)
{
    struct cluster_status status;
    uint32_t bytes;
    if (cluster_status(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, &status, sizeof status, &bytes))
        return false;
    const struct share_use use = {.capacity = (uint64_t)TABLES_PERCENT_MAX * KEYS_PER_PERCENT,
                                  .used = (uint64_t)status.tables_used_percent * KEYS_PER_PERCENT,
                                  .held = payer->files};
    return os_share_grants(payer->user, use, 1, "keys for locks on NFS");
}

char *peers_handle_digits(const void *handle, uint32_t handle_bytes, char digits_out[HANDLE_DIGITS_BYTES])
{
    digits_out[0] = 0;
    for (size_t i = 0; i < handle_bytes; i++)
        snprintf(digits_out + 2 * i, sizeof "ff", "%02x", ((const uint8_t *)handle)[i]);
    return digits_out;
}

static err_t find_client(uint32_t node, uint32_t number, uint64_t deadline, handle_t *client_out)
{
    char name[NET_MOUNTS_ATTACH_NAME_MAX + 1];
    handle_t names;
    TRY(cluster_node_service(os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(FIND_MS), node, "names", &names));
    err_t err;
    for (;;) {
        err = net_mounts_attach(names, deadline, number, "", &number, name, client_out);
        if (err || *client_out || os_deadline_ms(0) >= deadline)
            break;
        usleep(START_PAUSE_US);
    }
    os_handle_close(names);
    return !err && !*client_out ? E_TIMED_OUT : err;
}

bool host_ask_to_release(uint32_t prefix, uint32_t owner, uint32_t user, const void *handle, uint32_t handle_bytes)
{
    const uint64_t deadline = os_deadline_ms(RELEASE_MS);
    const uint32_t index = prefix - LOCK_PREFIX_START;
    handle_t client;
    if (prefix < lock_prefix(1, 0) || find_client(index / NET_MOUNTS_MAX, index % NET_MOUNTS_MAX, deadline, &client))
        return false;
    const err_t err = net_mounts_release_lock(client, deadline, owner, user, handle, handle_bytes);
    os_handle_close(client);
    return !err;
}

err_t serve_release_lock(struct request *r, const struct net_mounts_release_lock_in *in,
                         struct net_mounts_release_lock_out *out)
{
    const struct identity *who;
    if (r->badge)
        return E_ACCESS;
    TRY(mount_await());
    TRY(site_identity(in->user, &who));
    return locks_release_left(&(nfs_fh3){{in->file_length, (char *)in->file}}, who, in->user, in->owner);
}
