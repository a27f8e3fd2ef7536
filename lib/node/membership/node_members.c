/* Who takes part and who votes: what the leader knows of each log is put before the rule (advice.h), and what that
 * decides is proposed; what an operator asks for is carried to the leader, checked there, recorded as a wish in the
 * tables, and answered when it has come true. */
#include "../node_state.h"

#define LOOK_NS         (SECOND_NS / 10)
#define LOGS_PER_LOOK   128u             /* while nothing changes, each so many logs add LOOK_NS to the pause */
#define BEHIND_MAX      256u             /* entries that a log may lack and yet count as caught up */
#define HEARD_NS        (4 * SECOND_NS)  /* raft must have heard it within */
#define ANSWERS_IN      2u               /* heartbeats */
#define HUNG_NS         (10 * SECOND_NS) /* who lacks entries and gets none for so long counts as silent */
#define TOLD_NS         (5 * SECOND_NS) /* a word of the leader, that this node was removed or on voters, holds so long */
#define LEADER_WAITS_NS (25 * SECOND_NS) /* for a wish to come true */
#define ASKER_WAITS_NS  (60 * SECOND_NS)
#define BUSY_NS         (5 * SECOND_NS) /* for a change that is under way to be over */
#define ADVICE_NS       (5 * SECOND_NS) /* without advice, before the status says so */
#define NO_LEADER_NS    (10 * SECOND_NS)
#define HAND_OVER_NS                                                                                                   \
    (5 * SECOND_NS) /* nothing is proposed while one is under way: who cannot lead must not be asked always */
#define ASK_BYTES 16u

/* ---- what is known of a log ---- */

static const struct tables_node *row_of(const struct node *n, uint64_t raft_node)
{
    return n->tables ? tables_node_by_raft(n->tables, raft_node) : NULL;
}

/* The session with its node, as whatever log. */
static const struct other *session_of(const struct node *n, uint64_t raft_node)
{
    const struct other *o = node_other_by_raft((struct node *)(uintptr_t)n, raft_node);
    bool ours = o && o->heard && o->hello.ready && o->hello.stage == STAGE_STARTED &&
                same_id(o->hello.cluster_id, n->cluster_id);
    return ours ? o : NULL;
}

static bool is_own(const struct node *n, struct raft_id id)
{
    return raft_id_equal(id, raft_id_of(n->config.node_id, n->log_id));
}

bool node_log_lost(const struct node *n, struct raft_id id)
{
    const struct other *o = node_other_by_raft((struct node *)(uintptr_t)n, id.node);
    const struct tables_node *row = row_of(n, id.node);
    if (id.node == n->config.node_id[0])
        return !is_own(n, id);
    if (o && o->heard && o->hello.ready) /* in the cluster, or not yet in it with what it has now */
        return o->hello.log_id[0] != id.log;
    return row && row->log_id[0] != id.log;
}

static uint64_t good_since(struct node *n, const struct other *o, bool good, uint64_t now_ns)
{
    struct members_good *g = &n->members.good[o ? node_other_slot(n, o) : LINK_PEERS_MAX];
    uint32_t session = o ? o->session : 1;
    if (!good || g->session != session) {
        g->session = good ? session : 0;
        g->since_ns = now_ns;
    }
    return good ? g->since_ns : MEMBERS_NEVER;
}

static void describe_self(struct node *n, const struct raft_status *s, struct members_log *log)
{
    log->heard = log->answers = log->caught_up = true;
    log->durable = n->durable;
    log->settled = s->stable >= n->members.settled_at;
    log->good_since_ns = good_since(n, NULL, true, n->members.question.view.now_ns);
}

/* It answers, but its log does not: it acknowledges nothing, and is no help to a majority. A leader's renewals come
 * every few seconds, so that there is always something to acknowledge. */
static bool is_hung(const struct node *n, const struct raft_status *s, const struct raft_peer *p)
{
    uint64_t since_ns = p->moved_ns > n->members.lead_ns ? p->moved_ns : n->members.lead_ns;
    return p->match < s->commit && n->now_ns - since_ns >= HUNG_NS;
}

