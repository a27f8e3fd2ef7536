/* Linearizable reads. A leader notes the commit index, then asks a quorum whether it still leads, with a context that
 * no earlier question had; only answers to that or a later question count. Followers ask the leader for the index.
 *
 * A follower's question counts as its own answer, because it shows that the follower was still in the leader's term
 * after its read began. It says nothing about any other read.
 *
 * The leader first asks only the voters whose answers it needed last time, and brings its next heartbeat to all members
 * forward until the reads are confirmed. Whom it asks affects only the delay of a read. */
#include "core.h"

static void finish(struct raft *r, const struct raft_read_pending *read, bool failed)
{
    if (r->reads_given) {
        r->reads_given = false;
        r->read_done_count = 0;
    }
    ASSERT(r->read_done_count < 2 * RAFT_READS_MAX);
    r->reads_done[r->read_done_count++] =
        (struct raft_read_state){.token = read->token, .index = read->index, .failed = failed};
    if (!failed)
        r->counters.reads_done++;
}

static void drop(struct raft *r, uint32_t at)
{
    r->reads[at] = r->reads[--r->read_count];
}

static void answer(struct raft *r, const struct raft_read_pending *read, bool reject)
{
    struct raft_message *m = raft_send(r, RAFT_MSG_READ_REPLY, read->from);
    if (m == NULL)
        return;
    m->context = read->token;
    m->index = read->index;
    m->reject = reject;
}

static bool has_room(const struct raft *r)
{
    uint32_t waiting = r->reads_given ? 0 : r->read_done_count;
    return r->read_count < RAFT_READS_MAX && waiting + r->read_count < 2 * RAFT_READS_MAX;
}

/* Reads may share a question to the leader until it leaves this node: the answer is then newer than all of them.
 * NULL: there is no room for a message. */
static const struct raft_message *unsent_question(struct raft *r)
{
    struct raft_message *m = r->messages_given || r->message_count == 0 ? NULL : &r->messages[r->message_count - 1];
    if (m != NULL && m->type == RAFT_MSG_READ && m->term == r->term)
        return m;
    m = raft_send(r, RAFT_MSG_READ, r->leader);
    if (m != NULL)
        m->context = ++r->read_request;
    return m;
}

err_t raft_read(struct raft *r, uint64_t token)
{
    ASSERT(r->started);
    if (r->fault != RAFT_FAULT_NONE || !raft_is_somebody(r->leader))
        return E_NOT_DELIVERED;
    if (!has_room(r))
        return E_FULL;
    struct raft_read_pending read = {.token = token, .since_ns = r->now_ns};
    if (r->role != RAFT_LEADER) {
        const struct raft_message *m = unsent_question(r);
        if (m == NULL)
            return E_FULL;
        read.context = m->context;
    }
    r->reads[r->read_count++] = read;
    return E_OK;
}

void raft_on_read(struct raft *r, const struct raft_message *m)
{
    struct raft_read_pending read = {.token = m->context, .from = m->from, .since_ns = r->now_ns};
    if (r->role == RAFT_LEADER && has_room(r))
        r->reads[r->read_count++] = read;
    else
        answer(r, &read, true);
}

void raft_on_read_reply(struct raft *r, const struct raft_message *m)
{
    if (!raft_id_equal(m->from, r->leader))
        return;
    for (uint32_t i = r->read_count; i-- > 0;) {
        struct raft_read_pending *read = &r->reads[i];
        if (read->context != m->context || read->confirmed || raft_is_somebody(read->from))
            continue;
        read->index = m->index;
        read->confirmed = !m->reject;
        if (m->reject) {
            finish(r, read, true);
            drop(r, i);
        }
    }
}

/* What was confirmed stays so; the rest must be asked again, of whoever leads now. */
void raft_reads_fail(struct raft *r)
{
    for (uint32_t i = r->read_count; i-- > 0;) {
        struct raft_read_pending *read = &r->reads[i];
        if (read->confirmed)
            continue;
        if (raft_is_somebody(read->from))
            answer(r, read, true);
        else
            finish(r, read, true);
        drop(r, i);
    }
}

