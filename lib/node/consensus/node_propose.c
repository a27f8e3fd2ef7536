/* Proposals of this node's own: kept until applied, sent to whoever leads, and sent again when the leader changes. The
 * sequence in each makes that harmless. */
#include "../node_state.h"

#define NO_SEQUENCE   UINT64_MAX    /* of a release that waits to propose its next slice */
#define BACKLOG_BYTES (32ull << 20) /* a quarter of a second at 1 Gbit/s */
#define BULKY_BYTES   1024u
#define TRIP_BYTES    4096u /* a link carries at least so much in a round trip */

static struct pending *find_token(struct node *n, uint64_t token)
{
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        if (n->proposals.pending[i].entry && n->proposals.pending[i].token == token)
            return &n->proposals.pending[i];
    }
    return NULL;
}

static struct pending *find_free(struct node *n)
{
    uint32_t i = 0;
    while (i < n->proposals.pending_end && n->proposals.pending[i].entry)
        i++;
    return i < NODE_REQUESTS_MAX ? &n->proposals.pending[i] : NULL;
}

static void take(struct node *n, struct pending *p, struct pending value)
{
    uint32_t end = (uint32_t)(p - n->proposals.pending) + 1;
    *p = value;
    n->proposals.count++;
    n->proposals.pending_end = end > n->proposals.pending_end ? end : n->proposals.pending_end;
}

static bool is_large(const struct pending *p)
{
    return p->bytes > TABLES_ENTRY_MAX;
}

static void release(struct node *n, struct pending *p)
{
    n->proposals.send_due |= is_large(p);
    node_give(n, p->entry, p->bytes);
    memset(p, 0, sizeof(*p));
    n->proposals.count--;
    while (n->proposals.pending_end && !n->proposals.pending[n->proposals.pending_end - 1].entry)
        n->proposals.pending_end--;
}

void node_propose_close(struct node *n)
{
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        if (n->proposals.pending[i].entry)
            release(n, &n->proposals.pending[i]);
    }
}

/* Who waits for one learns that nothing is known of it any more, or that it never left. */
void node_propose_end(struct node *n)
{
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        struct pending *p = &n->proposals.pending[i];
        struct tables_result result = {.err = p->sent ? E_UNKNOWN : E_NOT_DELIVERED};
        uint64_t token = p->token;
        if (!p->entry)
            continue;
        release(n, p);
        if (token)
            n->hooks.proposed(n->hooks.context, token, &result);
    }
}

static uint64_t oldest_sequence(const struct node *n)
{
    uint64_t oldest = n->proposals.next_sequence;
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        if (n->proposals.pending[i].entry && n->proposals.pending[i].sequence < oldest)
            oldest = n->proposals.pending[i].sequence;
    }
    return oldest;
}

static bool window_is_full(struct node *n)
{
    struct node_proposals *proposals = &n->proposals;
    if (proposals->next_sequence - proposals->oldest_seen >= TABLES_WINDOW / 2)
        proposals->oldest_seen = oldest_sequence(n);
    return proposals->next_sequence - proposals->oldest_seen >= TABLES_WINDOW / 2;
}

err_t node_propose(struct node *n, uint64_t token, struct tables_op *op)
{
    struct pending *p = find_free(n);
    if (!n->raft_running || !n->proposals.applied_join || node_log_failing(n))
        return E_NOT_DELIVERED;
    if (!tables_supports(n->tables, op->kind))
        return E_NOT_SUPPORTED;
    if (node_full_refuses(n, op))
        return E_FULL;
    if (!p || window_is_full(n))
        return E_FULL;
    if (tables_level(n->tables) < LEVEL_SHARES)
        op->user = 0;
    op->node = node_own_row(n)->number;
    memcpy(op->boot, n->config.boot_id, sizeof(op->boot));
    op->sequence = n->proposals.next_sequence;
    size_t bytes = tables_encode(op, n->record, TABLES_LARGE_ENTRY_MAX);
    if (!bytes)
        return E_TOO_LONG;
    uint8_t *entry = node_take(n, bytes);
    if (!entry)
        return E_FULL;
    memcpy(entry, n->record, bytes);
    take(n, p, (struct pending){token, n->proposals.next_sequence++, .entry = entry, .bytes = (uint32_t)bytes});
    return E_OK;
}

