/* What a node is waiting for: a reason code and a short fact. The advice is in abi/cluster_reasons.def. */
#include "../node_state.h"

static enum cluster_reason because(struct text *t, enum cluster_reason reason, const char *fact)
{
    text_put(t, fact);
    return reason;
}

static enum cluster_reason for_network(const struct node *n, struct text *t)
{
    if (n->links.unplugged)
        return because(t, CLUSTER_REASON_NO_CARRIER, "a network cable");
    if (n->links.peer_state == 1)
        return because(t, CLUSTER_REASON_NO_NIC, "a NIC");
    if (n->links.peer_state == 2)
        return because(t, CLUSTER_REASON_NO_ADDRESS, "a network address");
    return because(t, CLUSTER_REASON_NETWORK_STARTING, "the network server");
}

static void put_voters(struct text *t, uint32_t heard, uint32_t all)
{
    text_format(t, "voters: %u of %u up", heard, all);
}

/* Logs that vote, not machines: one whose log was lost is heard and yet does not count. */
static void put_conf_voters(struct node *n, struct text *t)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    uint32_t heard = 0, all = 0;
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct raft_member *m = &conf->members[i];
        const struct other *o = node_other_by_raft(n, m->id.node);
        if (!(m->flags & (RAFT_VOTER | RAFT_VOTER_OLD)))
            continue;
        bool self = raft_id_equal(m->id, raft_id_of(n->config.node_id, n->log_id));
        if (self || (o && o->heard && o->hello.log_id[0] == m->id.log))
            heard++;
        all++;
    }
    put_voters(t, heard, all);
}

static void put_missing(struct text *t, const struct node *n)
{
    bool any = false;
    put_voters(t, node_voters_linked(n), n->config.voter_count);
    for (uint32_t v = 1; v <= n->config.voter_count; v++) {
        if (!node_voter_missing(n, v))
            continue;
        text_format(t, "%s%u", any ? " and " : ", missing: voter ", v);
        any = true;
    }
}

static enum cluster_reason before_start(const struct node *n, struct text *t)
{
    const struct other *o = node_hears_cluster(n);
    if (node_has_namesake(n))
        return because(t, CLUSTER_REASON_IDENTITY_MOVED, "a log disk, or another UUID");
    if (node_has_twin(n))
        return because(t, CLUSTER_REASON_DUPLICATE_IDENTITY,
                       "a unique identity: another machine has the same UUID or MAC address");
    if (o && !o->hello.led)
        return because(t, CLUSTER_REASON_NO_LEADER, "the cluster to have a leader that can add this node");
    if (o && same_id(o->hello.cluster_id, n->recovery.left_cluster_id))
        return because(t, CLUSTER_REASON_OLD_EPOCH, "a node of the recovered cluster");
    if (n->stage == STAGE_PREPARED || (n->config.genesis && n->config.voter)) {
        text_put(t, n->stage == STAGE_PREPARED ? "all voters to record the new cluster; "
                                               : "all voters of the new cluster; ");
        put_missing(t, n);
        return CLUSTER_REASON_GENESIS;
    }
    if (n->log.log_state == LOG_ABSENT)
        return because(t, CLUSTER_REASON_NO_LOG_DISK, "a usable log disk, or a cluster to join without a vote");
    if (n->log.log_state == LOG_DAMAGED)
        return because(t, CLUSTER_REASON_NO_LOG_DISK, "a cluster to join without a vote: the log disk is damaged");
    text_put(t, n->log.log_state == LOG_NONE ? "a cluster to join (the log is in memory and starts empty"
                                             : "a cluster to join (the log is blank");
    return because(t, CLUSTER_REASON_NO_CLUSTER,
                   n->config.genesis ? "; `voters` does not name this machine)" : "; genesis is not set)");
}

static bool log_server_gone(const struct node *n)
{
    return n->durable && n->log.phase == LOG_PHASE_NONE;
}

