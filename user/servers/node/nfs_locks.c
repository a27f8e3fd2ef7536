/* A node that has crashed may have left locks at NFS servers. The client of each such mount is started at once, and
 * releases them. Otherwise they would stay until the node next uses the mount. */
#include "server.h"

#include <abi/net_mounts.h>
#include <idl/net_mounts.h>
#include <mounts/lock_notes.h>

static err_t start_client(uint32_t number)
{
    char name[NET_MOUNTS_ATTACH_NAME_MAX + 1];
    handle_t client;
    const err_t err =
        net_mounts_attach(os_startup_handle(STARTUP_NAMES), DEADLINE_NEVER, number, "", &number, name, &client);
    if (!err && client)
        os_handle_close(client);
    return err;
}

static err_t start_clients(uint32_t node)
{
    char prefix[LOCK_NOTES_PREFIX_BYTES];
    struct shoal_keys keys;
    struct shoal_key key;
    const int prefix_bytes = snprintf(prefix, sizeof prefix, LOCK_NOTES_OF_NODE, (unsigned)node);
    err_t err = shoal_keys_begin(&keys, shoal_cluster(), prefix);
    for (uint32_t started = NET_MOUNTS_MAX; !err;) {
        err = shoal_keys_next(&keys, os_deadline_ms(ANSWER_MS), &key);
        const uint32_t number = err ? started : (uint32_t)strtoul(key.name + prefix_bytes, NULL, 10);
        if (number != started)
            (void)start_client(number); /* the mount may have been removed */
        started = number;
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

void nfs_locks_thread(void)
{
    for (;; sleep(1)) {
        const struct cluster_status status = status_read();
        if (status.node && status.quorum && !start_clients(status.node))
            return;
    }
}
