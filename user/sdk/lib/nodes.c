#include "private.h"

#include <os/nodes.h>
#include <shoal/nodes.h>

#define NODES_PAGE   (CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node))
#define NODE_REMOVED 3u /* cluster_node.state */

/* `visit` returns whether to go on. */
static err_t each_node(handle_t cluster, uint64_t deadline, bool (*visit)(const struct cluster_node *, void *),
                       void *context)
{
    struct cluster_node page[NODES_PAGE];
    uint32_t position = 0, next = 0, length = 0;
    do {
        position = next;
        err_t err = read_result(os_nodes_page(cluster, deadline, position, &next, page, sizeof page, &length));
        if (err)
            return err;
        for (uint32_t i = 0; i < length / sizeof page[0]; i++)
            if (!visit(&page[i], context))
                return E_OK;
    } while (length > 0 && next > position);
    return E_OK;
}

struct listing {
    struct cluster_node *rows;
    uint32_t room, count;
};

static bool keep_row(const struct cluster_node *row, void *context)
{
    struct listing *listing = context;
    if (listing->count < listing->room)
        listing->rows[listing->count++] = *row;
    return listing->count < listing->room;
}

err_t shoal_nodes(handle_t cluster, uint64_t deadline, struct cluster_node *rows, uint32_t room, uint32_t *count_out)
{
    struct listing listing = {rows, room, 0};
    const err_t err = each_node(cluster, deadline, keep_row, &listing);
    *count_out = err ? 0 : listing.count;
    return err;
}

static bool is_number(const char *word, uint32_t *out)
{
    uint32_t number = 0;
    for (; *word >= '0' && *word <= '9' && number <= CLUSTER_NODES_MAX; word++)
        number = number * 10 + (uint32_t)(*word - '0');
    *out = number;
    return !*word && node_number_is_valid(number);
}

struct naming {
    const char *name;
    uint32_t node, members;
};

static bool compare_name(const struct cluster_node *row, void *context)
{
    struct naming *naming = context;
    if (strncmp(row->name, naming->name, sizeof row->name) != 0)
        return true;
    if (row->state != NODE_REMOVED)
        naming->members++;
    if (!naming->node || row->state != NODE_REMOVED)
        naming->node = row->node;
    return true;
}

err_t shoal_node_number(handle_t cluster, uint64_t deadline, const char *word, uint32_t *node_out)
{
    struct naming naming = {.name = word};
    if (is_number(word, node_out))
        return E_OK;
    const err_t err = each_node(cluster, deadline, compare_name, &naming);
    *node_out = 0;
    if (!err && naming.members > 1)
        return E_CONFLICT;
    if (!err && naming.node) {
        *node_out = naming.node;
        return E_OK;
    }
    if (strncmp(word, "node", 4) == 0 && is_number(word + 4, node_out))
        return E_OK;
    *node_out = 0;
    return err ? err : E_NOT_FOUND;
}
