#include <abi/cluster.h>
#include <base/ascii_compare.h>
#include <base/mem.h>
#include <idl/cluster.h>
#include <os/hosts.h>
#include <os/nodes.h>
#include <os/startup.h>

struct search {
    const char *name; /* NULL: by address */
    uint32_t ipv4;
    bool found;
    char found_name[NODE_HOST_NAME_BYTES];
};

bool os_host_shorten(const char *name, char short_out[HOST_NAME_BYTES])
{
    const size_t suffix = strlen("." CLUSTER_DOMAIN);
    size_t length = 0;
    for (; name[length] && length + 1 < HOST_NAME_BYTES; length++)
        short_out[length] = name[length];
    if (length > 1 && name[length - 1] == '.')
        length--;
    short_out[length] = 0;
    if (length <= suffix || !ascii_same_in_any_case(short_out + length - suffix, "." CLUSTER_DOMAIN))
        return false;
    short_out[length - suffix] = 0;
    return true;
}

/* Leaves out nodes without an address. */
static err_t each_node(uint64_t deadline, void (*visit)(const struct cluster_node *node, void *context), void *context)
{
    struct cluster_node rows[CLUSTER_NODES_ROWS_MAX / sizeof(struct cluster_node)];
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    if (!cluster)
        return E_NOT_FOUND;
    for (uint32_t position = 0, next = 0, bytes = 0;; position = next) {
        const err_t err = os_nodes_page(cluster, deadline, position, &next, rows, sizeof rows, &bytes);
        for (uint32_t i = 0; !err && i < bytes / sizeof rows[0]; i++)
            if (rows[i].ipv4)
                visit(&rows[i], context);
        if (err || !bytes || next <= position)
            return err;
    }
}

static void compare(const struct cluster_node *node, void *context)
{
    struct search *s = context;
    char name[NODE_HOST_NAME_BYTES] = "";
    static_assert(sizeof name > sizeof node->name, "room for a final 0");
    memcpy(name, node->name, sizeof node->name);
    if (!name[0] || (s->name ? !ascii_same_in_any_case(name, s->name) : node->ipv4 != s->ipv4))
        return;
    const bool is_exact = s->name && strcmp(name, s->name) == 0 && strcmp(s->found_name, s->name) != 0;
    if (s->found && !is_exact)
        return;
    s->found = true;
    s->ipv4 = node->ipv4;
    memcpy(s->found_name, name, sizeof name);
}

bool os_node_address(const char *name, uint32_t *ipv4_out)
{
    struct search s = {.name = name};
    (void)each_node(DEADLINE_NEVER, compare, &s);
    *ipv4_out = s.ipv4;
    return s.found;
}

bool os_node_host_name(uint32_t ipv4, char name_out[NODE_HOST_NAME_BYTES])
{
    struct search s = {.ipv4 = ipv4};
    (void)each_node(DEADLINE_NEVER, compare, &s);
    memcpy(name_out, s.found_name, sizeof s.found_name);
    return s.found;
}

struct address_search {
    const uint32_t *nodes;
    uint32_t count, *ipv4;
};

static void note_address(const struct cluster_node *node, void *context)
{
    const struct address_search *s = context;
    for (uint32_t i = 0; i < s->count; i++)
        if (s->nodes[i] == node->node)
            s->ipv4[i] = node->ipv4;
}

err_t os_node_addresses(uint64_t deadline, const uint32_t *nodes, uint32_t count, uint32_t *ipv4_out)
{
    memset(ipv4_out, 0, count * sizeof *ipv4_out);
    return each_node(deadline, note_address, &(struct address_search){nodes, count, ipv4_out});
}
