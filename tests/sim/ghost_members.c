/* Invariants of the changes that the membership rule decides. */
#include "sim.h"

static bool has_voter_of(const struct raft_conf *conf, uint64_t node)
{
    for (uint32_t i = 0; i < conf->count; i++)
        if (conf->members[i].id.node == node && (conf->members[i].flags & RAFT_VOTER) != 0)
            return true;
    return false;
}

static bool is_wished_away(const struct members_log *log)
{
    return log != NULL &&
           (log->wish == TABLES_WISH_LEARNER || log->wish == TABLES_WISH_DRAINED || log->wish == TABLES_WISH_REMOVED);
}

/* Who gets a vote by itself has been good for as long as the rule says, under the eyes of this leader; but for who
 * takes another's. */
static void check_promoted(const struct members_view *v, const struct members_log *log, bool substitute)
{
    const struct machine *leader = machine_of(v->self);
    uint64_t least_ns = v->hold_ns / 10 * 9; /* clocks drift */
    MUST(log->wish == TABLES_WISH_NONE || log->wish == TABLES_WISH_VOTER, "node %u gets a vote against its wish",
         log->number);
    if (log->wish == TABLES_WISH_VOTER || substitute || leader == NULL)
        return;
    MUST(!w.good_clocks || w.now_ns - leader->leads_since_ns >= least_ns,
         "node %u gets a vote from one who leads for %llu ms", log->number,
         (ull)((w.now_ns - leader->leads_since_ns) / MS));
}

/* Once its node has caught up with another disk, a log can only be removed. */
static void check_replaced_logs_leave(const struct members_view *v, const struct raft_conf_change *c)
{
    for (const struct raft_change *change = c->changes; change < c->changes + c->count; change++) {
        const struct members_log *successor = members_find(v, w.nodes[change->id.node].id);
        bool replaced =
            successor != NULL && successor->id.log != change->id.log && successor->heard && successor->caught_up;
        MUST(!replaced || change->op == RAFT_REMOVE, "the rule keeps a log that node %llu has lost",
             (ull)change->id.node);
    }
}

void ghost_rule(const struct members_view *v, const struct members_decision *d)
{
    struct raft_conf next;
    uint32_t heard = 0, voters = 0, gone = 0, before = 0;
    if (raft_conf_apply(v->conf, &d->what, &next, NULL) != E_OK)
        return;
    check_replaced_logs_leave(v, &d->what);
    for (uint32_t i = 0; i < v->conf->count; i++) {
        const struct raft_member *m = &v->conf->members[i], *then = raft_conf_member(&next, m->id);
        const struct members_log *log = members_find(v, m->id);
        if ((m->flags & RAFT_VOTER) == 0)
            continue;
        before++;
        if (then != NULL && (then->flags & RAFT_VOTER) != 0)
            continue;
        gone++;
        MUST(is_wished_away(log) || has_voter_of(&next, m->id.node),
             "the rule takes the vote of node %llu away by itself", (ull)m->id.node);
        if (has_voter_of(&next, m->id.node))
            w.s.votes_back++;
    }
    for (uint32_t i = 0; i < next.count; i++) {
        const struct raft_member *m = &next.members[i], *was = raft_conf_member(v->conf, m->id);
        const struct members_log *log = members_find(v, m->id);
        if ((m->flags & RAFT_VOTER) == 0)
            continue;
        voters++;
        if (log != NULL && log->heard)
            heard++;
        if (log != NULL && (was == NULL || (was->flags & RAFT_VOTER) == 0))
            check_promoted(v, log, gone > 0 && !has_voter_of(v->conf, m->id.node));
    }
    MUST(heard > voters / 2, "the rule makes %u voters, of whom %u are heard", voters, heard);
    MUST(voters >= before || gone > 0, "the rule shrinks the voters");
}