/* Nor is a voter whose log is being repaired. */
static bool gives_no_vote(const struct node *n, const struct other *o, struct raft_id id)
{
    return o->hello.trouble == TROUBLE_REPAIR && raft_conf_is_voter(raft_conf_now(n->raft), id);
}

static void describe_other(struct node *n, const struct raft_status *s, struct members_log *log)
{
    const struct other *o = session_of(n, log->id.node);
    const struct raft_peer *p = raft_peer(n->raft, log->id);
    const struct tables_node *row = row_of(n, log->id.node);
    bool linked = o && o->hello.log_id[0] == log->id.log;
    uint64_t silent_ns = p ? n->now_ns - p->heard_ns : 0, now_ns = n->members.question.view.now_ns;
    log->heard = linked && silent_ns < HEARD_NS && !(p && is_hung(n, s, p)) && !gives_no_vote(n, o, log->id);
    log->answers = silent_ns <= ANSWERS_IN * n->config.heartbeat_ns;
    log->durable = linked ? o->hello.durable : row && row->log_id[0] == log->id.log && row->durable;
    log->behind = p && p->match < s->commit ? s->commit - p->match : 0;
    /* The tables have the room of the smallest voter. A log with as much is never too small, however full they are. */
    log->small = linked && (!tables_room(n->tables) || o->hello.snapshot_room < tables_room(n->tables)) &&
                 !tables_can_store(n->tables, o->hello.snapshot_room);
    log->caught_up = p && p->state == RAFT_REPLICATE && log->behind <= BEHIND_MAX && !log->small &&
                     (!linked || o->hello.trouble == TROUBLE_NONE);
    log->settled = p && p->match >= n->members.settled_at;
    log->silent_since_ns = now_ns > silent_ns ? now_ns - silent_ns : 0;
    log->good_since_ns = MEMBERS_NEVER;
    if (linked)
        log->good_since_ns = good_since(n, o, log->heard && log->caught_up, now_ns);
}

/* `behind` and `silent_since_ns` change all the time, and count only through the flags that follow from them. */
static bool same_facts(const struct members_log *a, const struct members_log *b)
{
    return raft_id_equal(a->id, b->id) && a->number == b->number && a->wish == b->wish && a->heard == b->heard &&
           a->answers == b->answers && a->lost == b->lost && a->durable == b->durable && a->small == b->small &&
           a->caught_up == b->caught_up && a->settled == b->settled && a->good_since_ns == b->good_since_ns;
}

static void put_log(struct node *n, const struct raft_status *s, struct raft_id id)
{
    struct members_view *v = &n->members.question.view;
    if (v->count >= v->conf->count && (v->count == MEMBERS_LOGS_MAX || members_find(v, id)))
        return; /* the configuration's come first, and each of them once */
    const struct tables_node *row = row_of(n, id.node);
    const struct other *o = session_of(n, id.node);
    struct members_log *log = &v->logs[v->count++];
    const struct members_log before = *log;
    *log = (struct members_log){.id = id, .wish = row ? row->wish : TABLES_WISH_NONE};
    if (!row && o && node_other_is_removed(n, o))
        log->wish = TABLES_WISH_REMOVED;
    log->number = row ? row->number : o && !node_number_is_anothers(n, o) ? o->hello.number : 0;
    log->flags = v->count <= v->conf->count ? (uint8_t)v->conf->members[v->count - 1].flags : 0;
    log->lost = node_log_lost(n, id);
    if (is_own(n, id))
        describe_self(n, s, log);
    else
        describe_other(n, s, log);
    n->members.question.generation += !same_facts(&before, log);
}

/* ---- changes seen ---- */

static uint64_t hash_voters(const struct raft_conf *conf)
{
    uint64_t hash = 1;
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct raft_member *m = &conf->members[i];
        if (m->flags & (RAFT_VOTER | RAFT_VOTER_OLD))
            hash = (hash ^ m->id.node ^ m->id.log << 1 ^ m->flags) * 0x100000001b3ull;
    }
    return hash;
}

