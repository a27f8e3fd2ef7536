/* Decides who may use a store's free space.
 *
 * 1. Each consumer must leave a part of the store free for those that follow it in enum consumer.
 * 2. What is lent to scratch files counts as used, for every consumer.
 * 3. The space for deleting lies outside all these figures. The store's format keeps it (ROOM_RESERVE). */
#pragma once

#include "buffer.h"

#define CROWDED_PERCENT 25u /* free */

struct envelope;
struct store;

enum consumer {
    FOR_SCRATCH,
    FOR_NEW_SNAPSHOT,
    FOR_ACCOUNT,
    FOR_NEW_REPAIR,
    FOR_RUNNING_REPAIR,
    FOR_MAPPED_OVERWRITE, /* by an account; see files/accounts/reservations.c */
    FOR_BUFFERED_WRITE,   /* see files/accounts/buffering.c */
    FOR_ADMIN
};

struct free_space {
    uint64_t total_bytes, free_bytes;
    uint64_t lent_bytes;   /* of the free ones */
    uint64_t repair_bytes; /* that the store would receive after a failure; only scratch files leave them */
};

/* The bytes that the consumer may still take. A negative result says how far the store is beyond its limit. */
int64_t free_space_left(struct free_space space, enum consumer consumer);
struct free_space free_space_of(struct store *s); /* a mounted one; without `repair_bytes` */
bool free_space_is_below(struct free_space space, uint32_t percent);
bool reserve_is_reached(struct store *s); /* a mounted one */
/* For the replica task, before it answers the request. files/accounts/reserve.c has the protocol. */
void reserve_warn(struct store *s, const struct envelope *request);

static inline uint64_t free_space_usable(struct free_space space, enum consumer consumer)
{
    const int64_t left = free_space_left(space, consumer);
    return left > 0 ? (uint64_t)left : 0;
}
