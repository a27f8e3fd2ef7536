/* The kernel's cluster service and the file server. */
#include "world.h"

#include <base/compare.h>
#include <control/storage.h>
#include <idl/cluster.h>
#include <os/nodes.h>
#include <shoal/keys.h>
#include <shoal/lock.h>
#include <shoal/nodes.h>

#define REBOOT_DELAY_NS (3 * SECOND_NS)
#define BOOT_NS         (2 * SECOND_NS)
#define REPAIR_NS       (1 * SECOND_NS) /* of a store that has come back */

struct world world;

void world_begin(uint32_t count, uint32_t stores)
{
    world.self = 1;
    world.now_ns = 100 * SECOND_NS;
    for (uint32_t node = 1; node <= count; node++)
        world.nodes[node] = (struct mock_node){
            .exists = true, .votes = node <= 5, .has_store = node <= stores, .role = CLUSTER_MEMBERS_ADD, .image = 1};
}

bool node_is_up(uint32_t node)
{
    const struct mock_node *n = &world.nodes[node];
    return n->exists && !n->is_down && (world.now_ns < n->gone_ns || world.now_ns >= n->back_ns);
}

static uint32_t boots_completed(const struct mock_node *n)
{
    return n->boots - (world.now_ns < n->back_ns);
}

static struct cluster_node row_of(uint32_t node)
{
    const struct mock_node *n = &world.nodes[node];
    struct cluster_node row = {.node = node,
                               .state = node_is_up(node) ? CLUSTER_NODE_UP : 2,
                               .node_id = {node},
                               .boot_id = {boots_completed(n)},
                               .voter = n->votes,
                               .leader = node == 1,
                               .durable = true,
                               .last_heard_ns = node == world.self ? 0 : world.now_ns - n->heard_ns,
                               .free_bytes = 1u << 30,
                               .running = 2,
                               .cpus = 4,
                               .busy_percent = 50,
                               .name = "node"};
    for (uint32_t power = 1000, at = 4; power; power /= 10)
        if (node >= power)
            row.name[at++] = (char)('0' + node / power % 10);
    if (n->role == CLUSTER_MEMBERS_DRAIN)
        strcpy(row.note, "drained");
    if (n->role == CLUSTER_MEMBERS_REMOVE)
        row.state = CLUSTER_NODE_REMOVED;
    return row;
}

err_t os_nodes_page(handle_t cluster, uint64_t deadline, uint32_t position, uint32_t *next_out, void *rows_out,
                    uint32_t rows_room, uint32_t *rows_length_out)
{
    struct cluster_node *rows = rows_out;
    uint32_t count = 0;
    for (; position <= CLUSTER_NODES_MAX && count < rows_room / sizeof *rows; position++)
        if (world.nodes[position].exists)
            rows[count++] = row_of(position);
    world.pages_read++;
    *next_out = position;
    *rows_length_out = count * sizeof *rows;
    return E_OK;
}

err_t cluster_all_versions(handle_t service, uint64_t deadline, uint32_t position, uint32_t *next_out,
                           uint32_t *level_out, void *rows_out, uint32_t rows_room, uint32_t *rows_length_out)
{
    struct cluster_version *rows = rows_out;
    uint32_t count = 0;
    for (; position <= CLUSTER_NODES_MAX && count < rows_room / sizeof *rows; position++) {
        const struct mock_node *n = &world.nodes[position];
        const bool is_up = node_is_up(position);
        const uint32_t image = n->image + boots_completed(n);
        if (n->exists)
            rows[count++] = (struct cluster_version){.node = position,
                                                     .level = 7 + image,
                                                     .release = is_up ? SHOAL_RELEASE_OF(0u, 7u) : 0,
                                                     .abi = 2,
                                                     .image = image,
                                                     .role = n->role,
                                                     .joined = is_up};
    }
    *level_out = 8;
    *next_out = position;
    *rows_length_out = count * sizeof *rows;
    return E_OK;
}

err_t shoal_cluster_status(handle_t cluster, uint64_t deadline, struct cluster_status *status_out)
{
    *status_out = (struct cluster_status){.node = world.self, .state = CLUSTER_MEMBER, .quorum = true};
    return E_OK;
}

err_t shoal_node_number(handle_t cluster, uint64_t deadline, const char *word, uint32_t *node_out)
{
    char *end;
    *node_out = (uint32_t)strtoul(word + (strncmp(word, "node", 4) == 0 ? 4 : 0), &end, 10);
    return !*end && node_number_is_valid(*node_out) ? E_OK : E_NOT_FOUND;
}

