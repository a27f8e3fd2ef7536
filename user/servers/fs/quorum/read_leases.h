/* Read leases: a server uses a cached register without asking, until a replica's node recalls it.
 * quorum/read_leases.c has the rules and the holder, and store/grantor.c the grantor. Only leases_are_enabled blocks.
 */
#pragma once

#include "quorum/fanout.h"

#define OWN_WRITE_SLOTS 61u

struct value;

/* "When" is a result of fs_token in these structures, unless it is a clock's. */
struct value_lease {
    uint64_t taken; /* when; 0: there is none */
    uint16_t count, grantors[PAXOS_ACCEPTORS_MAX];
};

struct lease_moment {
    uint64_t token;
    struct host_clocks clocks;
};

struct held_leases {
    struct array grantors;             /* by node */
    uint64_t written[OWN_WRITE_SLOTS]; /* by id: when this server last sent an accept */
    uint64_t level_due_at;
};

bool leases_are_enabled(struct fs *fs);
struct lease_moment leases_now(struct fs *fs);
/* For a value that register_cached has just given. */
bool leases_cover(struct fs *fs, const struct value *value, struct lease_moment now);
/* `agreeing` are the replicas that answered the read with the value's ballot. */
void leases_take(const struct fanout *read, uint32_t agreeing, struct lease_moment asked, struct value *value);
void leases_give_up(struct fs *fs, uint64_t id); /* just before an accept is sent */
void leases_serve_recall(struct fs *fs, const struct envelope *recall);