/* Entries appended from here on are sent with a commit index that covers the newest change: whoever acknowledges the
 * first of them cannot forget that change. */
static void note_changes(struct node *n, const struct raft_status *s)
{
    uint64_t changes = raft_counters(n->raft)->conf_changes, voters = hash_voters(raft_conf_now(n->raft));
    if (changes != n->members.changes_seen)
        n->members.settled_at = s->last + 1;
    if (voters != n->members.voters_seen)
        n->members.changed_ns = n->members.question.view.now_ns;
    n->members.question.generation += changes != n->members.changes_seen;
    n->members.changes_seen = changes;
    n->members.voters_seen = voters;
}

static void look(struct node *n, const struct raft_status *s)
{
    struct members_view *v = &n->members.question.view;
    const uint32_t count = v->count, disks = v->disks;
    const bool busy = v->busy;
    v->conf = raft_conf_now(n->raft);
    v->next = &n->spare_conf;
    v->members_max = tables_highest_number(n->tables) + MEMBERS_SPARE;
    v->self = s->id;
    v->hold_ns = MEMBERS_HOLD_NS;
    v->rest_ns = MEMBERS_REST_NS;
    v->now_ns = n->now_ns;
    note_changes(n, s);
    v->changed_ns = n->members.changed_ns;
    v->busy = s->applied < n->members.proposed_at;
    v->count = v->disks = 0;
    for (uint32_t i = 0; i < v->conf->count; i++)
        put_log(n, s, v->conf->members[i].id);
    for (uint32_t i = 0; i < n->others_end; i++) {
        const struct other *o = n->others[i].session ? session_of(n, n->others[i].node_id[0]) : NULL;
        if (o)
            put_log(n, s, raft_id_of(o->node_id, o->hello.log_id));
    }
    EACH_NODE_ROW (row, n->tables) {
        put_log(n, s, raft_id_of(row->node_id, row->log_id));
        v->disks += row->durable && row->wish != TABLES_WISH_REMOVED;
    }
    n->members.question.generation += count != v->count || disks != v->disks || busy != v->busy;
}

/* ---- removed ---- */

static bool was_told(const struct node *n)
{
    return n->members.removed_told_ns && n->now_ns - n->members.removed_told_ns < TOLD_NS;
}

bool node_is_removed(const struct node *n)
{
    const struct tables_node *row = node_own_row(n);
    return was_told(n) || (row && row->wish == TABLES_WISH_REMOVED && n->raft_running && !no_raft_conf(n) &&
                           !raft_conf_member(raft_conf_now(n->raft), raft_id_of(n->config.node_id, n->log_id)));
}

/* The leader says that it was removed, and that a member has its number. */
bool node_lost_its_number(const struct node *n)
{
    for (const struct other *o = n->others; was_told(n) && o < n->others + n->others_end; o++) {
        if (o->session && o->heard && o->hello.had_number && o->hello.led && o->hello.number == node_number(n))
            return true;
    }
    return false;
}

bool node_other_is_removed(const struct node *n, const struct other *o)
{
    const struct tables_node *row = n->tables ? tables_node_by_id(n->tables, o->node_id) : NULL;
    return row ? row->wish == TABLES_WISH_REMOVED : o->hello.had_number && node_number_is_anothers(n, o);
}

/* Only tables that are up to date can tell: a number may just have been given anew. */
bool node_number_is_anothers(const struct node *n, const struct other *o)
{
    const bool current = n->tables && n->consensus.was_led && n->proposals.applied_join;
    const struct tables_node *row = current ? tables_node(n->tables, o->said) : NULL;
    return row && !same_id(row->node_id, o->node_id);
}

/* The row of a removed node is what takes its logs out of the configuration, so it stays until they are out. */
bool node_join_must_wait(const struct node *n, const struct tables_op *join)
{
    const struct tables_node *row = tables_node(n->tables, tables_join_number(n->tables, join));
    const struct raft_conf *conf = raft_conf_now(n->raft);
    for (uint32_t i = 0; row && !same_id(row->node_id, join->node_join.node_id) && i < conf->count; i++) {
        if (conf->members[i].id.node == row->node_id[0])
            return true;
    }
    return false;
}

