/* What the leader does beside leading: cluster time and leases, and members. */
#include "../node_state.h"

#include <base/compare.h>

#define QUIET_HEARTBEATS 3u
#define QUIET_LEAST_NS   300000000ull
#define LATE_LOOK_NS     200000ull /* for each node that has a link, between two looks for late ones */

static bool propose_at(struct node *n, const struct tables_op *op, uint64_t *index_out, uint64_t *term_out)
{
    size_t bytes = tables_encode(op, n->record, TABLES_ENTRY_MAX);
    return raft_propose(n->raft, n->record, bytes, index_out, term_out) == E_OK;
}

static bool propose(struct node *n, const struct tables_op *op)
{
    uint64_t index, term;
    return propose_at(n, op, &index, &term);
}

/* Such a node cannot apply the renewal of its lease, so its work is frozen. Its locks and tasks must go to others. */
static bool applies_nothing(const struct other *o)
{
    const enum trouble trouble = o->hello.trouble;
    return o->hello.log_failing || trouble == TROUBLE_FAILED || trouble == TROUBLE_OLDER || trouble == TROUBLE_DIFFERS;
}

/* Heard and in service, with the boot that the tables know. */
static const struct other *present(struct node *n, const struct tables_node *row)
{
    const struct other *o = node_other_by_raft(n, row->node_id[0]);
    return o && same_id(o->node_id, row->node_id) && same_id(o->boot_id, row->boot_id) && !applies_nothing(o) ? o
                                                                                                              : NULL;
}

static bool is_self(const struct node *n, const struct tables_node *row)
{
    return same_id(row->node_id, n->config.node_id) && same_id(row->boot_id, n->config.boot_id);
}

/* ---- time and leases ---- */

uint64_t node_cluster_now(struct node *n)
{
    return lease_clock_now(&n->lead.lead_clock, n->tables, n->now_ns);
}

/* The live nodes that are there, with the boots that their rows have, and whose last report is recent. */
static struct node_set who_reports(struct node *n)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (number, &tables_node_sets(n->tables)->live) {
        const struct tables_node *row = tables_node(n->tables, number);
        const struct other *o = present(n, row);
        if (is_self(n, row) || (o && n->now_ns - o->load_ns <= lease_renew_ns(n->tables)))
            node_set_add(&nodes, number);
    }
    return nodes;
}

/* The same for those that have sent anything within the limit. */
static struct node_set who_was_heard(struct node *n, uint64_t limit_ns)
{
    struct node_set nodes = {0};
    EACH_NODE_OF (number, &tables_node_sets(n->tables)->live) {
        const struct tables_node *row = tables_node(n->tables, number);
        const struct other *o = present(n, row);
        struct link_peer_view view;
        bool heard = o && link_peer(n->link, node_other_slot(n, o), &view) && n->now_ns - view.heard_ns <= limit_ns;
        if (heard || is_self(n, row))
            node_set_add(&nodes, number);
    }
    return nodes;
}

/* Those that were heard within a few heartbeats. The others may have failed since their last report. */
static struct node_set who_answers(struct node *n)
{
    const uint64_t limit_ns = larger(QUIET_HEARTBEATS * n->config.heartbeat_ns, QUIET_LEAST_NS);
    return who_was_heard(n, smaller(limit_ns, lease_renew_ns(n->tables)));
}

static void note_renewed(struct node *n, const struct node_set *renewed, uint64_t cluster_ns)
{
    const struct node_set *live = &tables_node_sets(n->tables)->live;
    struct node_set left_out = *live, reported = who_reports(n);
    node_set_subtract(&left_out, renewed);
    EACH_NODE_OF (number, &left_out) {
        if (tables_lease_end(n->tables, tables_node(n->tables, number)) > cluster_ns)
            node_set_add(&n->lead.running_out, number);
    }
    node_set_intersect(&n->lead.running_out, &left_out);
    node_set_intersect(&n->lead.unheard, &left_out);
    node_set_intersect(&reported, renewed);
    node_set_intersect(&n->lead.unreported, live);
    node_set_subtract(&n->lead.unreported, &reported);
}

/* False: the log had no capacity for the entry. */
static bool renew(struct node *n, uint64_t cluster_ns)
{
    struct tables_op op;
    struct tables_log_end ends[TABLES_LOG_ENDS_MAX];
    uint64_t index, term;
    const struct node_set answering = who_answers(n);
    lease_renewal(n->tables, &answering, cluster_ns, &op);
    note_renewed(n, &op.renew.renewed, cluster_ns);
    node_seen_tell(n, ends, &op);
    if (!propose_at(n, &op, &index, &term))
        return false;
    node_lease_renewed(n, index, term);
    return true;
}

/* A node counts its lease from its report, so one that was left out, or renewed on an old report, cannot wait for the
 * next regular renewal. */
static void renew_for_late_nodes(struct node *n)
{
    if (node_set_is_empty(&n->lead.unreported) || n->now_ns < n->lead.late_due_ns)
        return;
    n->lead.late_due_ns = n->now_ns + n->links.up * LATE_LOOK_NS;
    const struct node_set answering = who_answers(n);
    struct node_set late = who_reports(n);
    node_set_intersect(&late, &n->lead.unreported);
    node_set_unite(&late, &n->lead.unheard);
    node_set_intersect(&late, &answering);
    if (!node_set_is_empty(&late))
        renew(n, node_cluster_now(n));
}

