/* The grantor of read leases. quorum/read_leases.c has the rules. No function blocks. */
#pragma once

#include "fs.h"

#define LEASE_HELD_S     2u
#define LEASE_GRANTED    (3 * NS_PER_S)  /* the difference allows for clocks of different speeds */
#define HOLDER_REST_TIME (10 * NS_PER_S) /* after it was slow to release a lease */
#define EVERY_REGISTER   0u              /* as the id in a recall */

struct granted_leases {
    struct array holders, recalls;
    size_t bytes;                /* of the holders' sets */
    uint32_t epoch;              /* of the last grant */
    uint64_t until, older_until; /* the end of the leases of that epoch, and of earlier ones */
};

/* Just after the store has served an RPC_READ_LEASED. Returns the holder's serial, or 0 if it gets no lease. */
uint64_t grantor_grant(struct drive *drive, const struct envelope *read);
/* Recalls the leases that are in the request's way. Returns the time until which it must wait unless they are
 * released, or 0. */
uint64_t grantor_make_way(struct drive *drive, const struct envelope *request);
void grantor_serve_release(struct fs *fs, const struct envelope *release);
void grantor_recall_all(struct fs *fs);
bool grantor_has_older_leases(const struct drive *drive); /* than the roster's epoch */
