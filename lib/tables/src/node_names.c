/* The names of nodes. Below level 4 a node has the name that it last joined with. From level 4 on:
 *   - No node takes a name that another member has. It keeps its own; a new node is called nodeN.
 *   - An operator's name stays until the node joins with a name other than the one before.
 *   - A generated name, as a node has when its settings are lost, replaces none. */
#include "state.h"

struct node_name {
    char text[32]; /* padded with zeros */
};

static struct node_name name_of(struct tables_text text)
{
    struct node_name name = {{0}};
    for (uint32_t i = 0; i < text.bytes && ((const char *)text.at)[i]; i++)
        name.text[i] = ((const char *)text.at)[i];
    return name;
}

static bool is(const char text[32], const struct node_name *name)
{
    return memcmp(text, name->text, sizeof(name->text)) == 0;
}

bool node_names_equal(const struct tables_node *node, struct tables_text text)
{
    const struct node_name name = name_of(text);
    return is(node->name, &name);
}

static bool is_taken(const struct tables *t, const struct tables_node *node, const struct node_name *name)
{
    EACH_NODE_ROW (other, t) {
        if (other != node && other->wish != TABLES_WISH_REMOVED && is(other->name, name))
            return true;
    }
    return false;
}

static struct node_name numbered(uint32_t number)
{
    struct node_name name = {"node"};
    char *at = name.text + 4;
    for (uint32_t unit = 1000; unit; unit /= 10) {
        if (number >= unit)
            *at++ = (char)('0' + number / unit % 10);
    }
    return name;
}

static bool is_digit_of(char c, bool hex)
{
    return (c >= '0' && c <= '9') || (hex && c >= 'a' && c <= 'f');
}

/* The prefix and then `least` or more digits. */
static bool has_form(const struct node_name *name, const char *prefix, size_t least, bool hex)
{
    const size_t start = strlen(prefix);
    size_t end = start;
    while (is_digit_of(name->text[end], hex))
        end++;
    return memcmp(name->text, prefix, start) == 0 && !name->text[end] && end - start >= least;
}

/* By the kernel from a MAC address, or by the PXE server for a machine that it takes for a new one. */
static bool is_generated(const struct node_name *name, uint32_t number)
{
    const struct node_name own = numbered(number);
    return has_form(name, "node-", 6, true) || has_form(name, "machine", 1, false) ||
           (has_form(name, "node", 1, false) && !is(own.text, name));
}

static void set(struct tables_node *node, struct node_name name, struct node_name asked, bool renamed)
{
    ASSERT(!name.text[sizeof name.text - 1] && !asked.text[sizeof asked.text - 1]);
    const bool differs = asked.text[0] && !is(name.text, &asked);
    memcpy(node->name, name.text, sizeof(node->name));
    memcpy(node->asked_name, (differs ? asked : (struct node_name){{0}}).text, sizeof(node->asked_name));
    node->renamed = differs && renamed;
}

static struct node_name stored(const char text[32])
{
    return name_of((struct tables_text){text, 31});
}

/* Another node may be called nodeN: then a suffix tells them apart. */
static struct node_name substitute(const struct tables *t, const struct tables_node *node)
{
    struct node_name name = numbered(node->number);
    char *suffix = name.text + strlen(name.text);
    for (uint32_t i = 0; is_taken(t, node, &name); i++) {
        ASSERT(i < CLUSTER_NODES_MAX); /* each name that is taken belongs to another node */
        suffix[0] = (char)('a' + i / 26);
        suffix[1] = (char)('a' + i % 26);
    }
    return name;
}

void node_names_join(const struct tables *t, struct tables_node *node, struct tables_text text)
{
    const struct node_name asked = name_of(text);
    const bool has_name = node->name[0], as_before = is(node->asked_name, &asked);
    if (t->level < LEVEL_NODE_NAMES || !asked.text[0] || is(node->name, &asked))
        set(node, asked, asked, false);
    else if (has_name && (as_before ? node->renamed : is_generated(&asked, node->number)))
        return;
    else if (is_taken(t, node, &asked))
        set(node, has_name ? stored(node->name) : substitute(t, node), asked, false);
    else
        set(node, asked, asked, false);
}

void node_names_apply_rename(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    struct tables_node *node = nodes_row(t, op->node_rename.node);
    const struct node_name name = name_of(op->node_rename.name);
    if (!node)
        result->err = E_NOT_FOUND;
    else if (!name.text[0])
        result->err = E_INVALID;
    else
        result->err = is_taken(t, node, &name) ? E_EXISTS : E_OK;
    if (result->err)
        return;
    set(node, name, stored(node->asked_name[0] ? node->asked_name : node->name), true);
    nodes_changed(t, node);
    nodes_find_namesakes(t, node);
}
