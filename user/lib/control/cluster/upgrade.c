/* The state of an upgrade, and its last step. */
#include "../private.h"

#include <control/cluster.h>
#include <shoal/cluster.h>
#include <unistd.h>

#define SETTLE_MS 10000u
#define POLL_US   250000u

void control_versions_json(struct json *j, const struct control_versions *v)
{
    char text[CONTROL_VERSION_BYTES];
    json_object(j, NULL);
    json_uint(j, "level", v->level);
    json_array(j, "nodes");
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++) {
        if (row->role == CLUSTER_MEMBERS_REMOVE)
            continue;
        json_object(j, NULL);
        json_uint(j, "node", row->node);
        json_string(j, "version", row->release ? control_version_text(row, text) : NULL);
        json_uint(j, "level", row->level);
        json_uint(j, "abi", row->abi);
        json_bool(j, "ready", row->joined);
        json_bool(j, "drained", row->role == CLUSTER_MEMBERS_DRAIN);
        json_end(j);
    }
    json_end(j);
    json_end(j);
}

static err_t explain_refusal(struct control *c, const struct control_versions *v, uint32_t level)
{
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++)
        if (row->role != CLUSTER_MEMBERS_REMOVE && row->level < level)
            return control_fail(c, E_CONFLICT, "node %u supports only format level %u; upgrade or remove it first",
                                row->node, row->level);
    for (const struct cluster_version *row = v->rows; row < v->rows + v->count; row++)
        if (row->role != CLUSTER_MEMBERS_REMOVE && !row->joined)
            return control_fail(c, E_CONFLICT, "node %u is not ready; repair or remove it first", row->node);
    return control_fail(c, E_CONFLICT, "a membership change is in progress; try again");
}

err_t control_upgrade_finalize(struct control *c, struct control_versions *v)
{
    char text[CONTROL_TEXT_BYTES];
    struct cluster_status status;
    for (uint64_t deadline = deadline_in(c, SETTLE_MS);; usleep(POLL_US)) {
        err_t err = cluster_finalize(c->cluster, DEADLINE_NEVER);
        (void)control_versions_read(c->cluster, v);
        const struct cluster_version *own =
            shoal_cluster_status(c->cluster, DEADLINE_NEVER, &status) ? NULL : control_versions_find(v, status.node);
        if (!err && own && v->level == own->level)
            return E_OK;
        if (err == E_BUSY && own)
            return explain_refusal(c, v, own->level);
        if (!err)
            err = E_UNKNOWN;
        if (err == E_NO_RIGHT || os_deadline_ms(0) >= deadline)
            return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    }
}
