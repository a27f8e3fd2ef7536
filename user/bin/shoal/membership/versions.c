/* Reading and showing the versions of the cluster's nodes. */
#include "versions.h"

#include "../shoal.h"

#include <cli/json.h>
#include <idl/cluster.h>
#include <stdio.h>

const char *version_text(const struct cluster_version *row)
{
    static char text[CONTROL_VERSION_BYTES];
    return control_version_text(row, text);
}

struct node_set versions_with_image(const struct control_versions *v, const struct cluster_version *like)
{
    struct node_set nodes = {0};
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++)
        if (row->release == like->release && row->image == like->image)
            node_set_add(&nodes, row->node);
    return nodes;
}

static void print_numbers(const struct node_set *nodes)
{
    printf("node%s", node_set_count(nodes) > 1 ? "s" : "");
    EACH_NODE_OF (node, nodes)
        printf("%s %u", node == node_set_next(nodes, 0) ? "" : ",", node);
}

void versions_summarize(const struct control_versions *v)
{
    char text[CONTROL_TEXT_BYTES];
    struct node_set shown = {0};
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++) {
        if (!row->release || node_set_has(&shown, row->node))
            continue;
        const struct node_set nodes = versions_with_image(v, row);
        printf("%s%s on ", node_set_is_empty(&shown) ? "versions: " : "; ", version_text(row));
        if (control_nodes_are_many(v->count))
            fputs(control_nodes_text(&nodes, text), stdout);
        else
            print_numbers(&nodes);
        node_set_unite(&shown, &nodes);
    }
    if (!node_set_is_empty(&shown))
        putchar('\n');
}

static void show_table(const struct control_versions *v, bool as_summary)
{
    static const char heading[] = "VERSION        LEVEL  ABI  STATE";
    struct summary summary = {0};
    bool any_newer = false, all_newer = true;
    if (!as_summary)
        printf("NODE  %s\n", heading);
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++) {
        char columns[SUMMARY_COLUMNS_BYTES];
        if (row->role == CLUSTER_MEMBERS_REMOVE)
            continue;
        snprintf(columns, sizeof columns, "%-14s %5u %4u  %s%s", version_text(row), row->level, row->abi,
                 row->joined ? "ready" : "not ready", row->role == CLUSTER_MEMBERS_DRAIN ? ", drained" : "");
        if (as_summary)
            summary_add(&summary, row->node, "", "%s", columns);
        else
            printf("%4u  %s\n", row->node, columns);
        any_newer |= row->level > v->level;
        all_newer &= row->level > v->level;
    }
    if (as_summary)
        summary_print(&summary, heading);
    printf("The cluster is at format level %u.\n", v->level);
    if (any_newer)
        puts(all_newer
                 ? "Run `upgrade finalize` to enable the new level. Until then you can go back to the previous image."
                 : "Some nodes still run the previous image.");
}

int versions_show(const struct listing_format *format)
{
    static struct control_versions v;
    err_t err = control_versions_read(shoal_cluster(), &v);
    if (err)
        return fail("%s", words_for(err));
    if (format->as_json)
        control_versions_json(&(struct json){.out = stdout}, &v);
    else
        show_table(&v, summary_is_wanted(format, v.count));
    return 0;
}
