/* The fault atlas: whose disk may be harmed or lost now. Harm may stand in several at once, in those of machines that
 * are off too, as long as what is promised can be kept whatever restarts next: the voters whose logs are whole are a
 * quorum, so they can elect a leader, and any majority that ever decided something has one of them in it. Of a harmed
 * log no more is expected than that it is repaired then. */
#include "sim.h"

bool atlas_is_whole(const struct machine *n)
{
    return n->id.log != 0 && !w.broken[n->number] && !n->disk.harmed && !n->disk.repairing;
}

bool atlas_has_quorum(const struct raft_conf *conf, const struct machine *without)
{
    uint8_t votes[RAFT_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct machine *n = machine_of(conf->members[i].id);
        votes[i] = n != NULL && n != without && atlas_is_whole(n) ? RAFT_VOTE_YES : RAFT_VOTE_NO;
    }
    return raft_conf_vote_result(conf, votes) == RAFT_VOTE_WON;
}

bool atlas_is_enough_for_pending(const struct machine *n, const struct machine *without)
{
    const struct raft *r = n->raft;
    struct raft_conf conf = *ghost_conf_now(), next;
    for (uint64_t i = ghost_conf_index() + 1; r->started && i <= r->last; i++) {
        struct raft_entry entry;
        struct raft_conf_change change;
        if (!raft_entry_at(r, i, &entry) || entry.type != RAFT_ENTRY_CONF ||
            raft_conf_change_decode(entry.data, entry.length, &change) != E_OK ||
            raft_conf_apply(&conf, &change, &next, NULL) != E_OK)
            continue;
        if (!atlas_has_quorum(&next, without))
            return false;
        conf = next;
    }
    return true;
}

/* That the newest change is decided is on the whole disk of somebody whom those who do not know it ask. Else they may
 * have to begin with the configuration before it. */
static bool is_newest_known(const struct raft_conf *before, const struct machine *without)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        const struct machine *n = &w.nodes[i];
        uint64_t knows =
            n->disk.durable_commit > n->disk.snapshot_index ? n->disk.durable_commit : n->disk.snapshot_index;
        if (n != without && atlas_is_whole(n) && raft_conf_member(before, n->id) != NULL && knows >= ghost_conf_index())
            return true;
    }
    return false;
}

bool atlas_is_wish_in_log(const struct machine *n)
{
    for (uint64_t i = n->raft->applied + 1; i <= n->raft->last; i++) {
        struct raft_entry entry;
        struct tables_op op;
        if (raft_entry_at(n->raft, i, &entry) && entry.type == RAFT_ENTRY_DATA &&
            tables_decode(entry.data, entry.length, &op) == E_OK && op.kind == TABLES_NODE_WISH)
            return true;
    }
    return false;
}

/* Whatever the operator asked for has come true. */
static bool is_as_wished(const struct tables_node *row)
{
    const struct machine *n = &w.nodes[row->node_id[0]];
    const struct raft_member *m = raft_conf_member(ghost_conf_now(), n->id);
    bool votes = m != NULL && (m->flags & RAFT_VOTER) != 0;
    return row->wish == TABLES_WISH_NONE ||
           (row->wish == TABLES_WISH_REMOVED ? m == NULL : votes == (row->wish == TABLES_WISH_VOTER));
}

/* The leader moves votes as an operator wishes, and cannot know of harm that nobody has read yet. */
static bool is_wish_open(const struct machine *n)
{
    for (uint32_t machine = 1; n->up && machine <= w.p.nodes; machine++) {
        const uint64_t id[2] = {machine, 0};
        const struct tables_node *row = tables_node_by_id(n->tables, id);
        if (row != NULL && !is_as_wished(row))
            return true;
    }
    return atlas_is_wish_in_log(n) || operator_is_waiting(n);
}

bool atlas_is_harm_unread(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (w.nodes[i].disk.harmed)
            return true;
    return false;
}

/* By the rule all nodes may come to vote before the harm is known. */
static bool is_enough_for_all(const struct machine *without)
{
    struct raft_conf all = {.count = 0};
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        all.members[all.count++] = (struct raft_member){w.nodes[i].id, RAFT_VOTER};
    return atlas_has_quorum(&all, without);
}

bool atlas_can_spare(const struct machine *n)
{
    const struct raft_conf *before = ghost_conf_before(1);
    if (!atlas_has_quorum(ghost_conf_now(), n) || !is_enough_for_all(n) ||
        (before != NULL && !is_newest_known(before, n) && !atlas_has_quorum(before, n)))
        return false;
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (is_wish_open(&w.nodes[i]) || !atlas_is_enough_for_pending(&w.nodes[i], n))
            return false;
    return true;
}
