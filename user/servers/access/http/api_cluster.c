/* /healthz, /v1/status, /v1/nodes and /v1/fs. */
#include "http.h"

#include <control/cluster.h>
#include <control/storage.h>
#include <stdlib.h>

void api_health(struct exchange *x)
{
    bool quorum = has_quorum();
    x->status = quorum ? 200 : 503;
    x->type = TYPE_TEXT;
    fputs(quorum ? "ok\n" : "no quorum\n", x->json.out);
}

void api_status(struct exchange *x)
{
    struct cluster_status s;
    struct json *j = &x->json;
    if (!succeeded(x, shoal_cluster_status(x->cluster, api_deadline(), &s)))
        return;
    json_object(j, NULL);
    JSON_FIELD(j, "cluster", s.cluster_name);
    json_uint(j, "node", s.node);
    json_bool(j, "quorum", s.quorum);
    JSON_FIELD(j, "waiting_for", s.waiting);
    json_string(j, "token_role", role_name(x->role));
    control_status_json(j, "raft", &s);
    json_end(j);
}

void api_nodes(struct exchange *x)
{
    controlled(x, control_nodes_write(&x->control, &x->json, CONTROL_API));
}

static void change_membership(struct exchange *x, enum cluster_members action)
{
    char message[CONTROL_TEXT_BYTES];
    x->control.deadline = shoal_in_ms(WAIT_MS_MAX);
    if (!controlled(x, control_node_change(&x->control, x->name, action, message)))
        return;
    json_object(&x->json, NULL);
    json_string(&x->json, "message", message);
    json_end(&x->json);
}

void api_node_drain(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_DRAIN);
}

void api_node_resume(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_ADD);
}

void api_node_promote(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_PROMOTE);
}

void api_node_demote(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_DEMOTE);
}

void api_node_remove(struct exchange *x)
{
    change_membership(x, CLUSTER_MEMBERS_REMOVE);
}

void api_fs(struct exchange *x)
{
    struct control_storage *storage = malloc(sizeof *storage);
    if (!storage)
        succeeded(x, E_NO_MEMORY);
    else if (controlled(x, control_storage_read(&x->control, storage)))
        control_storage_json(&x->json, storage);
    free(storage);
}