uint32_t node_proposals_in_flight(const struct node *n)
{
    return n->proposals.count;
}

err_t node_read(struct node *n, uint64_t token)
{
    return n->raft_running && !node_log_failing(n) ? raft_read(n->raft, token) : E_NOT_DELIVERED;
}

/* Its sequence is never used: the tables' window goes over it. */
bool node_withdraw(struct node *n, uint64_t token)
{
    struct pending *p = find_token(n, token);
    if (!p || p->sent)
        return false;
    release(n, p);
    return true;
}

/* ---- sending ---- */

/* The voters can commit far faster than a leader can send to all learners, whose leases are renewed through the same
 * log. So proposals wait while the learners are behind, and bulky ones wait first. */
static err_t append_paced(struct node *n, const void *entry, size_t bytes, uint64_t *index_out)
{
    uint64_t term;
    if (raft_learners_backlog(n->raft) > (bytes > BULKY_BYTES ? BACKLOG_BYTES : 4 * BACKLOG_BYTES))
        return E_FULL;
    return raft_propose(n->raft, entry, bytes, index_out, &term);
}

static bool hand_over(struct node *n, const struct raft_brief *s, const void *entry, size_t bytes)
{
    uint64_t index;
    if (s->role == RAFT_LEADER)
        return append_paced(n, entry, bytes, &index) == E_OK;
    const struct other *o = s->leader.log ? node_other_by_raft(n, s->leader.node) : NULL;
    return o && node_send_control(n, o, CONTROL_PROPOSE, entry, bytes);
}

bool node_propose_once(struct node *n, const struct tables_op *op)
{
    const struct raft_brief s = raft_brief(n->raft);
    return hand_over(n, &s, n->record, tables_encode(op, n->record, TABLES_ENTRY_MAX));
}

/* A forwarded proposal is applied here after up to three round trips, and the time that its bytes take. */
static bool is_overdue(struct node *n, const struct pending *p)
{
    if (n->now_ns - p->sent_ns < RETRY_NS)
        return false;
    const struct link_peer_view leader = node_link_to_leader(n);
    return n->now_ns - p->sent_ns >= (3 + p->bytes / TRIP_BYTES) * leader.rtt_ns && !node_link_is_behind(&leader);
}

static bool due(struct node *n, const struct pending *p, uint64_t term)
{
    return p->entry && (!p->sent_ns || p->sent_term != term || is_overdue(n, p));
}

/* Who waits for it hears before it is sent for the first time, and if it was not after all. False: it must not be. */
static bool tell_sending(const struct node *n, const struct pending *p, bool sends)
{
    return p->sent || !p->token || !n->hooks.sending || n->hooks.sending(n->hooks.context, p->token, sends);
}

/* A leader drops what exceeds its limit on uncommitted bytes, and a dropped proposal could be overtaken for ever. So
 * large ones go in order, and no more bytes at a time than the largest has. */
static bool waits_in_line(const struct node *n, const struct pending *p)
{
    uint64_t bytes = p->bytes;
    for (uint32_t i = 0; is_large(p) && i < n->proposals.pending_end && bytes <= TABLES_LARGE_ENTRY_MAX; i++) {
        const struct pending *other = &n->proposals.pending[i];
        bytes += is_large(other) && other->sequence < p->sequence ? other->bytes : 0;
    }
    return bytes > TABLES_LARGE_ENTRY_MAX;
}

/* False: it has to wait for older proposals. */
static bool number_next_slice(struct node *n, struct pending *p)
{
    struct tables_op op;
    if (window_is_full(n) || tables_decode(p->entry, p->bytes, &op) != E_OK)
        return false;
    op.sequence = p->sequence = n->proposals.next_sequence++;
    return tables_encode(&op, p->entry, p->bytes);
}

