/* Read leases: a server uses a cached register without asking, until a replica's node recalls it.
 * quorum/read_leases.c has the rules and the holder, and store/grantor.c the grantor. Only leases_renew_relied block.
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
    struct array relied;               /* struct relied_grantor */
};

/* What uses leased registers without asking leases_cover each time (rule 10). Neither function blocks. */
struct lease_users {
    void (*withdraw)(struct fs *fs, uint64_t id); /* before the register's lease is given up */
    void (*withdraw_all)(struct fs *fs);
};

struct lease_moment leases_now(struct fs *fs);
/* For a value that register_cached has just given. */
bool leases_cover(struct fs *fs, const struct value *value, struct lease_moment now);
/* `agreeing` are the replicas that answered the read with the value's ballot. */
void leases_take(const struct fanout *read, uint32_t agreeing, struct lease_moment asked, struct value *value);
void leases_give_up(struct fs *fs, uint64_t id); /* just before an accept is sent */
void leases_serve_recall(struct fs *fs, const struct envelope *recall);

/* The rest is for rule 10. Whether the value is known to be the register's present one, without a message. */
bool leases_confirm(struct fs *fs, const struct value *value);
/* For a value that leases_confirm has just accepted. Returns the end of its lease. */
struct grant_deadline leases_rely_on(struct fs *fs, const struct value *value);
/* The earliest end of a lifetime among the grantors that are relied on, and how many of those have ended. */
struct grant_deadline leases_relied_end(struct fs *fs, uint32_t *ended_out);
void leases_renew_relied(struct fs *fs); /* if one of them stays ended, it ends the reliance */
void leases_end_reliance(struct fs *fs); /* on all grantors, which withdraws everything */
