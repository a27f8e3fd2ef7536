/* Read leases: a server uses a cached register without asking, until a replica's node recalls it.
 * quorum/read_leases.c has the rules and the holder, and store/grantor.c the grantor. Only leases_are_enabled blocks.
 */
#pragma once

#include "quorum/rpc.h"

#define LEASE_HELD_S    2u
#define LEASE_GRANTED   (3 * SECOND) /* the difference allows for clocks of different speeds */
#define EVERY_REGISTER  0u           /* as the id in a recall */
#define OWN_WRITE_SLOTS 61u

struct drive;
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

struct granted_leases {
    struct array holders, recalls;
    size_t bytes;                /* of the holders' sets */
    uint32_t epoch;              /* of the last grant */
    uint64_t until, older_until; /* the end of the leases of that epoch, and of earlier ones */
};

bool leases_are_enabled(struct fs *fs);
struct lease_moment leases_now(struct fs *fs);
/* For a value that register_cached has just given. */
bool leases_cover(struct fs *fs, const struct value *value, struct lease_moment now);
/* `agreeing` are the replicas that answered the read with the value's ballot. */
void leases_take(const struct fanout *read, uint32_t agreeing, struct lease_moment asked, struct value *value);
void leases_give_up(struct fs *fs, uint64_t id); /* just before an accept is sent */
void leases_serve_recall(struct fs *fs, const struct envelope *recall);

/* Just after the store has served an RPC_READ_LEASED. Returns the holder's serial, or 0 if it gets no lease. */
uint64_t grantor_grant(struct drive *drive, const struct envelope *read);
/* Recalls the leases that are in the request's way. Returns the time until which it must wait unless they are
 * released, or 0. */
uint64_t grantor_make_way(struct drive *drive, const struct envelope *request);
void grantor_serve_release(struct fs *fs, const struct envelope *release);
void grantor_recall_all(struct fs *fs);
bool grantor_has_older_leases(const struct drive *drive); /* than the roster's epoch */
