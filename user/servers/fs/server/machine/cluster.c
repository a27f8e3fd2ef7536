/* What the file server asks of the kernel's cluster service: nodes, the roster, locks and its key. */
#include "server/core/core.h"
#include "server/server.h"

#include <abi/cluster.h>
#include <base/format.h>
#include <idl/cluster.h>
#include <os/fence.h>
#include <os/memory.h>
#include <os/nodes.h>
#include <os/setting.h>
#include <os/shares.h>
#include <stdlib.h>

#define ROSTER_KEY   ".shoal/fs/ring"
#define ANY_REVISION UINT64_MAX
#define SERVICE      os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(5000)

static uint32_t node_count;

/* Without a number the server opens no store, and talks to no peer. */
static err_t learn_own_number(void)
{
    struct cluster_status status;
    uint32_t length;
    if (the_fs.node)
        return E_OK;
    TRY(UNLOCKED(cluster_status(SERVICE, &status, sizeof status, &length)));
    if (status.state != CLUSTER_MEMBER || !status.node)
        return status.state == CLUSTER_LOCAL && !os_setting("voters") ? E_NOT_SUPPORTED : E_AGAIN;
    if (status.reason == CLUSTER_REASON_NOT_FINALIZED)
        return E_NOT_FINALIZED;
    if (!the_fs.node)
        fs_init(&the_fs, status.node, os_setting("failure_domain"));
    return E_OK;
}

bool cluster_awaits_finalize(void)
{
    return learn_own_number() == E_NOT_FINALIZED;
}

void cluster_await_membership(void)
{
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    for (;;) {
        err_t err = UNLOCKED(cluster_wait_state(cluster, DEADLINE_NEVER, CLUSTER_MEMBER, NULL));
        if (!err)
            err = learn_own_number();
        if (!err)
            return;
        pause_for(err == E_NOT_FINALIZED ? NS_PER_S / 4 : 2 * NS_PER_S);
    }
}

static err_t read_nodes(struct array *rows)
{
    uint8_t page[CLUSTER_NODES_ROWS_MAX];
    uint32_t position, next = 0, length;
    do {
        position = next;
        TRY(UNLOCKED(os_nodes_page(SERVICE, position, &next, page, sizeof page, &length)));
        array_add(rows, (struct slice){page, length});
    } while (length && next > position);
    node_count = 0;
    EACH (const struct cluster_node, row, *rows) {
        if (row->node && row->state != CLUSTER_NODE_REMOVED)
            node_count++;
    }
    return E_OK;
}

uint32_t host_node_count(struct fs *fs)
{
    return node_count ? node_count : 1;
}

