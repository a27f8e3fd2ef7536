/* Ballots, acceptors and quorums.
 *
 * 1. An acceptor's promise never falls, and it takes no ballot below its promise.
 * 2. It takes a ballot that equals its promise, so a prepare can be repeated. A proposer gives a ballot only one value.
 * 3. Accepting a ballot promises the proposer's next one. That refuses a late copy of the same accept.
 * 4. While the acceptors change, a quorum is a majority of the old ones and of the new ones. So any two quorums meet.
 */
#include <base/assert.h>
#include <paxos/paxos.h>

int paxos_compare(struct paxos_ballot a, struct paxos_ballot b)
{
    if (a.epoch != b.epoch)
        return a.epoch < b.epoch ? -1 : 1;
    if (a.round != b.round)
        return a.round < b.round ? -1 : 1;
    return (a.proposer > b.proposer) - (a.proposer < b.proposer);
}

struct paxos_ballot paxos_next(struct paxos_ballot ballot)
{
    ballot.round++;
    return ballot;
}

bool paxos_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot)
{
    if (paxos_compare(ballot, acceptor->promised) < 0)
        return false;
    acceptor->promised = ballot;
    return true;
}

bool paxos_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot)
{
    if (paxos_compare(ballot, acceptor->promised) < 0)
        return false;
    acceptor->accepted = ballot;
    acceptor->promised = paxos_next(ballot);
    return true;
}

static bool is_majority(uint32_t set, uint32_t acceptors)
{
    return 2 * __builtin_popcount(set & acceptors) > __builtin_popcount(set);
}

/* `current` is empty only after all its acceptors were abandoned. */
bool paxos_is_quorum(struct paxos_config config, uint32_t acceptors)
{
    return (!config.current || is_majority(config.current, acceptors)) && is_majority(config.target, acceptors);
}

uint32_t paxos_newest(const struct paxos_votes *votes)
{
    ASSERT(votes->voters);
    uint32_t newest = (uint32_t)__builtin_ctz(votes->voters);
    for (uint32_t i = 0; i < PAXOS_ACCEPTORS_MAX; i++)
        if (votes->voters >> i & 1 && paxos_compare(votes->accepted[i], votes->accepted[newest]) > 0)
            newest = i;
    return newest;
}

uint32_t paxos_agreeing(const struct paxos_votes *votes, uint32_t voter)
{
    ASSERT(voter < PAXOS_ACCEPTORS_MAX && votes->voters >> voter & 1);
    uint32_t agreeing = 0;
    for (uint32_t i = 0; i < PAXOS_ACCEPTORS_MAX; i++)
        if (paxos_compare(votes->accepted[i], votes->accepted[voter]) == 0)
            agreeing |= 1u << i;
    return agreeing & votes->voters;
}