/* A node says what it is; the leader says whether it is still one of us. */
void node_members_heard(struct node *n, struct other *o)
{
    struct raft_id id = raft_id_of(o->node_id, o->hello.log_id);
    if (n->lead.leading && node_other_is_removed(n, o) && !raft_conf_member(raft_conf_now(n->raft), id))
        node_send_control(n, o, CONTROL_REMOVED, n->cluster_id, sizeof(n->cluster_id));
}

void node_take_removed(struct node *n, struct wire_reader *r)
{
    uint64_t cluster_id[2];
    wire_get_id(r, cluster_id);
    if (!wire_done(r) || !same_id(cluster_id, n->cluster_id))
        return;
    if (!n->members.removed_told_ns)
        node_say_warning(n, "cluster: this node was removed; `nodes add` on another node readmits it", "");
    n->members.removed_told_ns = n->now_ns;
    n->links.numbers_changed = true;
}

/* ---- the leader answers ---- */

static enum tables_wish wish_of(uint32_t action)
{
    static const enum tables_wish wishes[] = {[CLUSTER_MEMBERS_PROMOTE] = TABLES_WISH_VOTER,
                                              [CLUSTER_MEMBERS_DEMOTE] = TABLES_WISH_LEARNER,
                                              [CLUSTER_MEMBERS_DRAIN] = TABLES_WISH_DRAINED,
                                              [CLUSTER_MEMBERS_REMOVE] = TABLES_WISH_REMOVED};
    return action <= CLUSTER_MEMBERS_REMOVE ? wishes[action] : TABLES_WISH_NONE;
}

static struct members_request *request_of(struct node *n, uint64_t id)
{
    for (uint32_t i = 0; i < NODE_ASKS_MAX; i++) {
        if (n->members.requests[i].id && n->members.requests[i].id == id)
            return &n->members.requests[i];
    }
    return NULL;
}

static void take_answer(struct node *n, uint64_t id, err_t err, uint64_t index, const char *words, size_t bytes)
{
    struct members_request *r = request_of(n, id);
    if (!r || r->answered || bytes >= sizeof(r->words))
        return;
    r->answered = true;
    r->err = err;
    r->index = index;
    memcpy(r->words, words, bytes);
    r->words[bytes] = 0;
}

static void answer(struct node *n, const struct members_ask *a, err_t err, uint64_t index, const char *words)
{
    uint8_t bytes[18 + MEMBERS_WORDS_BYTES];
    struct wire_writer w = wire_writer(bytes, sizeof(bytes));
    size_t length = strlen(words);
    if (a->own) {
        take_answer(n, a->id, err, index, words, length);
        return;
    }
    wire_put_u64(&w, a->id);
    wire_put_u64(&w, index);
    wire_put_u16(&w, (uint16_t)err);
    wire_put_bytes(&w, words, length);
    for (uint32_t i = 0; i < n->others_end; i++) {
        struct other *o = &n->others[i];
        if (o->session && same_id(o->boot_id, a->boot_id))
            node_send_control(n, o, CONTROL_MEMBERS_ANSWER, bytes, w.used);
    }
}

static void begin_words(const struct members_ask *a, struct text *t, char words[MEMBERS_WORDS_BYTES])
{
    *t = text_begin(words, MEMBERS_WORDS_BYTES);
    text_format(t, "node %u: ", a->number);
}

static void finish(struct node *n, err_t err, uint64_t index, const char *what)
{
    struct members_ask *a = &n->members.ask;
    char words[MEMBERS_WORDS_BYTES];
    struct text t;
    begin_words(a, &t, words);
    text_put(&t, what);
    a->active = false;
    answer(n, a, err, index, words);
}