static void send_pending(struct node *n, const struct raft_brief *s)
{
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        struct pending *p = &n->proposals.pending[i];
        if (p->sequence == NO_SEQUENCE && !number_next_slice(n, p))
            continue;
        if (!due(n, p, s->term) || waits_in_line(n, p) || !tell_sending(n, p, true))
            continue;
        bool taken = hand_over(n, s, p->entry, p->bytes);
        p->sent |= taken;
        tell_sending(n, p, false);
        if (!taken && s->role == RAFT_LEADER) /* the round that makes room in the log tries again */
            continue;
        p->sent_ns = n->now_ns;
        p->sent_term = s->term;
    }
}

/* A first voter's place; else N for a node named "nodeN", unless that is a first voter's. 0: any number. */
static uint32_t wanted_number(const struct node *n)
{
    const char *at = n->config.name + 4;
    uint32_t number = 0;
    if (n->config.voter || memcmp(n->config.name, "node", 4) != 0)
        return n->config.voter;
    while (*at >= '0' && *at <= '9' && number <= CLUSTER_NODES_MAX)
        number = number * 10 + (uint32_t)(*at++ - '0');
    return !*at && number > n->config.voter_count && number <= CLUSTER_NODES_MAX ? number : 0;
}

/* Asks to take part with this boot, until the own row says so. */
static void send_join(struct node *n, const struct raft_brief *s)
{
    if (n->proposals.applied_join || n->now_ns < n->proposals.join_due_ns || !s->leader.log || node_is_removed(n))
        return;
    n->proposals.join_due_ns = n->now_ns + RETRY_NS;
    struct tables_op op = {.kind = TABLES_NODE_JOIN};
    memcpy(op.node_join.node_id, n->config.node_id, sizeof(op.node_join.node_id));
    memcpy(op.node_join.log_id, n->log_id, sizeof(op.node_join.log_id));
    memcpy(op.node_join.boot_id, n->config.boot_id, sizeof(op.node_join.boot_id));
    op.node_join.wanted = wanted_number(n);
    op.node_join.durable = n->durable;
    op.node_join.cpus = n->config.cpus;
    op.node_join.log_key = node_log_key_of(n, n->log_key.pair.public);
    op.node_join.level = n->config.level;
    op.node_join.name = (struct tables_text){n->config.name, (uint32_t)strlen(n->config.name)};
    node_propose_once(n, &op);
}

void node_propose_run(struct node *n)
{
    if (!n->raft_running)
        return;
    const struct raft_brief s = raft_brief(n->raft);
    n->proposals.send_due = false;
    send_join(n, &s);
    if (n->proposals.applied_join && s.leader.log)
        send_pending(n, &s);
}

uint64_t node_propose_deadline(const struct node *n)
{
    uint64_t earliest = UINT64_MAX;
    if (!n->raft_running)
        return earliest;
    if (n->proposals.send_due)
        return n->now_ns;
    if (!n->proposals.applied_join)
        earliest = n->proposals.join_due_ns > n->now_ns ? n->proposals.join_due_ns : n->now_ns + RETRY_NS;
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        uint64_t at = n->proposals.pending[i].sent_ns + RETRY_NS;
        if (n->proposals.pending[i].entry && at < earliest)
            earliest = at > n->now_ns ? at : n->now_ns + RETRY_NS;
    }
    return earliest;
}

static bool may_join(struct node *n, const struct other *o, const struct tables_op *join)
{
    const bool lost_its_number = !tables_node_by_id(n->tables, o->node_id) && node_other_is_removed(n, o);
    return node_join_is_own(n, o, join) && !lost_its_number && !node_join_must_wait(n, join);
}

/* The leader's side. Whether it is taken or not, the proposer sees it applied or asks again. */
void node_take_propose(struct node *n, const struct other *o, const uint8_t *entry, size_t bytes)
{
    uint64_t index;
    struct tables_op op;
    if (n->raft_running)
        raft_follower_heard(n->raft, raft_id_of(o->node_id, o->hello.log_id));
    if (n->raft_running && tables_decode(entry, bytes, &op) == E_OK &&
        (op.kind != TABLES_NODE_JOIN || may_join(n, o, &op)) && append_paced(n, entry, bytes, &index) == E_OK)
        raft_commit_wanted(n->raft, raft_id_of(o->node_id, o->hello.log_id), index);
}

/* ---- applied ---- */

