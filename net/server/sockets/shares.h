/* Each user's share of the heap, so that one account's sockets cannot starve those of the others.
 *
 * A share is measured against what the heap still has free. It therefore follows the node's memory, shrinks as more
 * accounts compete, and always leaves room for the next one. Only the state of the heap limits the admin role. */
#pragma once

#include "chain.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What is counted in pieces, by the rule of <base/shares.h>. The ports are the ephemeral ones. */
enum counted { COUNTED_TCP_PORTS, COUNTED_UDP_PORTS, COUNTED_DESCRIPTORS, COUNTED_KINDS };

/* A share exists while anything is charged to it. */
struct share {
    struct share *next;
    uint32_t user;
    size_t bytes;
    uint32_t held[COUNTED_KINDS];
    uint32_t connect_port_count;
    struct chain connect_ports; /* the bindings that `connect` has chosen; see tcp/bindings.h */
};

/* Finds or makes the user's share, and charges it. Returns NULL without memory. */
struct share *share_open(uint32_t user, size_t bytes);
void share_charge(struct share *share, size_t bytes);
void share_refund(struct share *share, size_t bytes);

/* Counts one more piece. False: the user may have no more. */
bool share_take(struct share *share, enum counted kind);
void share_give(struct share *share, enum counted kind, uint32_t count);
bool share_may_take(const struct share *share, enum counted kind); /* it reports no refusal */
uint32_t share_unused(enum counted kind);                          /* by anybody */

/* Its buffers keep to their base size. */
bool share_is_tight(const struct share *share);
/* Only its sockets that have nothing queued get data. */
bool share_is_low(const struct share *share);
/* The user gets no more sockets. */
bool share_is_spent(uint32_t user);
