/* What a node says of itself and of the others. */
#include "../node_state.h"

static bool quorum(const struct node *n)
{
    struct raft_status s;
    if (!n->raft_running)
        return false;
    raft_status(n->raft, &s);
    return s.quorum;
}

/* ---- status ---- */

static uint32_t role_of(const struct raft_status *s)
{
    switch (s->role) {
    case RAFT_LEADER:
        return 4;
    case RAFT_CANDIDATE:
    case RAFT_PRE_CANDIDATE:
        return 3;
    default:
        return s->voter ? 2 : 1;
    }
}

uint32_t node_number_of(struct node *n, uint64_t raft_node)
{
    const struct tables_node *row = n->tables ? tables_node_by_raft(n->tables, raft_node) : NULL;
    if (row)
        return row->number;
    if (raft_node == n->config.node_id[0])
        return node_number(n);
    const struct other *o = node_other_by_raft(n, raft_node);
    return o ? o->number : 0;
}

static void put_raft(struct node *n, struct cluster_status *s)
{
    struct raft_status r;
    raft_status(n->raft, &r);
    s->role = role_of(&r);
    s->leader = r.leader.log ? node_number_of(n, r.leader.node) : 0;
    s->term = r.term;
    s->commit = r.commit;
    s->applied = r.applied;
    s->last_index = r.last;
    s->durable_index = r.stable;
    s->voter = r.voter;
    s->quorum = r.quorum;
}

static void put_links(struct node *n, struct cluster_status *s)
{
    struct link_statistics l;
    link_statistics(n->link, &l);
    s->frames_wrong_key = l.rejected.wrong_key;
    s->frames_replayed = l.rejected.replayed;
    s->frames_damaged = l.rejected.damaged;
    s->frames_foreign = l.rejected.foreign;
    s->frames_old_key = l.rejected.old_key;
    s->frames_excess = l.rejected.excess;
    s->frames_false_log = l.rejected.false_log;
    for (uint32_t i = 0; i < SEAL_COUNTERS; i++)
        s->refused_ipv4[i] = l.rejected_from[i].ipv4;
    s->frames_sent = l.frames_out;
    s->frames_received = l.frames_in;
    s->bytes_sent = l.bytes_out;
    s->bytes_received = l.bytes_in;
}

static const struct other *other_with(struct node *n, const uint64_t node_id[2])
{
    const struct other *o = node_other_by_raft(n, node_id[0]);
    return o && same_id(o->node_id, node_id) ? o : NULL;
}

static void count_nodes(struct node *n, struct cluster_status *s)
{
    struct node_set known = n->tables ? tables_node_sets(n->tables)->known : (struct node_set){0};
    node_set_add(&known, node_number(n));
    for (uint32_t i = 0; i < n->others_end; i++)
        node_set_add(&known, n->others[i].number);
    EACH_NODE_OF (number, &known) {
        const struct tables_node *row = n->tables ? tables_node(n->tables, number) : NULL;
        const bool is_there = !row || same_id(row->node_id, n->config.node_id) || other_with(n, row->node_id);
        s->nodes_known++;
        s->nodes_up += is_there && !(row && row->wish == TABLES_WISH_REMOVED);
    }
}

/* Repair and a full disk are not failures: the disk works. */
static bool is_log_failure(enum trouble trouble)
{
    return trouble != TROUBLE_NONE && trouble != TROUBLE_REPAIR && trouble != TROUBLE_FULL;
}

static void put_health(const struct node *n, struct cluster_status *s)
{
    s->log_failing = node_log_failing(n) || is_log_failure(node_trouble(n));
    s->cannot_commit = !s->quorum || !n->proposals.applied_join || node_log_failing(n) || n->space.full_said;
    s->log_used_percent = n->log.used_percent;
    s->tables_used_percent = n->tables ? (uint8_t)tables_used_percent(n->tables) : 0;
}