/* A request that came, its own or another's. It is one at a time. */
static void take_ask(struct node *n, const struct members_ask *a)
{
    struct members_ask *now = &n->members.ask;
    if (!n->lead.leading || (now->active && now->id == a->id && same_id(now->boot_id, a->boot_id)))
        return;
    if (now->active) {
        char words[MEMBERS_WORDS_BYTES];
        struct text t;
        begin_words(a, &t, words);
        text_format(&t, "a change is in progress for node %u", now->number);
        answer(n, a, E_BUSY, 0, words);
        return;
    }
    *now = *a;
    now->active = true;
    now->since_ns = n->now_ns;
    n->members.look_due_ns = 0;
    n->members.question.generation++;
}

static void propose_wish(struct node *n, struct members_ask *a, enum tables_wish wish)
{
    struct tables_op op = {.kind = TABLES_NODE_WISH, .node_wish = {a->number, wish}};
    uint64_t index, term;
    size_t bytes = tables_encode(&op, n->record, TABLES_ENTRY_MAX);
    a->wished = raft_propose(n->raft, n->record, bytes, &index, &term) == E_OK;
    n->members.question.generation++;
}

static void ask_transfer(struct node *n, const struct raft_status *s, struct members_ask *a)
{
    char why[MEMBERS_WHY_BYTES];
    const struct members_log *log = members_of_node(&n->members.question.view, a->number);
    if (log && raft_id_equal(log->id, s->id)) {
        finish(n, E_OK, s->applied, "now the leader");
        return;
    }
    err_t err = members_check_transfer(&n->members.question.view, a->number, why);
    if (err)
        finish(n, err, 0, why);
    else if (!a->wished)
        a->wished = raft_transfer(n->raft, log->id) == E_OK;
    else if (!s->transferring)
        finish(n, E_TIMED_OUT, 0, "timed out before it became the leader");
}

/* What is asked for goes on, or is answered. */
static void node_members_ask(struct node *n, const struct raft_status *s)
{
    struct members_ask *a = &n->members.ask;
    if (!a->active)
        return;
    if (n->now_ns - a->since_ns >= LEADER_WAITS_NS)
        finish(n, E_TIMED_OUT, 0, n->members.why);
    else if (a->action == CLUSTER_MEMBERS_TRANSFER)
        ask_transfer(n, s, a);
}

void node_take_members(struct node *n, struct other *o, struct wire_reader *r)
{
    struct members_ask a = {.id = wire_get_u64(r)};
    a.action = wire_get_u32(r);
    a.number = wire_get_u32(r);
    memcpy(a.boot_id, o->boot_id, sizeof(a.boot_id));
    if (wire_done(r) && a.action >= CLUSTER_MEMBERS_ADD && a.action <= CLUSTER_MEMBERS_TRANSFER)
        take_ask(n, &a);
}

void node_take_members_answer(struct node *n, struct wire_reader *r)
{
    uint64_t id = wire_get_u64(r), index = wire_get_u64(r);
    err_t err = wire_get_u16(r);
    size_t left = wire_left(r);
    const uint8_t *words = wire_take(r, left);
    if (words && wire_done(r) && err < E_COUNT)
        take_answer(n, id, err, index, (const char *)words, left);
}

/* ---- the leader carries out ---- */

static void carry_out(struct node *n, const struct raft_conf_change *change, const char why[MEMBERS_WHY_BYTES])
{
    uint64_t index, term;
    if (!node_log_shared(n) || raft_propose_conf(n->raft, change, &index, &term, NULL) != E_OK)
        return;
    n->members.proposed_at = index;
    n->members.question.view.busy = true;
    n->members.question.generation++;
    node_say(n, "cluster: ", why);
}

/* A leader that is not to lead, or to give up its vote, first finds another. */
static void hand_over(struct node *n, const struct raft_status *s, struct raft_id to)
{
    if (!to.log || s->transferring || n->now_ns < n->members.hand_over_due_ns)
        return;
    n->members.hand_over_due_ns = n->now_ns + HAND_OVER_NS;
    raft_transfer(n->raft, to);
}

static bool is_wish(const struct members_ask *a)
{
    return a->active && a->action != CLUSTER_MEMBERS_TRANSFER;
}

