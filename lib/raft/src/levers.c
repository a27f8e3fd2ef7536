#include "core.h"

#include <raft/levers.h>

void raft_set_election_timeout(struct raft *r, uint64_t timeout_ns)
{
    ASSERT(timeout_ns > 0);
    r->election_from_ns = r->now_ns;
    r->election_timeout_ns = timeout_ns;
}

void raft_forget_leader(struct raft *r)
{
    if (r->role == RAFT_FOLLOWER && raft_is_somebody(r->leader))
        raft_become_follower(r, r->term, RAFT_NOBODY);
}
