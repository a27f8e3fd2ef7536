/* The cluster key and its rotation. */
#pragma once

#include <node/node.h>
#include <node/text.h>
#include <wire/wire.h>

#define NODE_KEYS_MAX         2u
#define NODE_KEY_RECORD_BYTES 154u

struct node_key {
    uint64_t id; /* 0: none */
    uint8_t key[NODE_KEY_BYTES];
    bool kept; /* on the log disk, if there is one */
};

struct node_keys {
    uint64_t boot_id;                    /* of the key that this machine booted with */
    uint8_t keeper[32];                  /* made of that: seals what is kept */
    struct node_key held[NODE_KEYS_MAX]; /* those that are valid, the older first */
    uint32_t count;
    struct node_key offered; /* drawn or given here, and not agreed to yet */
    bool offering;           /* its proposal is under way */
    bool loaded, begun;      /* what the disk keeps was looked at; the link has them */
    uint8_t record[NODE_KEY_RECORD_BYTES];
    uint64_t records; /* made in this boot */
    bool record_due, recorded;
    uint64_t on_disks; /* the newest key that opens the encrypted disks; 0: there are none */
    uint64_t deliver_due_ns, propose_due_ns;
    uint64_t told_ns; /* when others last said that this node's was dropped; 0: never */
    uint64_t lost_ns; /* leader: since when nobody who is there has the one that is to come; 0: somebody has */
};

void node_keys_open(struct node *n);
void node_keys_begin(struct node *n);
void node_keys_close(struct node *n);
void node_keys_run(struct node *n);
uint64_t node_keys_deadline(const struct node *n);
bool node_keys_good(const uint8_t record[NODE_KEY_RECORD_BYTES]); /* false: it cannot be one */
void node_keys_load(struct node *n, const uint8_t record[NODE_KEY_RECORD_BYTES]);
void node_keys_recorded(struct node *n, uint64_t record); /* durable */
void node_take_key(struct node *n, struct wire_reader *r);
void node_keys_told_dropped(struct node *n);
bool node_put_key_missing(const struct node *n, struct text *t); /* false, and nothing put: it is not */

void node_keys_salt(struct node *n, uint8_t salt[32]);
void node_keys_keeper(const struct node *n, const uint8_t key[NODE_KEY_BYTES], uint8_t keeper_out[32]);
bool node_keys_has(const struct node *n, uint64_t id);