err_t host_nodes(struct fs *fs, struct array *node_states)
{
    struct array rows = {0};
    err_t err = read_nodes(&rows);
    EACH (const struct cluster_node, row, rows) {
        struct node_state state = {.node = row->node,
                                   .up = row->state == CLUSTER_NODE_UP,
                                   .drained = CLUSTER_NOTE_IS(row, CLUSTER_NOTE_DRAINED),
                                   .removed = row->state == CLUSTER_NODE_REMOVED,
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
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    uint32_t length;
    *address = (struct peer_address){0};
    if (!UNLOCKED(os_nodes_page(SERVICE, node, NULL, rows, sizeof rows, &length)) && length && rows[0].node == node &&
        rows[0].state == CLUSTER_NODE_UP)
        *address = (struct peer_address){__builtin_bswap32(rows[0].ipv4), rows[0].boot_id[0]};
    return address->ipv4 ? E_OK : E_UNREACHABLE;
}

err_t cluster_service_key(uint64_t *id, uint8_t key[32])
{
    uint32_t length;
    return UNLOCKED(cluster_derive_key(SERVICE, *id, "fs", id, key, 32, &length));
}

static err_t get_large_roster(struct buffer **roster, uint64_t *revision)
{
    struct os_memory lent;
    uint32_t length;
    TRY(os_memory_create(IPC_LENT_MAX, 0, &lent));
    const err_t err = UNLOCKED(cluster_get_large(SERVICE, ROSTER_KEY, lent.handle, 0, IPC_LENT_MAX, revision, &length));
    if (!err)
        *roster = buffer_join((struct slice){lent.at, length}, NO_BYTES);
    os_memory_destroy(&lent);
    return err;
}

err_t host_roster_get(struct fs *fs, struct buffer **roster, uint64_t *revision)
{
    uint8_t value[CLUSTER_GET_VALUE_MAX];
    uint32_t length;
    TRY(learn_own_number());
    const err_t err = UNLOCKED(cluster_get(SERVICE, ROSTER_KEY, revision, value, sizeof value, &length));
    if (!err)
        *roster = buffer_join((struct slice){value, length}, NO_BYTES);
    if (err != E_TOO_LONG)
        return err;
    return get_large_roster(roster, revision);
}

err_t host_roster_put(struct fs *fs, struct slice roster, uint64_t if_revision)
{
    struct os_memory lent;
    if (roster.bytes <= CLUSTER_PUT_VALUE_MAX)
        return UNLOCKED(cluster_put(SERVICE, if_revision, ROSTER_KEY, roster.at, (uint32_t)roster.bytes, NULL));
    TRY(os_memory_create(roster.bytes, 0, &lent));
    memcpy(lent.at, roster.at, roster.bytes);
    const err_t err =
        UNLOCKED(cluster_put_large(SERVICE, if_revision, 0, 0, ROSTER_KEY, lent.handle, 0, roster.bytes, NULL, NULL));
    os_memory_destroy(&lent);
    return err;
}

void host_share_refused(struct fs *fs, uint32_t user, const char *resource)
{
    os_share_refused(user, resource);
}

static struct lock_name keep_key(uint32_t node)
{
    return fs_lock_name("keep", 0, node);
}

err_t host_keep_get(struct fs *fs, uint32_t node, uint64_t *boot)
{
    char text[CLUSTER_GET_VALUE_MAX + 1];
    uint32_t length;
    TRY(UNLOCKED(cluster_get(SERVICE, keep_key(node).text, NULL, text, sizeof text - 1, &length)));
    text[length] = 0;
    *boot = strtoull(text, NULL, 16);
    return E_OK;
}

err_t host_keep_put(struct fs *fs, uint32_t node, uint64_t boot)
{
    char text[17];
    base_format(text, sizeof text, "%016llx", (unsigned long long)boot);
    return UNLOCKED(cluster_put(SERVICE, ANY_REVISION, keep_key(node).text, text, sizeof text - 1, NULL));
}

err_t host_keep_delete(struct fs *fs, uint32_t node)
{
    err_t err = UNLOCKED(cluster_del(SERVICE, ANY_REVISION, keep_key(node).text, NULL));
    return err == E_NOT_FOUND ? E_OK : err;
}

err_t host_lock(struct fs *fs, struct lock_name name, bool shared, uint64_t deadline, struct grant *grant)
{
    uint32_t mode = (shared ? CLUSTER_SHARED : CLUSTER_EXCLUSIVE) | CLUSTER_FOR_CLIENTS;
    return UNLOCKED(cluster_lock(os_startup_handle(STARTUP_CLUSTER), deadline ? deadline : host_now() + PATIENCE, mode,
                                 !deadline, 0, 0, 0, name.text, "", 0, &grant->fence, &grant->handle));
}

/* A node without tables grants no lock, and host_lock then says why. */
uint64_t host_locks_max(struct fs *fs)
{
    uint64_t requests;
    return UNLOCKED(cluster_lock_limit(SERVICE, &requests)) ? UINT32_MAX : requests;
}

void host_unlock(struct fs *fs, struct lock_name name, struct grant grant)
{
    UNLOCKED(cluster_unlock(SERVICE, grant.fence, name.text));
    os_handle_close(grant.handle);
}

/* A listing starts after a name, so it is given one that sorts just before the lock's. */
err_t host_lock_newest(struct fs *fs, struct lock_name name, uint64_t *fence)
{
    struct cluster_lock rows[CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock)];
    char before[sizeof name.text + 1] = "", last[CLUSTER_LOCK_LIST_LAST_MAX + 1];
    uint32_t bytes;
    size_t length = strlen(name.text);
    memcpy(before, name.text, length);
    before[length - 1]--;
    before[length] = '~';
    TRY(UNLOCKED(cluster_lock_list(SERVICE, before, last, rows, sizeof rows, &bytes)));
    *fence = 0;
    for (size_t i = 0; i < bytes / sizeof *rows; i++)
        if (rows[i].holders && strcmp(rows[i].name, name.text) == 0)
            *fence = rows[i].fence;
    return E_OK;
}

static err_t list_held(const char *kind, struct node_set *held)
{
    struct cluster_lock rows[CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock)];
    char prefix[sizeof(struct lock_name) + 1], after[CLUSTER_LOCK_LIST_LAST_MAX + 1];
    char last[sizeof after];
    base_format(prefix, sizeof prefix, "%s/", fs_lock_name(kind, 0, 0).text);
    const size_t length = strlen(prefix);
    memcpy(last, prefix, length + 1);
    for (uint32_t bytes = 1; bytes && strncmp(last, prefix, length) == 0;) {
        memcpy(after, last, sizeof after);
        TRY(UNLOCKED(cluster_lock_list(SERVICE, after, last, rows, sizeof rows, &bytes)));
        for (size_t i = 0; i < bytes / sizeof *rows; i++) {
            const uint64_t node = strncmp(rows[i].name, prefix, length) ? 0 : strtoull(rows[i].name + length, NULL, 10);
            if (rows[i].holders && node && node <= CLUSTER_NODES_MAX)
                node_set_add(held, (uint32_t)node);
        }
    }
    return E_OK;
}

/* It reads each lock or lists all, whichever takes fewer reads. */
err_t host_locks_keep_held(struct fs *fs, const char *kind, struct node_set *nodes)
{
    struct node_set held = {0};
    if (node_set_count(nodes) > 1 + node_count / (CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock))) {
        TRY(list_held(kind, &held));
    } else {
        EACH_NODE_OF (node, nodes) {
            uint64_t fence;
            TRY(host_lock_newest(fs, fs_lock_name(kind, 0, node), &fence));
            if (fence)
                node_set_add(&held, node);
        }
    }
    node_set_intersect(nodes, &held);
    return E_OK;
}

void host_lock_await_loss(struct fs *fs, struct grant grant)
{
    UNLOCKED(os_fence_lost(grant.handle, DEADLINE_NEVER));
}

err_t cluster_require(handle_t authority, uint32_t any_of_classes)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0;
    err_t err = UNLOCKED(cluster_permissions_of(SERVICE, authority, &classes, prefix));
    return !err && classes & any_of_classes && !prefix[0] ? E_OK : E_NO_RIGHT;
}
