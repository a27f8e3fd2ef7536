/* Consistent hashing with weights and failure domains, by the rendezvous method: every node draws a score for a key,
 * and the lowest scores win. Integer arithmetic only, so that all machines agree. The mapping is part of the stored
 * format of /data and must not change. */
#pragma once

#include <stdint.h>

#define HASHRING_REPLICAS   3u
#define HASHRING_WEIGHT_MAX (1u << 22)
#define HASHRING_HOSTS      1024u /* nodes whose ids differ by a multiple of this are the disks of one machine */

struct hashring_node {
    uint32_t id;     /* unique */
    uint32_t weight; /* 1 to HASHRING_WEIGHT_MAX */
    uint32_t domain;
    uint64_t seed, rate; /* set by hashring_prepare */
    bool stands_alone;   /* it counts as a machine of its own */
};

/* Call after any change to the nodes. Returns the number of failure domains. */
uint32_t hashring_prepare(struct hashring_node *nodes, uint32_t count);

/* Stores the indexes of the key's replicas, best first, and returns how many there are. Replicas share a domain only
 * if there are fewer domains than replicas, and never a machine. */
uint32_t hashring_place(const struct hashring_node *nodes, uint32_t count, uint64_t key,
                        uint32_t replicas[HASHRING_REPLICAS]);
