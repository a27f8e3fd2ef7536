/* What the file server asks of the kernel's cluster service: nodes, the ring, leases and its key. */
#include "shoal/server.h"

#include <abi/cluster.h>
#include <base/format.h>
#include <idl/cluster.h>
#include <os/setting.h>

#define RING_KEY        ".shoal/fs/ring"
#define LEASE_KEY       ".shoal/fs/lease/%016llx"
#define LEASE_KEY_BYTES 48u
#define NODE_LEASE      (5 * SECOND)
#define SERVICE         os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(5000)

enum { NODE_UP = 1, NODE_REMOVED = 3 };

static struct {
    struct mutex mutex;
    uint64_t session, confirmed_at;
    uint64_t doubted_since; /* every attempt to confirm it since then has failed; 0: none has */
} lease;

static err_t learn_own_number(void)
{
    struct cluster_status status;
    uint32_t length;
    if (the_fs.node)
        return E_OK;
    TRY(UNLOCKED(cluster_status(SERVICE, &status, sizeof status, &length)));
    if (status.state != CLUSTER_MEMBER || !status.node)
        return status.state == CLUSTER_LOCAL && !os_setting("voters") ? E_NOT_SUPPORTED : E_AGAIN;
    if (!the_fs.node)
        fs_init(&the_fs, status.node, os_setting("failure_domain"));
    return E_OK;
}

void cluster_await_membership(void)
{
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    while (UNLOCKED(cluster_wait_state(cluster, DEADLINE_NEVER, CLUSTER_MEMBER, NULL)) || learn_own_number())
        pause_for(2 * SECOND);
}

static err_t read_nodes(struct array *rows)
{
    uint8_t page[CLUSTER_NODES_ROWS_MAX];
    uint32_t position, next = 0, length;
    do {
        position = next;
        TRY(UNLOCKED(cluster_nodes(SERVICE, position, &next, page, sizeof page, &length)));
        array_add(rows, (struct slice){page, length});
    } while (length && next > position);
    return E_OK;
}

err_t host_nodes(struct fs *fs, struct array *node_states)
{
    struct array rows = {0};
    err_t err = read_nodes(&rows);
    EACH (const struct cluster_node, row, rows) {
        struct node_state state = {.node = row->node,
                                   .up = row->state == NODE_UP,
                                   .drained = strncmp(row->note, "drained", strlen("drained")) == 0,
                                   .removed = row->state == NODE_REMOVED,
                                   .boot = row->boot_id[0]};
        if (row->node)
            array_add(node_states, SLICE_OF(state));
    }
    array_free(&rows);
    if (!err)
        transport_review(node_states);
    return err;
}

err_t cluster_find_peer(uint32_t node, struct peer_address *address)
{
    struct array rows = {0};
    *address = (struct peer_address){0};
    read_nodes(&rows);
    EACH (const struct cluster_node, row, rows) {
        if (row->node == node && row->state == NODE_UP)
            *address = (struct peer_address){__builtin_bswap32(row->ipv4), row->boot_id[0]};
    }
    array_free(&rows);
    return address->ipv4 ? E_OK : E_UNREACHABLE;
}

err_t cluster_service_key(uint64_t *id, uint8_t key[32])
{
    uint32_t length;
    return UNLOCKED(cluster_derive_key(SERVICE, *id, "fs", id, key, 32, &length));
}

err_t host_ring_get(struct fs *fs, struct buffer **ring, uint64_t *revision)
{
    uint8_t value[CLUSTER_GET_VALUE_MAX];
    uint32_t length;
    TRY(learn_own_number());
    TRY(UNLOCKED(cluster_get(SERVICE, RING_KEY, revision, value, sizeof value, &length)));
    *ring = buffer_join((struct slice){value, length}, NO_BYTES);
    return E_OK;
}

err_t host_ring_put(struct fs *fs, struct slice ring, uint64_t if_revision)
{
    return UNLOCKED(cluster_put(SERVICE, if_revision, RING_KEY, ring.at, (uint32_t)ring.bytes, NULL));
}

err_t host_lease_check(struct fs *fs, uint64_t incarnation)
{
    char key[LEASE_KEY_BYTES], value[8];
    uint32_t length;
    base_format(key, sizeof key, LEASE_KEY, (unsigned long long)incarnation);
    return UNLOCKED(cluster_get(SERVICE, key, NULL, value, sizeof value, &length));
}

/* An ephemeral key rather than a lock: the kernel freezes a lock's holder while the node's lease is in doubt, and this
 * server must keep serving its replicas. */
static err_t take_lease(struct fs *fs)
{
    char key[LEASE_KEY_BYTES];
    base_format(key, sizeof key, LEASE_KEY, (unsigned long long)fs->incarnation);
    if (!lease.session)
        TRY(UNLOCKED(cluster_session_open(SERVICE, &lease.session)));
    err_t err = UNLOCKED(cluster_put_owned(SERVICE, lease.session, 0, key, "", 0, NULL, NULL));
    if (err == E_NO_SESSION) {
        lease.session = 0;
        fs->lease_lost_at = min64(host_now(), lease.doubted_since + NODE_LEASE);
    }
    return err;
}

err_t host_lease_hold(struct fs *fs)
{
    struct retry retry = retry_for(PATIENCE);
    mutex_lock(&lease.mutex);
    err_t err = lease.confirmed_at && host_now() - lease.confirmed_at < SECOND ? E_OK : E_AGAIN;
    while (err && err != E_FULL && retry_again(&retry)) {
        if (!lease.doubted_since)
            lease.doubted_since = host_now();
        err = host_lease_check(fs, fs->incarnation);
        if (err == E_NOT_FOUND)
            err = take_lease(fs);
        lease.confirmed_at = err ? 0 : host_now();
    }
    if (!err)
        lease.doubted_since = 0;
    mutex_unlock(&lease.mutex);
    return err;
}