/* Every seventh request meets another change. */
err_t cluster_members(handle_t service, uint64_t deadline, uint32_t action, uint32_t node, uint32_t *result_out,
                      char *words_out)
{
    static uint32_t requests;
    uint32_t drained = 0;
    *result_out = world.reboots && ++requests % 7 == 0 ? E_BUSY : E_OK;
    sprintf(words_out, "node %u: changed", node);
    if (*result_out)
        return E_OK;
    world.nodes[node].role = action;
    world.nodes[node].is_evicted = false;
    if (action == CLUSTER_MEMBERS_DRAIN && world.on_drain)
        world.on_drain(node);
    for (uint32_t other = 1; other <= CLUSTER_NODES_MAX; other++)
        if (world.nodes[other].role == CLUSTER_MEMBERS_DRAIN)
            drained++;
    world.most_drained = (uint32_t)larger(world.most_drained, drained);
    return E_OK;
}

static bool is_essential(const struct mock_node *n)
{
    return n->votes || n->has_store;
}

err_t cluster_reboot(handle_t service, uint64_t deadline, uint32_t node)
{
    struct mock_node *n = &world.nodes[node];
    uint32_t away = 1;
    if (!node_is_up(node))
        return E_NOT_DELIVERED;
    CHECK(node == world.self || n->role == CLUSTER_MEMBERS_DRAIN);
    CHECK(world.now_ns >= n->busy_until_ns && !world.nodes[world.self].boots);
    for (const struct mock_node *other = world.nodes; other <= world.nodes + CLUSTER_NODES_MAX; other++) {
        const bool is_away = world.now_ns < other->back_ns;
        if (is_away)
            away++;
        CHECK(!is_away || (!is_essential(n) && !is_essential(other)));
        CHECK(!is_essential(n) || !other->has_store || world.now_ns >= other->back_ns + REPAIR_NS);
    }
    n->boots++;
    n->gone_ns = world.now_ns + REBOOT_DELAY_NS;
    n->back_ns = n->never_returns ? UINT64_MAX / 2 : n->gone_ns + BOOT_NS;
    world.most_away = (uint32_t)larger(world.most_away, away);
    world.reboots++;
    world.last_rebooted = node;
    return E_OK;
}

err_t control_storage_read(struct control *c, struct control_storage *out)
{
    if (world.hides_storage)
        return control_fail(c, E_IO, "no report");
    out->status = (struct fs_status){.health = FS_HEALTHY, .replicas = 3};
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        const struct mock_node *n = &world.nodes[node];
        if (!n->has_store)
            continue;
        out->stores[out->status.store_count++] =
            (struct fs_store_row){.node = node, .state = node_is_up(node) ? FS_STORE_UP : FS_STORE_DOWN};
        if (!node_is_up(node))
            out->status.health = FS_DEGRADED;
        else if (world.now_ns >= n->back_ns && world.now_ns < n->back_ns + REPAIR_NS)
            out->status.health = FS_REPAIRING;
    }
    return E_OK;
}

// clang-format off
err_t cluster_versions(handle_t s, uint64_t d, uint32_t *level, void *rows, uint32_t room, uint32_t *bytes) { *level = 8; return E_OK; }
err_t cluster_finalize(handle_t s, uint64_t d) { return E_BUSY; }
err_t cluster_power(handle_t s, uint64_t d, uint32_t node, uint32_t how) { world.nodes[node ? node : world.self].powered_off++; return E_OK; }
err_t cluster_rename(handle_t s, uint64_t d, uint32_t node, const char *name) { return E_OK; }
err_t cluster_get_local(handle_t s, uint64_t d, const char *key, uint64_t *revision, void *value, uint32_t room, uint32_t *bytes) { return E_NOT_FOUND; }
err_t cluster_lock(handle_t s, uint64_t d, uint32_t mode, uint32_t try_only, uint32_t permits, uint64_t delay, uint64_t under, const char *name, const void *value, uint32_t bytes, uint64_t *fence, handle_t *held) { *held = 1; return E_OK; }
err_t shoal_lock(handle_t s, uint64_t d, const char *name, const struct shoal_lock_options *options, struct shoal_hold *hold) { return E_OK; }
err_t shoal_put(handle_t s, uint64_t d, const char *key, const void *value, size_t bytes, uint64_t if_revision, uint64_t *revision) { return E_OK; }
err_t shoal_cluster_permits(handle_t s, uint64_t d, uint32_t *classes, char *prefix) { *classes = CLUSTER_MAY_ADMIN; return E_OK; }
err_t control_storage_keep(struct control *c, uint32_t node) { return E_OK; }
err_t control_storage_release(struct control *c, uint32_t node, enum fs_depart how) { return E_OK; }
const char *control_storage_warning(void) { return NULL; }
const char *control_storage_error_text(err_t err) { return "no replicas"; }
// clang-format on
