/* What the rings within the node (rings.c) and those that the server writes (feeds.c) have in common. */
#pragma once

#include "socket.h"

#define RING_CAPACITY (64u * 1024)

struct socket_ring {
    struct served_ring served;      /* first */
    struct sock *receiver, *sender; /* a feed has no sender */
    struct chunk *spare;
    struct timer stall;
    uint32_t taken; /* when the timer was set */
};

static inline struct socket_ring *ring_of_timer(struct timer *t)
{
    return (void *)((char *)t - offsetof(struct socket_ring, stall));
}

/* rings.c */
bool ring_is_earned(struct sock *receiver, bool counts, uint32_t bytes); /* `counts`: this call moves data */
bool ring_may_receive(const struct sock *receiver);
struct socket_ring *ring_open(struct sock *sender, struct sock *receiver, uint32_t capacity); /* NULL: out of memory */

/* feeds.c */
bool feed_try_open(struct sock *s, const struct operation *receive);
void feed_refill(struct served_ring *served);
void feed_review(struct sock *s);