static struct pending *find_sequence(struct node *n, uint64_t sequence)
{
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        if (n->proposals.pending[i].entry && n->proposals.pending[i].sequence == sequence)
            return &n->proposals.pending[i];
    }
    return NULL;
}

/* What was asked for with that proposal came with a snapshot. */
static void settle(struct node *n, uint32_t number, uint64_t sequence, const struct tables_result *result)
{
    struct pending *p = number == node_number(n) ? find_sequence(n, sequence) : NULL;
    if (!p)
        return;
    uint64_t token = p->token;
    release(n, p);
    if (token)
        n->hooks.proposed(n->hooks.context, token, result);
}

/* The entries that put requests in line and opened sessions are not seen, but what came of them stands in the tables:
 * nobody but who asked for it would ever give it back. */
static void settle_all(struct node *n)
{
    struct tables_request_view request;
    struct tables_session_view session = {0};
    struct tables_op op;
    for (uint32_t i = 0; i < n->proposals.pending_end; i++) {
        const struct pending *p = &n->proposals.pending[i];
        if (p->entry && tables_decode(p->entry, p->bytes, &op) == E_OK && op.kind == TABLES_LOCK &&
            tables_request_of(n->tables, op.lock.name, node_number(n), p->sequence, &request))
            settle(n, request.node, request.sequence,
                   &(struct tables_result){.value = request.fence, .ticket = request.ticket});
    }
    while (tables_session_next(n->tables, session.session, &session))
        settle(n, session.node, session.sequence, &(struct tables_result){.value = session.session});
}

/* Does the own row stand, with this boot and its lease? */
static void look_for_own_row(struct node *n)
{
    const struct tables_node *row = node_own_row(n);
    bool stands = row && row->live && same_id(row->boot_id, n->config.boot_id);
    if (stands != n->proposals.applied_join)
        n->hello_changed = true;
    n->proposals.applied_join = stands;
    n->links.numbers_changed = true;
    if (row)
        n->recorded_number = row->number;
}

void node_tables_replaced(struct node *n)
{
    node_compare_forget(n);
    look_for_own_row(n);
    if (n->proposals.applied_join)
        settle_all(n);
}

static bool has_more_slices(const struct node *n, const struct pending *p, uint32_t kind)
{
    struct tables_op op;
    return (kind == TABLES_PROCESS_END || kind == TABLES_SESSION_CLOSE) &&
           tables_decode(p->entry, p->bytes, &op) == E_OK && tables_release_unfinished(n->tables, &op);
}

void node_applied(struct node *n, const struct raft_entry *entry, const struct tables_result *result)
{
    struct tables_op op;
    if (tables_decode_head(entry->data, entry->length, &op) != E_OK)
        return;
    if (tables_is_renewal(&op) && tables_decode(entry->data, entry->length, &op) == E_OK) {
        node_compare_renewed(n, entry->index);
        node_seen_renewal(n, &op);
    }
    if (op.kind == TABLES_EXPIRE && !result->err && tables_decode(entry->data, entry->length, &op) == E_OK)
        node_link_doubt(n, (uint32_t)op.expire.node);
    if (op.kind == TABLES_NODE_JOIN || op.kind == TABLES_EXPIRE || op.kind == TABLES_NODE_WISH)
        look_for_own_row(n);
    if (!op.node || !same_id(op.boot, n->config.boot_id))
        return;
    struct pending *p = find_sequence(n, op.sequence);
    if (!p || result->err == E_GONE) /* the lease ended before it: it is sent again when we have joined anew */
        return;
    if (has_more_slices(n, p, op.kind)) {
        p->is_sliced = true;
        p->sequence = NO_SEQUENCE;
        p->sent_ns = 0;
        n->proposals.send_due = true;
        return;
    }
    uint64_t token = p->token;
    struct tables_result answer = *result;
    if (p->is_sliced && answer.err == E_NO_SESSION) /* the end of its process or lease has released the rest */
        answer.err = E_OK;
    if (result->repeated) /* its first time passed with a snapshot: what came of it then is not known */
        answer.err = E_UNKNOWN;
    release(n, p);
    if (token)
        n->hooks.proposed(n->hooks.context, token, &answer);
}