static void consult(struct node *n)
{
    static const char unadvised[] = "waiting for the service `node` on the leader";
    struct members *m = &n->members;
    struct members_question *q = &m->question;
    if (q->generation == m->closed_generation) {
        m->advised_ns = n->now_ns;
        return;
    }
    if (n->now_ns - m->advised_ns >= ADVICE_NS)
        memcpy(m->why, unadvised, sizeof(unadvised));
    q->asked = is_wish(&m->ask);
    q->number = m->ask.number;
    q->wish = wish_of(m->ask.action);
    q->proposed = m->ask.wished;
    q->auto_leave = q->view.conf->auto_leave;
    q->view.conf = q->view.next = NULL; /* the server must learn no address of the kernel */
    n->hooks.consult(n->hooks.context, q);
    q->view.conf = raft_conf_now(n->raft);
    q->view.next = &n->spare_conf;
}

static void follow(struct node *n, const struct raft_status *s, const struct members_advice *advice)
{
    struct members *m = &n->members;
    struct raft_conf_change change;
    m->advised_ns = n->now_ns;
    m->closed_generation = advice->ask_again ? 0 : advice->generation;
    memcpy(m->why, advice->why, sizeof(m->why));
    hand_over(n, s, advice->successor);
    if (raft_conf_change_decode(advice->change, advice->change_bytes, &change) == E_OK &&
        members_permit(&m->question.view, &change))
        carry_out(n, &change, advice->why);
    if (!is_wish(&m->ask) || (advice->result == E_BUSY && n->now_ns - m->ask.since_ns < BUSY_NS))
        return;
    if (advice->step == MEMBERS_PROPOSE)
        propose_wish(n, &m->ask, wish_of(m->ask.action));
    else if (advice->step == MEMBERS_ANSWER)
        finish(n, (err_t)advice->result, advice->result ? 0 : s->applied, advice->answer);
}

err_t node_advise(struct node *n, const void *advice, size_t bytes)
{
    struct members_advice *a = &n->members.advice;
    if (bytes != sizeof(*a))
        return E_INVALID;
    memcpy(a, advice, bytes);
    a->why[sizeof(a->why) - 1] = a->answer[sizeof(a->answer) - 1] = 0;
    n->members.has_advice = a->change_bytes <= sizeof(a->change) && a->result < E_COUNT;
    return n->members.has_advice ? E_OK : E_INVALID;
}

void node_members_lead(struct node *n, bool begins)
{
    struct members *m = &n->members;
    struct members_decision decision;
    struct raft_status s;
    const uint64_t generation = m->question.generation;
    if (begins) {
        memset(m->good, 0, sizeof(m->good));
        m->changes_seen = m->voters_seen = UINT64_MAX; /* so the generation rises too */
        m->proposed_at = m->look_due_ns = m->hand_over_due_ns = 0;
        m->ask.active = false;
        m->lead_ns = m->advised_ns = n->now_ns;
        m->why[0] = 0;
    }
    if (n->now_ns < m->look_due_ns && !m->has_advice)
        return;
    raft_status(n->raft, &s);
    look(n, &s);
    if (n->now_ns >= m->look_due_ns) {
        m->look_due_ns = n->now_ns + LOOK_NS;
        if (m->question.generation == generation && !m->ask.active && !m->question.view.busy)
            m->look_due_ns += m->question.view.count / LOGS_PER_LOOK * LOOK_NS;
        members_maintain(&m->question.view, &decision);
        if (decision.change)
            carry_out(n, &decision.what, decision.why);
        node_members_ask(n, &s);
        consult(n);
    }
    if (m->has_advice && m->advice.generation == m->question.generation)
        follow(n, &s, &m->advice);
    m->has_advice = false;
}

/* ---- asking ---- */

err_t node_members(struct node *n, uint64_t token, uint32_t action, uint32_t number)
{
    if (!n->raft_running)
        return E_NOT_DELIVERED;
    for (uint32_t i = 0; i < NODE_ASKS_MAX; i++) {
        struct members_request *r = &n->members.requests[i];
        if (r->id)
            continue;
        *r = (struct members_request){.id = ++n->members.next_id,
                                      .token = token,
                                      .action = action,
                                      .number = number,
                                      .since_ns = n->now_ns,
                                      .leader_ns = n->now_ns};
        return E_OK;
    }
    return E_FULL;
}

