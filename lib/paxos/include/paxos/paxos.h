/* Compare-and-swap registers on single-decree Paxos (CASPaxos). Pure: the caller sends the messages, and makes an
 * acceptor's state durable before it replies.
 *
 * A proposer prepares a ballot on a quorum, takes the value with the highest accepted ballot, asks paxos_decide what to
 * propose, and has a quorum accept that. An accept also promises the proposer's next ballot, so an uncontended proposer
 * needs one round trip per change. Packed structures are stored and sent as they are, little-endian. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* The epoch of the configuration comes first, so a half-finished proposal cannot outrank a later configuration. */
struct __attribute__((packed)) paxos_ballot {
    uint32_t epoch;
    uint64_t round;
    uint64_t proposer; /* unique to one run of one proposer */
};

int paxos_compare(struct paxos_ballot a, struct paxos_ballot b);
struct paxos_ballot paxos_next(struct paxos_ballot ballot);

/* ---- acceptors ---- */

struct __attribute__((packed)) paxos_acceptor {
    struct paxos_ballot promised, accepted;
};

/* Both return false, and change nothing, if a higher ballot was promised. */
bool paxos_prepare(struct paxos_acceptor *acceptor, struct paxos_ballot ballot);
bool paxos_accept(struct paxos_acceptor *acceptor, struct paxos_ballot ballot);

/* ---- quorums: sets of acceptors are bit masks ---- */

#define PAXOS_ACCEPTORS_MAX 6u

/* The sets differ during a reconfiguration; a quorum is then a majority of each. */
struct paxos_config {
    uint32_t current, target;
};

struct paxos_votes {
    uint32_t voters;
    struct paxos_ballot accepted[PAXOS_ACCEPTORS_MAX];
};

bool paxos_is_quorum(struct paxos_config config, uint32_t acceptors);
/* The voter with the highest accepted ballot. There must be a voter. */
uint32_t paxos_newest(const struct paxos_votes *votes);
/* The voters that accepted the same ballot as `voter`. If they are a quorum, their value is chosen. */
uint32_t paxos_agreeing(const struct paxos_votes *votes, uint32_t voter);

/* ---- exactly-once changes: every value starts with a history ---- */

#define PAXOS_WRITERS_MAX 16u

/* A writer may set this bit in its number, and then has a second entry in the history. */
#define PAXOS_SECOND_ROLE (1u << 31)

/* A writer has at most one change in flight for each register, in its two roles together. */
struct __attribute__((packed)) paxos_change {
    uint32_t writer;
    uint64_t operation; /* unique, not zero */
};

/* The last change of each recent writer, newest first. All zero for a register that was never written. */
struct __attribute__((packed)) paxos_history {
    uint64_t version;
    uint8_t count;
    struct paxos_change changes[PAXOS_WRITERS_MAX];
};

enum paxos_decision {
    PAXOS_PROPOSE,  /* the comparison holds: propose the new value. In the other cases, propose the current one */
    PAXOS_APPLIED,  /* an earlier attempt took effect */
    PAXOS_CONFLICT, /* the register has changed, and not by this change */
    PAXOS_UNKNOWN   /* the history no longer tells */
};

size_t paxos_history_bytes(const struct paxos_history *history);
bool paxos_history_decode(struct paxos_history *history, const void *value, size_t bytes);
struct paxos_history paxos_history_extend(const struct paxos_history *history, struct paxos_change change);
bool paxos_same_value(const struct paxos_history *a, const struct paxos_history *b);

/* `proposed`: an earlier attempt sent the new value to acceptors. */
enum paxos_decision paxos_decide(const struct paxos_history *current, const struct paxos_history *expected,
                                 struct paxos_change change, bool proposed);