void node_status(struct node *n, struct cluster_status *s)
{
    memset(s, 0, sizeof(*s));
    struct text t = text_begin(s->waiting, sizeof(s->waiting));
    s->reason = node_waiting(n, &t);
    s->state = node_state(n);
    s->node = node_number_known(n);
    memcpy(s->node_id, n->config.node_id, sizeof(s->node_id));
    memcpy(s->boot_id, n->config.boot_id, sizeof(s->boot_id));
    if (n->stage != STAGE_BLANK)
        memcpy(s->cluster_id, n->cluster_id, sizeof(s->cluster_id));
    if (n->log.log_known)
        memcpy(s->log_id, n->log_id, sizeof(s->log_id));
    s->durable = n->durable;
    memcpy(s->cluster_name, n->config.cluster_name, sizeof(s->cluster_name));
    if (n->raft_running)
        put_raft(n, s);
    t = text_begin(s->voters, sizeof(s->voters));
    node_put_voters(n, &t);
    put_health(n, s);
    put_links(n, s);
    count_nodes(n, s);
}

/* ---- nodes ---- */

static void put_member(struct node *n, struct cluster_node *row)
{
    if (!n->raft_running)
        return;
    const struct raft_brief s = raft_brief(n->raft);
    struct raft_id id = raft_id_of(row->node_id, row->log_id);
    const struct raft_member *m = raft_conf_member(raft_conf_now(n->raft), id);
    const struct raft_peer *p = raft_peer(n->raft, id);
    row->voter = m && m->flags & RAFT_VOTER;
    row->leader = s.leader.log && s.leader.node == id.node;
    row->match_index = p ? p->match : 0;
}

/* The row's node, as its link shows it now: its disk may be another than the tables know. */
static enum trouble trouble_of(struct node *n, const struct cluster_node *row)
{
    const struct other *o = other_with(n, row->node_id);
    if (same_id(row->node_id, n->config.node_id))
        return node_trouble(n);
    return o && o->heard ? o->hello.trouble : TROUBLE_NONE;
}

static bool runs_older_image(struct node *n, const struct cluster_node *row)
{
    const struct other *o = other_with(n, row->node_id);
    return o && o->heard && (o->hello.is_refused || o->hello.level < n->levels.cluster);
}

static bool log_fails_at(struct node *n, const struct cluster_node *row)
{
    const struct other *o = other_with(n, row->node_id);
    return same_id(row->node_id, n->config.node_id) ? node_log_failing(n) : o && o->heard && o->hello.log_failing;
}

static bool name_is_shared(const struct node *n, const struct cluster_node *row)
{
    if (!n->tables || !node_set_has(&tables_node_sets(n->tables)->namesakes, row->node))
        return false;
    EACH_NODE_ROW (other, n->tables) {
        if (other->number != row->node && other->wish != TABLES_WISH_REMOVED &&
            memcmp(other->name, row->name, sizeof(row->name)) == 0)
            return true;
    }
    return false;
}

static bool old_log_votes(struct node *n, const struct cluster_node *row)
{
    const struct raft_conf *conf = n->raft_running ? &n->raft->voters : NULL;
    for (uint32_t i = 0; conf && i < conf->count; i++) {
        const struct raft_member *m = &conf->members[i];
        if (m->id.node == row->node_id[0] && m->id.log != row->log_id[0] && m->flags & RAFT_VOTER)
            return true;
    }
    return false;
}

static const char *membership(const struct raft_member *m)
{
    if (!m)
        return "";
    if (m->flags & RAFT_LEARNER_NEXT || m->flags == RAFT_VOTER_OLD)
        return "is giving up its vote";
    return m->flags == RAFT_VOTER ? "" : m->flags & RAFT_VOTER_OLD ? "its vote is changing" : "";
}

static void add_note(struct text *t, const char *note)
{
    text_format(t, "%s%s", t->used ? ", " : "", note);
}

