/* The cluster's state as JSON. */
#include <control/cluster.h>

static const struct control_reason reasons[] = {
#define REASON(name, number, code, advice) [number] = {code, advice},
#include "../../../../abi/cluster_reasons.def"
#undef REASON
};

struct control_reason control_reason_of(const struct cluster_status *s)
{
    return s->reason < sizeof reasons / sizeof reasons[0] ? reasons[s->reason] : (struct control_reason){"unknown", ""};
}

static void refused_frames_json(struct json *j, const struct cluster_status *s)
{
    json_object(j, "frames_refused");
    json_uint(j, "wrong_key", s->frames_wrong_key);
    json_uint(j, "replayed", s->frames_replayed);
    json_uint(j, "damaged", s->frames_damaged);
    json_uint(j, "foreign", s->frames_foreign);
    json_uint(j, "dropped_key", s->frames_old_key);
    json_uint(j, "excess", s->frames_excess);
    json_uint(j, "false_log", s->frames_false_log);
    json_end(j);
}

void control_status_json(struct json *j, const char *key, const struct cluster_status *s)
{
    static const char *const states[] = {"local", "log", "link", "join", "genesis", "follow", "member"};
    static const char *const roles[] = {"none", "learner", "follower", "candidate", "leader"};
    char id[33];
    snprintf(id, sizeof id, "%016llx%016llx", (unsigned long long)s->cluster_id[0],
             (unsigned long long)s->cluster_id[1]);
    json_object(j, key);
    JSON_FIELD(j, "name", s->cluster_name);
    json_string(j, "id", s->cluster_id[0] | s->cluster_id[1] ? id : NULL);
    json_uint(j, "node", s->node);
    json_string(j, "state", WORD_OF(states, s->state));
    json_string(j, "reason", control_reason_of(s).code);
    JSON_FIELD(j, "waiting", s->waiting);
    json_string(j, "role", WORD_OF(roles, s->role));
    json_bool(j, "voter", s->voter);
    json_bool(j, "durable", s->durable);
    json_bool(j, "quorum", s->quorum);
    json_bool(j, "can_commit", s->quorum && !s->cannot_commit);
    json_bool(j, "log_failing", s->log_failing);
    json_uint(j, "leader", s->leader);
    json_uint(j, "term", s->term);
    json_uint(j, "last_index", s->last_index);
    json_uint(j, "durable_index", s->durable_index);
    json_uint(j, "commit_index", s->commit);
    json_uint(j, "applied_index", s->applied);
    json_uint(j, "nodes_known", s->nodes_known);
    json_uint(j, "nodes_up", s->nodes_up);
    refused_frames_json(j, s);
    json_end(j);
}

void control_node_json(struct json *j, const struct cluster_node *n)
{
    const char *const states[] = {"unknown", "up", "down", "removed", "refused"};
    const uint8_t *ip = (const uint8_t *)&n->ipv4; /* network order */
    char address[16] = "";
    if (n->ipv4)
        snprintf(address, sizeof address, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
    json_uint(j, "node", n->node);
    JSON_FIELD(j, "name", n->name);
    json_string(j, "state", WORD_OF(states, n->state));
    json_bool(j, "leader", n->leader);
    json_bool(j, "voter", n->voter);
    json_bool(j, "durable", n->durable);
    json_bool(j, "log_failing", n->log_failing);
    json_bool(j, "drained", CLUSTER_NOTE_IS(n, CLUSTER_NOTE_DRAINED));
    json_string(j, "address", address);
    json_uint(j, "cpus", n->cpus);
    if (n->last_heard_ns != UINT64_MAX)
        json_uint(j, "last_heard_ms", n->last_heard_ns / 1000000);
    json_uint(j, "free_bytes", n->free_bytes);
    json_uint(j, "busy_percent", n->busy_percent);
    json_uint(j, "processes", n->running);
    JSON_FIELD(j, "note", n->note);
}
