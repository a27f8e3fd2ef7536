/* What happened, one line of JSON an event, in one order over all nodes: the fields and names that trace validation
 * against etcd's TLA+ specification reads. docs/internals/tool-interfaces.md says what is as there, and what is not. */
#include <unistd.h>

#include "sim.h"

static FILE *out; /* NULL: nobody wants it */

void trace_json_open(const char *path)
{
    out = fopen(path, "w");
    if (out == NULL) {
        perror(path);
        exit(2);
    }
}

void trace_json_close(void)
{
    if (out == NULL)
        return;
    fflush(out);
    if (ftruncate(fileno(out), ftell(out)) != 0) /* the last line may have been taken back */
        perror("the trace");
    fclose(out);
}

#define LOGS_MAX 256u
static uint64_t log_ids[NODES_AT_MOST + 1][LOGS_MAX]; /* by machine, from 1 */

void trace_json_new_log(const struct machine *n)
{
    log_ids[n->number][n->logs % LOGS_MAX] = n->id.log;
}

/* The node's number; with the number of its log behind it once it is not the first. */
static void put_id(struct raft_id id)
{
    uint32_t log = 1;
    while (id.log != 0 && log <= w.nodes[id.node].logs && log_ids[id.node][log % LOGS_MAX] != id.log)
        log++;
    if (log <= 1)
        fprintf(out, "\"%llu\"", (ull)(id.log == 0 ? 0 : id.node));
    else
        fprintf(out, "\"%llu.%u\"", (ull)id.node, log);
}

static void put_half(const struct raft_conf *conf, uint32_t flag)
{
    const char *before = "";
    fprintf(out, "[");
    for (uint32_t i = 0; i < conf->count; i++) {
        if ((conf->members[i].flags & flag) == 0)
            continue;
        fprintf(out, "%s", before);
        put_id(conf->members[i].id);
        before = ",";
    }
    fprintf(out, "]");
}

/* What the events of a node have told so far: what one of them shows is the state between the one before and this. */
static struct told {
    enum raft_role role;
    uint64_t last, commit, stable;
} told[NODES_AT_MOST + 1];

static struct told state_of(const struct machine *n)
{
    const struct raft *r = n->raft;
    return (struct told){r->role, r->last, r->commit, r->stable};
}

/* Up to where the event's own parts come. The log's length is its last index: what a snapshot covers counts. */
static void begin_as(const struct machine *n, const struct told *state, const char *name)
{
    static const char *const roles[] = {"StateFollower", "StateFollower", "StateCandidate", "StateLeader"};
    const struct raft *r = n->raft;
    fprintf(out, "{\"tag\":\"trace\",\"event\":{\"name\":\"%s\",\"nid\":", name);
    put_id(n->id);
    fprintf(out, ",\"role\":\"%s\",\"log\":%llu,\"state\":{\"term\":%llu,\"vote\":", roles[state->role],
            (ull)state->last, (ull)r->term);
    put_id(r->vote);
    fprintf(out, ",\"commit\":%llu},\"conf\":[", (ull)state->commit);
    put_half(&r->conf, RAFT_VOTER);
    fprintf(out, ",");
    put_half(&r->conf, RAFT_VOTER_OLD);
    fprintf(out, "]");
}

static void begin(const struct machine *n, const char *name)
{
    const struct told now = state_of(n);
    begin_as(n, &now, name);
}

static void end(void)
{
    fprintf(out, "}}\n");
}

static void put_simple(const struct machine *n, const struct told *state, const char *name)
{
    begin_as(n, state, name);
    end();
}

static const char *const message_types[RAFT_MSG_TYPES] = {
    [RAFT_MSG_VOTE] = "MsgVote",           [RAFT_MSG_VOTE_REPLY] = "MsgVoteResp",
    [RAFT_MSG_APPEND] = "MsgApp",          [RAFT_MSG_APPEND_REPLY] = "MsgAppResp",
    [RAFT_MSG_HEARTBEAT] = "MsgHeartbeat", [RAFT_MSG_HEARTBEAT_REPLY] = "MsgHeartbeatResp",
    [RAFT_MSG_SNAPSHOT] = "MsgSnap"};