void raft_leader_round_trip(struct raft *r, uint64_t round_trip_ns)
{
    r->leader_round_trip_ns = round_trip_ns;
}

/* The question or its answer may be lost. */
void raft_reads_time(struct raft *r)
{
    const uint64_t patience_ns = r->config.election_ns + 2 * r->leader_round_trip_ns;
    for (uint32_t i = r->read_count; i-- > 0;) {
        struct raft_read_pending *read = &r->reads[i];
        if (read->confirmed || r->now_ns - read->since_ns < patience_ns)
            continue;
        if (!raft_is_somebody(read->from))
            finish(r, read, true);
        drop(r, i);
    }
}

/* Nothing may be read before an entry of this term is committed: only then is the commit index known to be the newest.
 */
static bool commit_is_current(const struct raft *r)
{
    return r->role == RAFT_LEADER && r->commit >= r->term_start;
}

static void ask_prompt_voters(struct raft *r)
{
    if (r->config.read_retry_ns == 0) {
        raft_heartbeats(r);
        return;
    }
    r->heartbeat_due_ns = smaller(r->heartbeat_due_ns, r->now_ns + r->config.read_retry_ns);
    for (uint32_t i = 0; i < r->voters.count; i++) {
        struct raft_peer *p = &r->peers[r->voter_places[i]];
        if (!p->answered_late && !raft_id_equal(p->id, r->config.id))
            raft_send_heartbeat(r, p, r->read_context);
    }
}

void raft_reads_ask(struct raft *r)
{
    if (r->read_count == 0 || !commit_is_current(r))
        return;
    bool asked = false;
    for (uint32_t i = 0; i < r->read_count; i++) {
        struct raft_read_pending *read = &r->reads[i];
        if (read->context != 0 || read->confirmed)
            continue;
        read->context = r->read_context + 1;
        read->index = r->commit;
        asked = true;
    }
    if (!asked)
        return;
    r->read_context++;
    if (!raft_reads_confirm(r))
        ask_prompt_voters(r);
}

uint64_t raft_reads_answered(const struct raft *r, struct raft_id asker)
{
    uint64_t values[2 * RAFT_VOTERS_MAX];
    for (uint32_t i = 0; i < r->voters.count; i++) {
        const struct raft_peer *p = &r->peers[r->voter_places[i]];
        const bool agrees = raft_id_equal(p->id, r->config.id) || raft_id_equal(p->id, asker);
        values[i] = agrees ? r->read_context : p->read_context;
    }
    return raft_conf_quorum_value(&r->voters, values);
}

bool raft_reads_confirm(struct raft *r)
{
    const uint64_t answered = raft_reads_answered(r, RAFT_NOBODY);
    bool all = true;
    for (uint32_t i = r->read_count; i-- > 0;) {
        struct raft_read_pending *read = &r->reads[i];
        if (read->context == 0 || read->confirmed)
            continue;
        const bool forwarded = raft_is_somebody(read->from);
        read->confirmed = read->context <= (forwarded ? raft_reads_answered(r, read->from) : answered);
        all &= read->confirmed;
        if (read->confirmed && forwarded) {
            raft_commit_wanted(r, read->from, read->index);
            answer(r, read, false);
            drop(r, i);
        }
    }
    if (all)
        r->heartbeat_due_ns = r->regular_heartbeat_ns;
    return all;
}

void raft_reads_finish(struct raft *r)
{
    for (uint32_t i = r->read_count; i-- > 0;) {
        if (!r->reads[i].confirmed || r->reads[i].index > r->applied)
            continue;
        finish(r, &r->reads[i], false);
        drop(r, i);
    }
}

bool raft_read_abandon(struct raft *r, uint64_t *token_out)
{
    if (!r->reads_given && r->read_done_count > 0) {
        *token_out = r->reads_done[--r->read_done_count].token;
        return true;
    }
    while (r->read_count > 0) {
        const struct raft_read_pending *read = &r->reads[--r->read_count];
        *token_out = read->token;
        if (!raft_is_somebody(read->from))
            return true;
    }
    return false;
}