static void ask_leader(struct node *n, const struct raft_brief *s, struct members_request *r)
{
    struct members_ask a = {.id = r->id, .action = r->action, .number = r->number, .own = true};
    const struct other *o = s->leader.log ? node_other_by_raft(n, s->leader.node) : NULL;
    uint8_t bytes[ASK_BYTES];
    struct wire_writer w = wire_writer(bytes, sizeof(bytes));
    if (s->leader.log)
        r->leader_ns = n->now_ns;
    if (r->sent_ns && r->sent_term == s->term && n->now_ns - r->sent_ns < RETRY_NS)
        return;
    r->sent_ns = n->now_ns;
    r->sent_term = s->term;
    memcpy(a.boot_id, n->config.boot_id, sizeof(a.boot_id));
    wire_put_u64(&w, a.id);
    wire_put_u32(&w, a.action);
    wire_put_u32(&w, a.number);
    if (s->role == RAFT_LEADER)
        take_ask(n, &a);
    else if (o)
        node_send_control(n, o, CONTROL_MEMBERS, bytes, w.used);
}

static void end_request(struct node *n, struct members_request *r, err_t err, const char *words)
{
    struct members_request copy = *r;
    *r = (struct members_request){0};
    n->hooks.members_answered(n->hooks.context, copy.token, err, words ? words : copy.words);
}

void node_members_run(struct node *n)
{
    if (!n->raft_running)
        return;
    const struct raft_brief s = raft_brief(n->raft);
    for (uint32_t i = 0; i < NODE_ASKS_MAX; i++) {
        struct members_request *r = &n->members.requests[i];
        if (!r->id)
            continue;
        bool own_removal = r->action == CLUSTER_MEMBERS_REMOVE && r->number == node_number(n);
        if (own_removal && was_told(n)) /* whoever leads now goes on without this node, and does not hear it any more */
            end_request(n, r, E_OK, "this node is removed");
        else if (r->answered && (r->err || own_removal || s.applied >= r->index))
            end_request(n, r, r->err, NULL);
        else if (!r->answered && n->now_ns - r->leader_ns >= NO_LEADER_NS)
            end_request(n, r, E_NOT_DELIVERED, "no leader is reachable");
        else if (n->now_ns - r->since_ns >= ASKER_WAITS_NS)
            end_request(n, r, E_UNKNOWN, "the leader does not answer; the change may still take effect: see `nodes`");
        else if (!r->answered)
            ask_leader(n, &s, r);
    }
}

void node_members_end(struct node *n)
{
    for (uint32_t i = 0; i < NODE_ASKS_MAX; i++) {
        struct members_request *r = &n->members.requests[i];
        if (r->id && r->sent_ns)
            end_request(n, r, E_UNKNOWN, "this node is out of service; the change may still take effect: see `nodes`");
        else if (r->id)
            end_request(n, r, E_NOT_DELIVERED, "this node is out of service");
    }
}

uint64_t node_members_deadline(const struct node *n)
{
    for (uint32_t i = 0; i < NODE_ASKS_MAX; i++) {
        if (n->members.requests[i].id)
            return n->now_ns + RETRY_NS / 4;
    }
    return UINT64_MAX;
}

/* ---- what the leader says of the voters, known to all ---- */

void node_members_words(const struct node *n, struct wire_writer *w)
{
    wire_put_bytes(w, n->members.why, n->lead.leading ? strlen(n->members.why) : 0);
}

static struct raft_id leader_of(const struct node *n)
{
    return n->raft_running ? raft_brief(n->raft).leader : (struct raft_id){0, 0};
}

/* Only those of who leads here count. */
void node_members_take_words(struct node *n, const struct other *o, struct wire_reader *r)
{
    struct raft_id leader = leader_of(n), sender = raft_id_of(o->node_id, o->hello.log_id);
    size_t left = wire_left(r);
    const uint8_t *words = wire_take(r, left);
    if (!words || !left || left >= sizeof(n->members.said) || !o->heard || !leader.log ||
        !raft_id_equal(leader, sender))
        return;
    n->members.said_by = leader;
    n->members.said_ns = n->now_ns;
    memcpy(n->members.said, words, left);
    n->members.said[left] = 0;
}

