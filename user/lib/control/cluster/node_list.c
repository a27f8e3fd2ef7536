/* The list of the nodes, and sets of them as text. */
#include "../private.h"

#include <base/vector.h>
#include <control/cluster.h>
#include <control/nodes.h>
#include <os/nodes.h>

#define PAGE_ROWS (CLUSTER_ALL_NODES_ROWS_MAX / sizeof(struct cluster_node))

static err_t append(struct control_nodes *list, const struct cluster_node *page, uint32_t count)
{
    if (!GROW_ARRAY(&list->rows, list->count, count, realloc))
        return E_NO_MEMORY;
    memcpy(list->rows + list->count, page, count * sizeof *list->rows);
    list->count += count;
    return E_OK;
}

err_t control_nodes_read(handle_t cluster, uint64_t deadline, struct control_nodes *list)
{
    struct cluster_node page[PAGE_ROWS];
    uint32_t position = 0, bytes;
    err_t err;
    list->count = 0;
    for (;;) {
        err = os_nodes_page(cluster, deadline, position, &position, page, sizeof page, &bytes);
        if (err || !bytes)
            break;
        err = append(list, page, bytes / sizeof *page);
        if (err)
            break;
    }
    if (err)
        list->count = 0;
    return err;
}

static int compare_with_row(const void *number, const void *row)
{
    const uint32_t wanted = *(const uint32_t *)number, node = ((const struct cluster_node *)row)->node;
    return (wanted > node) - (wanted < node);
}

struct cluster_node *control_nodes_find(const struct control_nodes *list, uint32_t node)
{
    return list->count ? bsearch(&node, list->rows, list->count, sizeof *list->rows, compare_with_row) : NULL;
}

err_t control_node_read(handle_t cluster, uint64_t deadline, uint32_t node, struct cluster_node *out)
{
    struct cluster_node page[PAGE_ROWS];
    uint32_t next, bytes;
    const err_t err = os_nodes_page(cluster, deadline, node, &next, page, sizeof page, &bytes);
    if (err)
        return err;
    if (!bytes || page[0].node != node)
        return E_NOT_FOUND;
    *out = page[0];
    return E_OK;
}

/* ---- sets ---- */

const char *control_nodes_text(const struct node_set *set, char text[CONTROL_TEXT_BYTES])
{
    char ranges[SCHED_NODE_RANGES_BYTES];
    const uint32_t count = node_set_count(set);
    sched_node_ranges_write(set, ranges);
    if (snprintf(text, CONTROL_TEXT_BYTES, "node%s %s", count == 1 ? "" : "s", ranges) < (int)CONTROL_TEXT_BYTES)
        return text;
    struct node_set shown = {0};
    text[CONTROL_TEXT_BYTES - sizeof " and 1000 more"] = 0;
    char *end = strrchr(text, ',');
    *end = 0;
    sched_node_ranges_read(text + strlen("nodes "), &shown);
    sprintf(end, " and %u more", count - node_set_count(&shown));
    return text;
}

static bool is_range(const char *word, unsigned long *first_out, unsigned long *last_out)
{
    static const char digits[] = "0123456789";
    const char *dash = word + strspn(word, digits);
    if (dash == word || *dash != '-' || !dash[1] || dash[1 + strspn(dash + 1, digits)])
        return false;
    *first_out = strtoul(word, NULL, 10);
    *last_out = strtoul(dash + 1, NULL, 10);
    return true;
}

/* A node can have a name that looks like a range, and the name counts first. `list` is read on first use. */
static err_t add_word(struct control *c, const char *word, struct control_nodes *list, struct node_set *set)
{
    char text[CONTROL_TEXT_BYTES];
    unsigned long first, last;
    uint32_t node, found = 0;
    err_t err = control_node_find(c, word, &node);
    if (!err)
        node_set_add(set, node);
    if (err != E_NOT_FOUND || !is_range(word, &first, &last))
        return err;
    if (!list->count) {
        err = control_nodes_read(c->cluster, c->deadline, list);
        if (err)
            return control_fail(c, err, "cannot list the nodes: %s", control_error_text(c->cluster, err, text));
    }
    for (const struct cluster_node *n = list->rows; n < list->rows + list->count; n++) {
        if (n->node >= first && n->node <= last && n->state != CLUSTER_NODE_REMOVED) {
            node_set_add(set, n->node);
            found++;
        }
    }
    if (found)
        return E_OK;
    return control_fail(c, E_NOT_FOUND, "%s: no member is in this range; `nodes` lists them", word);
}

err_t control_node_set_parse(struct control *c, const char *text, struct node_set *set)
{
    struct control_nodes list = {0};
    char *copy = strdup(text), *rest = copy;
    err_t err = E_OK;
    if (!copy)
        err = control_fail(c, E_NO_MEMORY, "out of memory");
    while (!err && rest)
        err = add_word(c, strsep(&rest, ","), &list, set);
    free(copy);
    free(list.rows);
    return err;
}