static void put_note(struct node *n, struct cluster_node *row)
{
    static const char *const wishes[TABLES_WISHES] = {"", "promoted by an operator", "demoted by an operator",
                                                      CLUSTER_NOTE_DRAINED, "removed"};
    enum trouble trouble = trouble_of(n, row);
    const struct tables_node *known = n->tables ? tables_node(n->tables, row->node) : NULL;
    struct text t = text_begin(row->note, sizeof(row->note));
    const struct raft_conf *conf = n->raft_running ? raft_conf_now(n->raft) : NULL;
    const char *joint = conf ? membership(raft_conf_member(conf, raft_id_of(row->node_id, row->log_id))) : "";
    if (known && known->wish)
        text_put(&t, wishes[known->wish]);
    if (known && known->wish == TABLES_WISH_REMOVED)
        row->state = 3;
    row->log_failing = log_fails_at(n, row) || is_log_failure(trouble);
    if (node_superseded(n) && same_id(row->node_id, n->config.node_id)) {
        add_note(&t, "out of service: older epoch; run `raft wipe`");
        return;
    }
    if (runs_older_image(n, row)) {
        add_note(&t, "refused: its image is too old; boot this release there");
        return;
    }
    if (log_fails_at(n, row)) {
        add_note(&t, "out of service: its log disk fails or stalls");
        return;
    }
    if (trouble != TROUBLE_NONE) {
        add_note(&t, node_trouble_note(trouble));
        return;
    }
    if (row->state == 4) {
        add_note(&t, node_refused_note(n, node_refused(n, row->node_id)));
        return;
    }
    if (joint[0])
        add_note(&t, joint);
    if (old_log_votes(n, row))
        add_note(&t, "its log was lost; cannot vote");
    if (!t.used && name_is_shared(n, row))
        text_put(&t, "another node has the same name");
    if (!t.used && known && known->asked_name[0] && !known->renamed)
        text_format(&t, CLUSTER_NOTE_NAME_REFUSED ": %s", known->asked_name);
}

static void put_heard(struct node *n, const struct other *o, struct cluster_node *row)
{
    struct link_peer_view view;
    if (!link_peer(n->link, node_other_slot(n, o), &view))
        return;
    row->state = 1;
    row->ipv4 = view.address.ipv4;
    row->last_heard_ns = n->now_ns - view.heard_ns;
    row->free_bytes = o->load.free_bytes;
    row->running = o->load.running;
    row->busy_percent = o->load.busy_percent;
}

static void put_self(struct node *n, struct cluster_node *row)
{
    row->state = 1;
    row->ipv4 = n->links.ipv4;
    row->free_bytes = n->load.free_bytes;
    row->running = n->load.running;
    row->busy_percent = n->load.busy_percent;
}

/* Not heard now: when it last was, as far as the link remembers. */
static void put_silence(struct node *n, struct cluster_node *row)
{
    struct link_peer_view view;
    row->state = node_refused(n, row->node_id) ? 4 : 2;
    row->last_heard_ns = UINT64_MAX;
    if (link_peer(n->link, link_slot_of(n->link, row->node_id[0]), &view) && view.heard_ns &&
        same_id(view.identity.node_id, row->node_id))
        row->last_heard_ns = n->now_ns - view.heard_ns;
}

static void put_presence(struct node *n, struct cluster_node *row)
{
    const struct other *o = other_with(n, row->node_id);
    if (same_id(row->node_id, n->config.node_id))
        put_self(n, row);
    else if (o)
        put_heard(n, o, row);
    else
        put_silence(n, row);
}

static bool row_from_tables(struct node *n, uint32_t number, struct cluster_node *row)
{
    const struct tables_node *t = n->tables ? tables_node(n->tables, number) : NULL;
    if (!t)
        return false;
    memcpy(row->node_id, t->node_id, sizeof(row->node_id));
    memcpy(row->log_id, t->log_id, sizeof(row->log_id));
    memcpy(row->boot_id, t->boot_id, sizeof(row->boot_id));
    memcpy(row->name, t->name, sizeof(row->name));
    row->durable = t->durable;
    row->cpus = t->cpus;
    return true;
}

/* Known from its link alone, as before there are tables. */
static bool row_from_link(struct node *n, uint32_t number, struct cluster_node *row)
{
    struct link_peer_view view;
    const struct other *o = node_other_by_number(n, number);
    if (number == node_number(n)) {
        memcpy(row->node_id, n->config.node_id, sizeof(row->node_id));
        memcpy(row->log_id, n->log_id, sizeof(row->log_id));
        memcpy(row->boot_id, n->config.boot_id, sizeof(row->boot_id));
        memcpy(row->name, n->config.name, sizeof(row->name));
        row->durable = n->durable;
        return true;
    }
    if (!o || !link_peer(n->link, node_other_slot(n, o), &view))
        return false;
    memcpy(row->node_id, o->node_id, sizeof(row->node_id));
    memcpy(row->log_id, o->hello.log_id, sizeof(row->log_id));
    memcpy(row->boot_id, o->boot_id, sizeof(row->boot_id));
    memcpy(row->name, view.identity.name, sizeof(row->name));
    row->durable = o->hello.durable;
    return true;
}