/* Disk problems that a member keeps running with. */
static enum cluster_reason for_disk(const struct node *n, struct text *t)
{
    if (log_server_gone(n)) {
        text_format(t, "the log server, which has exited %u", n->log.log_ends);
        return because(t, CLUSTER_REASON_LOG_SERVER_DOWN, n->log.log_ends == 1 ? " time" : " times");
    }
    if (node_log_failing(n))
        return because(t, CLUSTER_REASON_LOG_FAILING, "the log disk to complete a write");
    if (node_repairing(n)) {
        text_format(t, "the leader to resend lost entries up to %lu", node_repairing(n));
        return CLUSTER_REASON_LOG_REPAIR;
    }
    if (n->space.snapshot_too_big)
        return because(t, CLUSTER_REASON_LOG_FULL,
                       "keys to be removed: the log disk is full, the tables do not fit on it");
    if (n->space.full_said)
        return because(t, CLUSTER_REASON_LOG_FULL, "free space: the log disk is full");
    if (!tables_fit(n->tables, tables_room(n->tables)))
        return because(t, CLUSTER_REASON_LOG_FULL,
                       "keys to be removed: the tables fill the capacity of the smallest voter");
    return CLUSTER_REASON_NONE;
}

static enum cluster_reason for_leader(struct node *n, struct text *t)
{
    if (node_put_lost_majority(n, t))
        return CLUSTER_REASON_MAJORITY_LOST;
    text_put(t, "a leader; ");
    put_conf_voters(n, t);
    const struct refused *refused = node_refused(n, NULL);
    if (refused && refused->reason == LINK_OTHER_CLUSTER)
        text_put(t, node_kin(n, refused->cluster_id) == KIN_STRANGER
                        ? "; nodes of another cluster are refused: see `raft wipe`"
                        : "; nodes of another epoch are refused: see `raft wipe`");
    return CLUSTER_REASON_NO_LEADER;
}

static enum cluster_reason in_cluster(struct node *n, struct text *t)
{
    struct raft_status s;
    raft_status(n->raft, &s);
    if (node_log_failing(n))
        return for_disk(n, t);
    if (!node_listens(n) && !(s.role == RAFT_LEADER && n->proposals.applied_join))
        return for_network(n, t);
    if (node_is_removed(n))
        return because(t, CLUSTER_REASON_REMOVED, "`nodes add`: this node was removed from the cluster");
    if (no_raft_conf(n))
        return because(t, CLUSTER_REASON_JOINING, "the leader to add this node");
    if (!s.leader.log)
        return for_leader(n, t);
    if (!node_own_row(n) && !tables_join_number(n->tables, &(struct tables_op){.kind = TABLES_NODE_JOIN}))
        return because(t, CLUSTER_REASON_NO_NUMBER, "a node number: all are in use");
    if (!n->proposals.applied_join)
        return because(t, CLUSTER_REASON_JOINING, "the leader to register this boot");
    if (s.applied < s.commit && !log_server_gone(n)) /* without it nothing can be applied */
        return because(t, CLUSTER_REASON_CATCHING_UP, "its copy of the tables to catch up");
    return for_disk(n, t);
}

static enum cluster_reason stopped_by(enum trouble trouble)
{
    switch (trouble) {
    case TROUBLE_OLDER:
        return CLUSTER_REASON_LOG_OUTDATED;
    case TROUBLE_MOVED:
        return CLUSTER_REASON_LOG_MOVED;
    case TROUBLE_DIFFERS:
        return CLUSTER_REASON_TABLES_DIFFER;
    default:
        return CLUSTER_REASON_STOPPED;
    }
}

enum cluster_reason node_waiting(struct node *n, struct text *t)
{
    enum cluster_state state = node_state(n);
    if (state == CLUSTER_MEMBER && node_awaits_finalize(n)) { /* no other reason may hide it: the servers obey it */
        text_format(t, "`upgrade finalize`: the cluster is at format level %u", tables_level(n->tables));
        return CLUSTER_REASON_NOT_FINALIZED;
    }
    if (n->problem)
        return because(t, node_superseded(n) ? CLUSTER_REASON_SUPERSEDED : stopped_by(n->trouble), n->problem);
    if (state != CLUSTER_MEMBER && node_put_key_missing(n, t))
        return CLUSTER_REASON_KEY_MISSING;
    if (!n->consensus.was_led && node_hears_earlier_release(n))
        return because(t, CLUSTER_REASON_EARLIER_RELEASE,
                       "the other nodes to run this release: it cannot join older ones below format level 9");
    if (n->recovery.adopting)
        return because(t, CLUSTER_REASON_RECOVERING, "the recovered state to be written");
    if (state == CLUSTER_LOG)
        return because(t, CLUSTER_REASON_LOG_OPENING,
                       n->log.log_known && n->log.phase != LOG_PHASE_NONE ? "the log to be read"
                                                                          : "the log to be opened");
    if (n->raft_running)
        return in_cluster(n, t);
    if (state == CLUSTER_LINK)
        return for_network(n, t);
    return before_start(n, t);
}
