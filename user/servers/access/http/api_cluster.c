/* /healthz, /v1/status, /v1/nodes and /v1/fs. */
#include "access.h"
#include "connection.h"
#include "http.h"

#include <arpa/inet.h>
#include <idl/cluster.h>
#include <shoal/nodes.h>
#include <string.h>

#define JSON_FIELD(j, key, field) json_text(j, key, field, strnlen(field, sizeof(field)))

void api_health(struct exchange *x)
{
    bool quorum = has_quorum();
    x->status = quorum ? 200 : 503;
    x->type = TYPE_TEXT;
    fputs(quorum ? "ok\n" : "no quorum\n", x->json.out);
}

void api_status(struct exchange *x)
{
    static const char *const roles[] = {"none", "learner", "follower", "candidate", "leader"};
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
    json_object(j, "raft");
    json_string(j, "role", roles[s.role < COUNT_OF(roles) ? s.role : 0]);
    json_uint(j, "leader", s.leader);
    json_uint(j, "term", s.term);
    json_uint(j, "commit_index", s.commit);
    json_uint(j, "applied_index", s.applied);
    json_uint(j, "durable_index", s.durable_index);
    json_end(j);
    json_end(j);
}

static void write_node(struct json *j, const struct cluster_node *node)
{
    static const char *const states[] = {"unknown", "up", "down", "removed", "refused"};
    char address[ADDRESS_TEXT_BYTES];
    json_object(j, NULL);
    json_uint(j, "node", node->node);
    JSON_FIELD(j, "name", node->name);
    json_string(j, "address", node->ipv4 ? address_text(ntohl(node->ipv4), address) : "");
    json_string(j, "state", states[node->state < COUNT_OF(states) ? node->state : 0]);
    json_bool(j, "leader", node->leader);
    json_bool(j, "voter", node->voter);
    json_bool(j, "durable", node->durable);
    json_uint(j, "cpus", node->cpus);
    json_uint(j, "busy_percent", node->busy_percent);
    json_uint(j, "free_bytes", node->free_bytes);
    json_uint(j, "processes", node->running);
    JSON_FIELD(j, "note", node->note);
    json_end(j);
}

void api_nodes(struct exchange *x)
{
    struct cluster_node nodes[NODES_MAX];
    uint32_t count;
    if (!succeeded(x, shoal_nodes(x->cluster, api_deadline(), nodes, NODES_MAX, &count)))
        return;
    json_array(&x->json, NULL);
    for (uint32_t i = 0; i < count; i++)
        write_node(&x->json, &nodes[i]);
    json_end(&x->json);
}

static void change_membership(struct exchange *x, enum cluster_members action)
{
    char message[CLUSTER_MEMBERS_WORDS_MAX + 1];
    uint32_t node, result;
    if (!succeeded(x, shoal_node_number(x->cluster, api_deadline(), x->name, &node)) ||
        !succeeded(x, cluster_members(x->cluster, shoal_in_ms(WAIT_MS_MAX), action, node, &result, message)))
        return;
    if (result) {
        refuse(x, result == E_NOT_FOUND ? 404 : 409, "%s", message);
        return;
    }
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

void api_fs(struct exchange *x)
{
    command_run(x, (char *[]){"/bin/fs", "status", "--json", NULL}, "", x->json.out);
}