static void expire(struct node *n, const struct node_set *nodes, uint64_t cluster_ns, uint64_t term)
{
    struct tables_op op;
    for (uint32_t i = 0; (i = lease_expiry(n->tables, nodes, cluster_ns, term, i, &op)) != 0;)
        propose(n, &op);
}

/* A change of the length extends every lease (settings_apply_lease), so it may only follow a renewal of all live nodes.
 * Otherwise leaders with different lengths could extend a dead node's lease without end. */
static void tell_lease(struct node *n)
{
    uint64_t length_ns = n->config.lease_ns ? n->config.lease_ns : TABLES_LEASE_NS;
    if (length_ns != tables_lease_ns(n->tables) && tables_supports(n->tables, TABLES_LEASE))
        propose(n, &(struct tables_op){.kind = TABLES_LEASE, .lease = {length_ns}});
}

/* A link can outlast a lease, the longer the more nodes there are. So a node is given up after this much silence. */
static uint64_t patience_ns(const struct node *n)
{
    return tables_lease_ns(n->tables) / 5 * 4;
}

/* A node must also have been left out of a renewal, since otherwise this machine may have been paused. */
static struct node_set who_may_be_alive(struct node *n)
{
    const struct node_set heard = who_was_heard(n, patience_ns(n));
    struct node_set nodes = who_was_heard(n, UINT64_MAX);
    node_set_subtract(&nodes, &n->lead.unheard);
    node_set_unite(&nodes, &heard);
    return nodes;
}

/* A silent node's lease can end, or the patience with it, before the regular renewal. A distant node needs an
 * earlier one. */
static uint64_t next_renewal_ns(struct node *n, uint64_t cluster_ns)
{
    const struct node_set answering = who_answers(n);
    uint64_t due_ns = n->now_ns + lease_renew_after(n->tables, &answering, cluster_ns);
    for (uint32_t i = 0; i < n->others_end; i++) {
        struct link_peer_view view;
        if (!n->others[i].session || !link_peer(n->link, i, &view) || view.heard_ns + patience_ns(n) < n->now_ns)
            continue;
        due_ns = smaller(due_ns, view.heard_ns + patience_ns(n) + 1);
        due_ns = smaller(due_ns, n->now_ns + lease_renew_over(n->tables, view.rtt_ns));
    }
    return due_ns;
}

/* ---- room for snapshots ---- */

static void tell_room(struct node *n)
{
    uint64_t room = node_full_least_room(n);
    if (room != tables_room(n->tables))
        propose(n, &(struct tables_op){.kind = TABLES_ROOM, .room = {room}});
}

/* ---- what ended nodes held ---- */

/* One slice at a time, so that other entries pass between them. */
static void release_slice(struct node *n)
{
    const uint32_t number = tables_release_due(n->tables);
    uint64_t term;
    if (number && tables_applied_index(n->tables) >= n->lead.release_index)
        propose_at(n, &(struct tables_op){.kind = TABLES_RELEASE, .release = {number}}, &n->lead.release_index, &term);
}

/* ---- a round ---- */

static void begin_leading(struct node *n)
{
    n->lead.leading = true;
    lease_clock_begin(&n->lead.lead_clock, n->tables, n->now_ns);
    n->lead.renew_due_ns = n->lead.release_index = 0;
    n->lead.running_out = (struct node_set){0};
    n->lead.unheard = tables_node_sets(n->tables)->live; /* lease_clock_begin gives every node time to be heard */
}

void node_lead_run(struct node *n)
{
    if (!n->raft_running)
        return;
    const struct raft_brief s = raft_brief(n->raft);
    if (s.leader.log && s.term != n->lead.reported_term) { /* a new leader needs a recent report to renew this node */
        n->lead.reported_term = s.term;
        n->links.load_due_ns = 0;
    }
    if (s.role != RAFT_LEADER || tables_applied_term(n->tables) != s.term) {
        n->lead.leading = false;
        lease_clock_follow(&n->lead.lead_clock, n->tables, n->now_ns);
        return;
    }
    bool begins = !n->lead.leading;
    if (begins)
        begin_leading(n);
    node_members_lead(n, begins);
    release_slice(n);
    if (n->now_ns < n->lead.renew_due_ns) {
        renew_for_late_nodes(n);
        return;
    }
    const struct node_set nodes = who_may_be_alive(n);
    const uint64_t cluster_ns = node_cluster_now(n);
    n->lead.unheard = n->lead.unreported = tables_node_sets(n->tables)->live;
    bool all_renewed = renew(n, cluster_ns) && node_set_is_empty(&n->lead.unheard);
    expire(n, &nodes, cluster_ns, s.term);
    n->lead.renew_due_ns = next_renewal_ns(n, cluster_ns);
    tell_room(n);
    if (all_renewed)
        tell_lease(n);
}

/* Its lease may be over, or end before the next renewal. A lease that ended unobserved waits for that renewal: this
 * machine may have been paused, and the link may come back. */
void node_lead_link_ended(struct node *n, uint32_t number)
{
    if (node_set_has(&n->lead.running_out, number))
        n->lead.renew_due_ns = 0;
}

uint64_t node_lead_deadline(const struct node *n)
{
    return n->lead.leading ? n->lead.renew_due_ns : UINT64_MAX;
}
