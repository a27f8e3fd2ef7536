/* The key pair of a node's log. */
#pragma once

#include <node/node.h>

struct other;

#define NODE_LOG_KEY_BYTES 201u

struct node_log_key {
    struct noise_pair pair;
    uint8_t record[NODE_LOG_KEY_BYTES]; /* as on the superblock */
    bool closed; /* that cannot be opened with the cluster keys at hand: `pair` is a replacement */
};

void node_log_key_draw(struct node *n); /* with a log id */
void node_log_key_seal(struct node *n); /* the record as it is to be: the keys at hand are others */
bool node_log_key_good(const uint8_t record[NODE_LOG_KEY_BYTES]); /* false: it cannot be one */
void node_log_key_load(struct node *n, const uint8_t record[NODE_LOG_KEY_BYTES]);
void node_log_key_try(struct node *n); /* a cluster key came */
void node_log_key_run(struct node *n); /* of a member */
struct tables_log_key node_log_key_of(const struct node *n, const uint8_t public[32]);
uint32_t node_log_key_vet(void *context, const struct seal_identity *identity, const uint8_t log_key[32]);
/* The sender joins as what its session proved. */
bool node_join_is_own(const struct node *n, const struct other *o, const struct tables_op *op);