uint32_t node_highest_known(const struct node *n)
{
    uint32_t highest = larger(node_number(n), n->links.highest_number);
    if (n->tables)
        EACH_NODE_OF (number, &tables_node_sets(n->tables)->known)
            highest = larger(highest, number);
    return highest;
}

bool node_row(struct node *n, uint32_t number, struct cluster_node *row)
{
    memset(row, 0, sizeof(*row));
    if (!number || (!row_from_tables(n, number, row) && !row_from_link(n, number, row)))
        return false;
    row->node = number;
    put_presence(n, row);
    put_member(n, row);
    put_note(n, row);
    return true;
}

/* ---- for people ---- */

#define LEARNERS_SHOWN 36u /* so that the voters and the last line fit into one answer */

static const char *member_role(const struct raft_conf *conf, uint32_t flags)
{
    if (flags & RAFT_LEARNER_NEXT)
        return "  old voter, then learner";
    if (flags == RAFT_VOTER)
        return raft_conf_is_joint(conf) ? "  new voter" : "  voter";
    if (flags == RAFT_VOTER_OLD)
        return "  old voter";
    return flags & RAFT_VOTER ? "  voter" : "  learner";
}

static void put_member_line(struct node *n, struct text *t, const struct raft_member *m)
{
    const struct raft_peer *p = raft_peer(n->raft, m->id);
    uint32_t number = node_number_of(n, m->id.node);
    const struct tables_node *row = n->tables ? tables_node(n->tables, number) : NULL;
    text_format(t, "  node %u  log %016lx%s", number, m->id.log, member_role(raft_conf_now(n->raft), m->flags));
    if (node_log_lost(n, m->id))
        text_put(t, ", lost");
    else if (row)
        text_put(t, row->durable ? ", durable" : ", memory");
    if (p)
        text_format(t, "  match %lu", p->match);
    text_put(t, "\n");
}

static void put_words(struct text *t, const char *what, const char *words)
{
    if (!words[0])
        return;
    text_format(t, "%s%s\n", what, words);
}

size_t node_raft_text(struct node *n, char *to, size_t room)
{
    static const char *const roles[] = {"none", "learner", "follower", "candidate", "leader"};
    struct text t = text_begin(to, room);
    struct cluster_status s;
    node_status(n, &s);
    text_format(&t, "role         %s, log %s\n", roles[s.role], s.durable ? "on disk" : "in memory");
    text_format(&t, "leader       node %u\n", s.leader);
    text_format(&t, "term         %lu\n", s.term);
    if (n->raft_running && n->consensus.was_role == RAFT_LEADER) {
        text_format(&t, "elected      in %lu us (%lu ms from candidate to leader)\n", n->consensus.election_ns / 1000,
                    n->consensus.election_ns / 1000000);
    }
    text_format(&t, "last entry   %lu\n", s.last_index);
    text_format(&t, "durable      %lu\n", s.durable_index);
    text_format(&t, "committed    %lu\n", s.commit);
    text_format(&t, "applied      %lu\n", s.applied);
    text_format(&t, "snapshot     %lu\n", n->snapshot.saved_label.index);
    text_put(&t, quorum(n) ? "quorum       yes\n" : "quorum       no\n");
    put_words(&t, "voters       ", s.voters);
    text_put(&t, "members\n");
    const struct raft_conf *conf = n->raft_running ? raft_conf_now(n->raft) : NULL;
    uint32_t learners = 0;
    for (uint32_t i = 0; conf && i < conf->count; i++) {
        if (conf->members[i].flags != RAFT_LEARNER || ++learners <= LEARNERS_SHOWN)
            put_member_line(n, &t, &conf->members[i]);
    }
    if (learners > LEARNERS_SHOWN)
        text_format(&t, "  and %u more learners, which `nodes` lists\n", learners - LEARNERS_SHOWN);
    put_words(&t, "waits for    ", s.waiting);
    return t.used;
}
