/* A node that is no quorum by itself needs messages from others, to go on leading and to serve a read. */
#include "sim.h"

static bool is_own_quorum(const struct machine *n)
{
    const struct raft_conf *conf = &n->raft->conf;
    uint8_t votes[RAFT_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < conf->count; i++)
        votes[i] = raft_id_equal(conf->members[i].id, n->id) ? RAFT_VOTE_YES : RAFT_VOTE_NO;
    return raft_conf_vote_result(conf, votes) == RAFT_VOTE_WON;
}

void contact_made(struct machine *n)
{
    n->contacts++;
    n->contact_ns = n->raft->now_ns;
}

/* A forwarded proposal lets a leader go on, but it confirms no read. */
void contact_by_proposal(struct machine *n)
{
    n->contact_ns = n->raft->now_ns;
}

void contact_step(struct machine *n)
{
    const struct raft *r = n->raft;
    if (r->role != RAFT_LEADER || n->seen_role != RAFT_LEADER)
        n->contact_ns = r->now_ns;
    else if (is_own_quorum(n))
        contact_made(n);
    MUST(r->now_ns - n->contact_ns < 2 * w.p.election_ns, "node %u goes on leading although it hears nobody",
         n->number);
}

void contact_check_read(const struct machine *n, uint64_t contacts_before)
{
    MUST(n->contacts > contacts_before || is_own_quorum(n), "node %u serves a read without hearing another node",
         n->number);
}
