/* What only simulators and verification tools do to a member. The kernel does not link these. */
#pragma once

#include <raft/raft.h>

/* Follower: stops honouring the leader it heard. */
void raft_forget_leader(struct raft *r);
/* For tools: this election timeout, from now, until it is drawn again. */
void raft_set_election_timeout(struct raft *r, uint64_t timeout_ns);