static const char *const message_events[RAFT_MSG_TYPES] = {[RAFT_MSG_VOTE] = "RequestVoteRequest",
                                                           [RAFT_MSG_VOTE_REPLY] = "RequestVoteResponse",
                                                           [RAFT_MSG_APPEND] = "AppendEntriesRequest",
                                                           [RAFT_MSG_APPEND_REPLY] = "AppendEntriesResponse",
                                                           [RAFT_MSG_HEARTBEAT] = "AppendEntriesRequest",
                                                           [RAFT_MSG_HEARTBEAT_REPLY] = "AppendEntriesResponse",
                                                           [RAFT_MSG_SNAPSHOT] = "Snapshot"};

static uint64_t lower(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* A snapshot counts as all entries up to its index. An append tells of nothing committed beyond its own end, and votes,
 * as readers of traces know them, of nothing at all. */
static void put_message(const struct raft_message *m)
{
    bool snapshot = m->type == RAFT_MSG_SNAPSHOT;
    uint64_t entries = snapshot ? m->snapshot->index : m->entry_count;
    bool vote = m->type == RAFT_MSG_VOTE || m->type == RAFT_MSG_VOTE_REPLY;
    uint64_t commit = m->type == RAFT_MSG_APPEND ? lower(m->commit, m->index + entries) : vote ? 0 : m->commit;
    fprintf(out, ",\"msg\":{\"type\":\"%s\",\"term\":%llu,\"from\":", message_types[m->type], (ull)m->term);
    put_id(m->from);
    fprintf(out, ",\"to\":");
    put_id(m->to);
    fprintf(out, ",\"entries\":%llu,\"logTerm\":%llu,\"index\":%llu,\"commit\":%llu", (ull)entries,
            (ull)(snapshot ? 0 : m->log_term), (ull)(snapshot ? 0 : m->index), (ull)commit);
    fprintf(out, ",\"vote\":\"0\",\"reject\":%s,\"rejectHint\":%llu}", m->reject ? "true" : "false", (ull)m->hint);
}

static void put_event(const struct machine *n, const struct told *state, const struct raft_message *m, bool sent)
{
    char name[40];
    snprintf(name, sizeof(name), "%s%s", sent ? "Send" : "Receive", message_events[m->type]);
    begin_as(n, state, name);
    put_message(m);
    end();
}

/* Of the parts of a snapshot one counts: the first when it is sent, the last when it comes. */
static bool is_told(const struct raft_message *m, bool sent)
{
    if (out == NULL || message_types[m->type] == NULL)
        return false;
    return m->type != RAFT_MSG_SNAPSHOT || (sent ? m->offset == 0 : m->offset + m->chunk_bytes == m->snapshot->bytes);
}

static void put_sent(const struct machine *n, const struct raft_message *m)
{
    const struct told now = state_of(n);
    if (is_told(m, true))
        put_event(n, &now, m, true);
}

static long before_message; /* what was told last begins there */

void trace_json_comes(const struct machine *n, const struct raft_message *m)
{
    trace_json_step(n);
    if (out == NULL)
        return;
    before_message = ftell(out);
    if (is_told(m, false) && raft_id_equal(m->to, n->id))
        put_event(n, &told[n->number], m, false);
}

void trace_json_came(const struct machine *n, const struct raft_message *m)
{
    if (out != NULL && m->term > n->raft->term) /* who hears a leader does not listen to it: as if it had been lost */
        fseek(out, before_message, SEEK_SET);
    trace_json_step(n);
}

/* This core sends itself nothing; what it counts of its own stands in the trace as if it did. */
static void put_own(const struct machine *n, const struct told *state, uint32_t type, uint64_t index, bool sent)
{
    struct raft_message m = {.type = type, .from = n->id, .to = n->id, .term = n->raft->term, .index = index};
    put_event(n, state, &m, sent);
}

static void put_changes(const struct raft_conf_change *change)
{
    static const char *const actions[] = {"", "AddNewServer", "AddLearner", "RemoveServer"};
    fprintf(out, ",\"prop\":{\"cc\":{\"changes\":[");
    for (uint32_t i = 0; i < change->count; i++) {
        fprintf(out, "%s{\"action\":\"%s\",\"nid\":", i > 0 ? "," : "", actions[change->changes[i].op]);
        put_id(change->changes[i].id);
        fprintf(out, "}");
    }
    fprintf(out, "]}}");
}

/* A leader has put an entry into its log. Leaving a joint configuration is no change that the events know. */
static void put_appended(const struct machine *n, const struct told *state, uint64_t index)
{
    struct raft_entry entry;
    struct raft_conf_change change = {.count = 0};
    bool known = raft_entry_at(n->raft, index, &entry);
    bool conf = known && entry.type == RAFT_ENTRY_CONF &&
                raft_conf_change_decode(entry.data, entry.length, &change) == E_OK && change.count > 0;
    begin_as(n, state, conf ? "ChangeConf" : "Replicate");
    if (conf)
        put_changes(&change);
    end();
}

/* What the core did since it was looked at last, in the order in which it does it. */
void trace_json_step(const struct machine *n)
{
    static const char *const becomes[] = {"BecomeFollower", NULL, "BecomeCandidate", "BecomeLeader"};
    const struct told now = state_of(n);
    struct told *t = &told[n->number];
    if (out == NULL)
        return;
    bool shown =
        now.role != t->role && becomes[now.role] != NULL && !(now.role == RAFT_FOLLOWER && t->role < RAFT_CANDIDATE);
    t->role = now.role;
    if (shown)
        put_simple(n, t, becomes[now.role]);
    if (shown && now.role == RAFT_LEADER)
        t->stable = now.stable;
    while (now.role == RAFT_LEADER && t->last < now.last) {
        t->last++;
        put_appended(n, t, t->last);
    }
    if (now.role == RAFT_LEADER && now.stable > t->stable)
        put_own(n, t, RAFT_MSG_APPEND_REPLY, now.stable, false);
    if (now.role == RAFT_LEADER && now.commit > t->commit)
        put_simple(n, &now, "Commit");
    *t = now;
}

static bool wants_votes(const struct raft_update *u)
{
    return u->message_count > 0 && u->messages[0].type == RAFT_MSG_VOTE;
}

/* All that it sends, then that it is ready, which is when messages leave and what it has is durable. */
void trace_json_update(const struct machine *n, const struct raft_update *u)
{
    const struct told now = state_of(n);
    if (out == NULL || (u->message_count == 0 && u->persist.id == 0 && u->apply.first == 0))
        return;
    if (wants_votes(u))
        put_own(n, &now, RAFT_MSG_VOTE_REPLY, 0, true);
    if (now.role == RAFT_LEADER && u->persist.first != 0)
        put_own(n, &now, RAFT_MSG_APPEND_REPLY, u->persist.last, true);
    for (uint32_t i = 0; i < u->message_count; i++)
        put_sent(n, &u->messages[i]);
    put_simple(n, &now, "Ready");
    if (wants_votes(u))
        put_own(n, &now, RAFT_MSG_VOTE_REPLY, 0, false);
}

void trace_json_start(const struct machine *n)
{
    told[n->number] = state_of(n);
    if (out != NULL)
        put_simple(n, &told[n->number], "InitState");
}

void trace_json_conf(const struct machine *n)
{
    if (out == NULL || n->raft->conf.count == 0)
        return;
    begin(n, "ApplyConfChange");
    fprintf(out, ",\"prop\":{\"cc\":{\"newconf\":");
    put_half(&n->raft->conf, RAFT_VOTER);
    fprintf(out, "}}");
    end();
}
