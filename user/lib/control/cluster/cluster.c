/* The nodes, their versions, and changes of membership. */
#include "../private.h"

#include <base/try.h>
#include <base/vector.h>
#include <control/cluster.h>
#include <control/health.h>
#include <control/storage.h>
#include <shoal/cluster.h>
#include <shoal/nodes.h>

#define MEMBERS_MS 90000u

static_assert(CLUSTER_MEMBERS_WORDS_MAX < CONTROL_TEXT_BYTES, "the message of cluster.members");

const char *control_waiting_text(const struct cluster_status *s, char text[CONTROL_TEXT_BYTES])
{
    bool stopped = s->reason == CLUSTER_REASON_LOG_OUTDATED || s->reason == CLUSTER_REASON_LOG_MOVED ||
                   s->reason == CLUSTER_REASON_TABLES_DIFFER || s->reason == CLUSTER_REASON_STOPPED ||
                   s->reason == CLUSTER_REASON_SUPERSEDED;
    snprintf(text, CONTROL_TEXT_BYTES, "%s%s", stopped ? "this node is out of service: " : "waiting for ", s->waiting);
    return text;
}

err_t control_level_read(handle_t cluster, uint32_t *level_out)
{
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t bytes;
    return cluster_versions(cluster, DEADLINE_NEVER, level_out, rows, sizeof rows, &bytes);
}

err_t control_require_finalized(struct control *c)
{
    struct cluster_status status;
    if (shoal_cluster_status(c->cluster, DEADLINE_NEVER, &status) || status.reason != CLUSTER_REASON_NOT_FINALIZED)
        return E_OK;
    return control_fail(c, E_NOT_FINALIZED, "an admin must first run `upgrade finalize`; see `status`");
}

static err_t append_versions(struct control_versions *v, const struct cluster_version *page, uint32_t count)
{
    if (!GROW_ARRAY(&v->rows, v->count, count, realloc))
        return E_NO_MEMORY;
    memcpy(v->rows + v->count, page, count * sizeof *v->rows);
    v->count += count;
    return E_OK;
}

err_t control_versions_read(handle_t cluster, struct control_versions *out)
{
    struct cluster_version page[CLUSTER_ALL_VERSIONS_ROWS_MAX / sizeof(struct cluster_version)];
    err_t err = E_OK;
    out->count = 0;
    for (uint32_t position = 0, bytes = 1; !err && bytes && position <= CLUSTER_NODES_MAX;) {
        err =
            cluster_all_versions(cluster, DEADLINE_NEVER, position, &position, &out->level, page, sizeof page, &bytes);
        if (!err && bytes)
            err = append_versions(out, page, bytes / sizeof *page);
    }
    if (err)
        out->count = 0;
    return err;
}

static int compare_with_version(const void *number, const void *row)
{
    const uint32_t wanted = *(const uint32_t *)number, node = ((const struct cluster_version *)row)->node;
    return (wanted > node) - (wanted < node);
}

const struct cluster_version *control_versions_find(const struct control_versions *v, uint32_t node)
{
    return v->count ? bsearch(&node, v->rows, v->count, sizeof *v->rows, compare_with_version) : NULL;
}

const char *control_version_text(const struct cluster_version *row, char text[CONTROL_VERSION_BYTES])
{
    if (!row || !row->release)
        return "-";
    int used = snprintf(text, CONTROL_VERSION_BYTES, "%u.%u", row->release >> 16, row->release & 0xffff);
    if (row->image)
        snprintf(text + used, CONTROL_VERSION_BYTES - (size_t)used, "+%08x", row->image);
    return text;
}

static err_t cluster_result(struct control *c, const char *subject, err_t err)
{
    char text[CONTROL_TEXT_BYTES];
    if (err)
        return control_fail(c, err, "%s: %s", subject, control_error_text(c->cluster, err, text));
    return E_OK;
}

err_t control_nodes_write(struct control *c, struct json *j, const struct node_set *only)
{
    struct control_nodes list = {0};
    struct control_versions versions = {0};
    struct cluster_status status;
    char version[CONTROL_VERSION_BYTES];
    err_t err = shoal_cluster_status(c->cluster, c->deadline, &status);
    if (!err)
        err = control_nodes_read(c->cluster, c->deadline, &list);
    if (err) {
        free(list.rows);
        return cluster_result(c, "the cluster service does not answer", err);
    }
    (void)control_versions_read(c->cluster, &versions);
    control_note_storage(c->cluster, &status, list.rows, list.count);
    json_array(j, NULL);
    for (const struct cluster_node *n = list.rows; n < list.rows + list.count; n++) {
        if (only && !node_set_has(only, n->node))
            continue;
        json_object(j, NULL);
        control_node_json(j, n);
        json_string(j, "version", control_version_text(control_versions_find(&versions, n->node), version));
        json_bool(j, "self", n->node == status.node);
        json_end(j);
    }
    json_end(j);
    free(list.rows);
    free(versions.rows);
    return E_OK;
}

err_t control_node_find(struct control *c, const char *word, uint32_t *node_out)
{
    err_t err = shoal_node_number(c->cluster, c->deadline, word, node_out);
    if (err == E_CONFLICT)
        return control_fail(c, err, "several nodes are named %s; give a number from `nodes`", word);
    if (err)
        return control_fail(c, E_NOT_FOUND, "%s: there is no such node; `nodes` lists them", word);
    return E_OK;
}

err_t control_node_change_unchecked(struct control *c, uint32_t node, enum cluster_members action,
                                    char message_out[CONTROL_TEXT_BYTES])
{
    char number[12];
    uint32_t result = E_OK;
    snprintf(number, sizeof number, "%u", node);
    err_t err = cluster_result(
        c, number, cluster_members(c->cluster, deadline_in(c, MEMBERS_MS), action, node, &result, message_out));
    if (err || !result)
        return err;
    return control_fail(c, result == E_NOT_FOUND ? E_NOT_FOUND : E_CONFLICT, "%s", message_out);
}

err_t control_node_change(struct control *c, const char *word, enum cluster_members action,
                          char message_out[CONTROL_TEXT_BYTES])
{
    uint32_t node;
    TRY(control_node_find(c, word, &node));
    if (action == CLUSTER_MEMBERS_DRAIN || action == CLUSTER_MEMBERS_REMOVE)
        TRY(control_storage_release(c, node, action == CLUSTER_MEMBERS_DRAIN ? FS_DEPART_DRAIN : FS_DEPART_REMOVE));
    return control_node_change_unchecked(c, node, action, message_out);
}