static const char *leader_words(const struct node *n)
{
    if (n->lead.leading)
        return n->members.why;
    bool holds = n->members.said_ns && n->now_ns - n->members.said_ns < TOLD_NS &&
                 raft_id_equal(n->members.said_by, leader_of(n));
    return holds ? n->members.said : "";
}

static void put_half(const struct node *n, struct text *t, uint32_t half, const char *what)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    uint32_t count = 0, lost = 0, heard = 0;
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct raft_member *m = &conf->members[i];
        if (!(m->flags & half))
            continue;
        const struct other *o = session_of(n, m->id.node);
        count++;
        lost += node_log_lost(n, m->id);
        heard += is_own(n, m->id) || (o && o->hello.log_id[0] == m->id.log);
    }
    text_format(t, "%u%s, %u up, ", count, what, heard);
    if (lost)
        text_format(t, "%u with their log lost, ", lost);
    text_format(t, "%u needed", count / 2 + 1);
}

/* Unless it is known to be in memory only: nothing is claimed of a log that nobody told of. */
static bool may_be_kept(const struct node *n, struct raft_id id)
{
    const struct other *o = node_other_by_raft((struct node *)(uintptr_t)n, id.node);
    const struct tables_node *row = row_of(n, id.node);
    if (is_own(n, id))
        return n->durable;
    if (o && o->heard && o->hello.log_id[0] == id.log)
        return o->hello.durable;
    return !row || row->log_id[0] != id.log || row->durable;
}

enum kept node_kept(const struct node *n, const struct raft_conf *conf)
{
    uint32_t voters = 0, kept = 0;
    for (uint32_t i = 0; i < conf->count; i++) {
        bool votes = conf->members[i].flags & RAFT_VOTER;
        voters += votes;
        kept += votes && may_be_kept(n, conf->members[i].id);
    }
    return !kept ? KEPT_NOTHING : kept <= voters / 2 ? KEPT_TOO_FEW : KEPT_MAJORITY;
}

void node_put_voters(const struct node *n, struct text *t)
{
    static const char *const kept_words[] = {
        [KEPT_NOTHING] = "; no voter has a disk: the tables are lost if all lose power",
        [KEPT_TOO_FEW] = "; no majority has disks: `raft recover` is needed if all lose power",
        [KEPT_MAJORITY] = ""};
    const char *words;
    if (!n->raft_running || no_raft_conf(n))
        return;
    put_half(n, t, RAFT_VOTER, raft_conf_is_joint(raft_conf_now(n->raft)) ? " new" : "");
    if (raft_conf_is_joint(raft_conf_now(n->raft))) {
        text_put(t, "; joint with ");
        put_half(n, t, RAFT_VOTER_OLD, " old");
    }
    words = leader_words(n);
    if (words[0])
        text_format(t, "; %s", words);
    text_put(t, kept_words[node_kept(n, raft_conf_now(n->raft))]);
}

/* ---- so many logs are lost that nothing can be decided ever again ---- */

bool node_put_lost_majority(const struct node *n, struct text *t)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    uint32_t voters = 0, lost = 0;
    const struct raft_brief s = raft_brief(n->raft);
    for (uint32_t i = 0; i < conf->count; i++) {
        bool votes = conf->members[i].flags & RAFT_VOTER;
        voters += votes;
        lost += votes && node_log_lost(n, conf->members[i].id);
    }
    if (voters - lost > voters / 2)
        return false;
    text_format(t, "recovery: %u of %u voters lost their logs; last applied entry %lu; lost logs", lost, voters,
                s.applied);
    for (uint32_t i = 0; i < conf->count; i++) {
        if (!(conf->members[i].flags & RAFT_VOTER) || !node_log_lost(n, conf->members[i].id))
            continue;
        text_format(t, " %016lx", conf->members[i].id.log);
    }
    return true;
}
