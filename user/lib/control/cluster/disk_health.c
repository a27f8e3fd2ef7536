#include "../private.h"

#include <control/disk_health.h>
#include <control/node.h>
#include <shoal/nodes.h>

enum { ANSWER_MS = 1000, NODE_UP = 1 };

const char *control_disk_health_text(const struct disk_health *health)
{
    if (health->warnings)
        return "warning";
    return health->has_verdict ? "ok" : "unknown";
}

void control_disk_health_json(struct json *j, const struct disk_health *health)
{
    static const char *const keys[DISK_FIGURES] = {"temperature_celsius", "wear_percent", "media_errors",
                                                   "power_on_hours"};
    json_string(j, "health", control_disk_health_text(health));
    JSON_FIELD(j, "warning", health->warning_text);
    for (uint32_t figure = 0; figure < DISK_FIGURES; figure++) {
        if (health->known >> figure & 1)
            json_int(j, keys[figure], health->figures[figure]);
        else
            json_null(j, keys[figure]);
    }
}

static void write_disk(struct json *j, uint32_t node, uint32_t index, const struct disk_health *health)
{
    char name[16];
    snprintf(name, sizeof name, "disk%u", index);
    json_object(j, NULL);
    json_uint(j, "node", node);
    json_string(j, "name", name);
    JSON_FIELD(j, "serial", health->serial);
    JSON_FIELD(j, "model", health->model);
    control_disk_health_json(j, health);
    json_end(j);
}

err_t control_node_disks_write(struct control *c, struct json *j, uint32_t node)
{
    struct disk_health rows[NODE_DISKS_ROWS_MAX / sizeof(struct disk_health)];
    handle_t server;
    err_t err = cluster_node_service(c->cluster, deadline_in(c, ANSWER_MS), node, NODE_OFFER, &server);
    if (err)
        return err;
    for (uint32_t index = 0, bytes = sizeof rows; !err && bytes == sizeof rows && index < NODE_DISKS_MAX;) {
        err = node_disks(server, deadline_in(c, ANSWER_MS), index, rows, sizeof rows, &bytes);
        for (size_t i = 0; !err && i < bytes / sizeof *rows; i++)
            write_disk(j, node, index++, &rows[i]);
    }
    os_handle_close(server);
    return err;
}

void control_disks_write(struct control *c, struct json *j)
{
    struct cluster_node nodes[NODES_MAX];
    uint32_t count = 0;
    (void)shoal_nodes(c->cluster, c->deadline, nodes, NODES_MAX, &count);
    json_array(j, NULL);
    for (const struct cluster_node *n = nodes; n < nodes + count; n++)
        if (n->node && n->state == NODE_UP)
            (void)control_node_disks_write(c, j, n->node);
    json_end(j);
}
