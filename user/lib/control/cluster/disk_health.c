#include "../private.h"

#include <base/vector.h>
#include <control/disk_health.h>
#include <control/encryption.h>
#include <control/node.h>

enum { ANSWER_MS = 1000 };

struct node_disks {
    uint32_t node, count;
    struct disk_health *rows;
    uint8_t encryption[NODE_DISKS_MAX]; /* enum partition_state */
    uint32_t encryption_count;
};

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

static void write_disk(struct json *j, const struct node_disks *d, uint32_t index)
{
    const struct disk_health *health = &d->rows[index];
    char name[16];
    snprintf(name, sizeof name, "disk%u", index);
    json_object(j, NULL);
    json_uint(j, "node", d->node);
    json_string(j, "name", name);
    JSON_FIELD(j, "serial", health->serial);
    JSON_FIELD(j, "model", health->model);
    control_disk_health_json(j, health);
    if (index < d->encryption_count)
        json_string(j, "encryption", control_encryption_text(d->encryption[index]));
    else
        json_null(j, "encryption");
    json_end(j);
}

static err_t keep_disks(struct node_disks *d, const struct disk_health *page, uint32_t count)
{
    if (!GROW_ARRAY(&d->rows, d->count, count, realloc))
        return E_NO_MEMORY;
    memcpy(d->rows + d->count, page, count * sizeof *d->rows);
    d->count += count;
    return E_OK;
}

static err_t read_encryption(const struct control *c, struct node_disks *d)
{
    struct control_encryption *read = malloc(sizeof *read);
    if (!read)
        return E_NO_MEMORY;
    if (control_encryption_read(c, d->node, read) == E_OK)
        for (; d->encryption_count < read->count; d->encryption_count++)
            d->encryption[d->encryption_count] = (uint8_t)control_encryption_state(&read->disks[d->encryption_count]);
    free(read);
    return E_OK;
}

static err_t read_disks(const struct control *c, struct node_disks *d)
{
    struct disk_health page[NODE_DISKS_ROWS_MAX / sizeof(struct disk_health)];
    handle_t server;
    err_t err = cluster_node_service(c->cluster, deadline_in(c, ANSWER_MS), d->node, NODE_OFFER, &server);
    if (err)
        return err;
    for (uint32_t bytes = sizeof page; !err && bytes == sizeof page && d->count < NODE_DISKS_MAX;) {
        err = node_disks(server, deadline_in(c, ANSWER_MS), d->count, page, sizeof page, &bytes);
        if (!err && bytes >= sizeof *page)
            err = keep_disks(d, page, bytes / sizeof *page);
    }
    os_handle_close(server);
    if (err || !d->count)
        return err;
    return read_encryption(c, d);
}

static void write_disks(struct json *j, const struct node_disks *d)
{
    for (uint32_t index = 0; index < d->count; index++)
        write_disk(j, d, index);
}

err_t control_node_disks_write(struct control *c, struct json *j, uint32_t node)
{
    struct node_disks disks = {.node = node};
    const err_t err = read_disks(c, &disks);
    write_disks(j, &disks);
    free(disks.rows);
    return err;
}

/* A silent node is left out, but a list that is short for lack of memory would hide warnings. */
static err_t ask_for_disks(struct control *c, uint32_t index, void *all)
{
    const err_t err = read_disks(c, (struct node_disks *)all + index);
    if (err == E_NO_MEMORY)
        return control_fail(c, err, "out of memory");
    return E_OK;
}

static err_t gather_disks(struct control *c, struct json *j, const struct node_set *asked)
{
    struct node_disks *all = calloc(node_set_count(asked) + 1, sizeof *all);
    uint32_t count = 0;
    if (!all)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    EACH_NODE_OF (node, asked)
        all[count++].node = node;
    const err_t err = control_ask_each(c, count, ask_for_disks, all);
    json_array(j, NULL);
    for (uint32_t i = 0; i < count; i++) {
        write_disks(j, &all[i]);
        free(all[i].rows);
    }
    json_end(j);
    free(all);
    return err;
}

err_t control_disks_write(struct control *c, struct json *j, const struct node_set *only)
{
    struct control_nodes list = {0};
    struct node_set asked = {0};
    const err_t err = control_nodes_read(c->cluster, c->deadline, &list);
    for (const struct cluster_node *n = list.rows; n < list.rows + list.count; n++)
        if (n->state == CLUSTER_NODE_UP && (!only || node_set_has(only, n->node)))
            node_set_add(&asked, n->node);
    free(list.rows);
    if (err == E_NO_MEMORY)
        return control_fail(c, err, "out of memory");
    return gather_disks(c, j, &asked);
}
