/* Can two configurations decide apart? Any quorum of one and any of the next must have a voter in common, and so must
 * those of any two by which something can be decided now, however many changes lie between them. */
#include "sim.h"

static bool halves_meet(const struct raft_conf *a, uint32_t flag_a, const struct raft_conf *b, uint32_t flag_b)
{
    uint32_t in_a = 0, in_b = 0, both = 0;
    for (uint32_t i = 0; i < a->count; i++)
        in_a += (a->members[i].flags & flag_a) != 0;
    for (uint32_t i = 0; i < b->count; i++) {
        if ((b->members[i].flags & flag_b) == 0)
            continue;
        in_b++;
        const struct raft_member *other = raft_conf_member(a, b->members[i].id);
        both += other != NULL && (other->flags & flag_a) != 0;
    }
    /* The smallest majorities, with as little as possible in common. */
    return in_a > 0 && in_b > 0 && in_a / 2 + 1 + in_b / 2 + 1 > in_a + in_b - both;
}

/* Any quorum of one and any of the next have a voter in common. */
bool quorums_meet(const struct raft_conf *a, const struct raft_conf *b)
{
    const uint32_t flags[2] = {RAFT_VOTER, RAFT_VOTER_OLD};
    for (uint32_t i = 0; i < 4; i++)
        if (halves_meet(a, flags[i & 1], b, flags[i >> 1]))
            return true;
    return false;
}

static uint64_t last_term(const struct machine *n)
{
    uint64_t term = 0;
    raft_term_at(n->raft, n->raft->last, &term);
    return term;
}

bool quorums_is_behind(const struct machine *n, const struct machine *other)
{
    uint64_t term = last_term(n), others = last_term(other);
    return term < others || (term == others && n->raft->last < other->raft->last);
}

/* With its answer comes that a change is decided which this node has not applied: then it does not go on. */
static bool tells_change(const struct machine *other, const struct machine *n)
{
    const struct raft *r = n->raft;
    uint64_t commit = other->raft->commit, own, term;
    struct raft_entry entry;
    if (commit <= r->applied || r->conf_last <= r->applied || !raft_term_at(r, commit, &own) ||
        !raft_term_at(other->raft, commit, &term) || own != term)
        return false;
    for (uint64_t i = r->applied + 1; i <= commit; i++)
        if (raft_entry_at(r, i, &entry) && entry.type == RAFT_ENTRY_CONF)
            return true;
    return false;
}

static bool helps(const struct machine *other, const struct machine *n)
{
    if (!other->up || !atlas_is_whole(other))
        return false;
    if (n->raft->role == RAFT_LEADER)
        return other->raft->term <= n->raft->term;
    return !quorums_is_behind(n, other) && !tells_change(other, n);
}

/* It leads, and may still decide something, or it can be elected: by its own configuration, by who is there now. */
static bool is_active(const struct machine *n)
{
    const struct raft_conf *conf = &n->raft->conf;
    uint8_t votes[RAFT_MEMBERS_MAX];
    if (!n->up || !raft_conf_is_voter(conf, n->id) || (n->raft->role != RAFT_LEADER && tells_change(n, n)))
        return false;
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct machine *other = machine_of(conf->members[i].id);
        votes[i] = other != NULL && helps(other, n) ? RAFT_VOTE_YES : RAFT_VOTE_NO;
    }
    return raft_conf_vote_result(conf, votes) == RAFT_VOTE_WON;
}

static void look_at(const struct machine *a, const struct machine *b)
{
    const struct raft_conf *of_a = &a->raft->conf, *of_b = &b->raft->conf;
    if (!a->up || !b->up || a->raft->conf_index == b->raft->conf_index || !is_active(a) || !is_active(b))
        return;
    w.s.in_force_together++;
    if (!quorums_meet(of_a, of_b))
        violation(EXIT_CORRECTNESS, "nodes %u and %u can decide apart, by the configurations of %llu and %llu",
                  a->number, b->number, (unsigned long long)a->raft->conf_index,
                  (unsigned long long)b->raft->conf_index);
}

void quorums_look(void)
{
    for (uint32_t a = 1; a <= w.p.nodes; a++)
        for (uint32_t b = a + 1; b <= w.p.nodes; b++)
            look_at(&w.nodes[a], &w.nodes[b]);
}
