/* Creating or joining a cluster. */
#pragma once

#include <node/node.h>
#include <raft/conf.h>
#include <wire/wire.h>

struct other;

/* How far this node's log is on the way into a cluster. Kept on the log's superblock. */
enum stage {
    STAGE_BLANK = 0,    /* belongs to no cluster; on a superblock: it was given up */
    STAGE_PREPARED = 1, /* genesis: recorded, not begun */
    STAGE_STARTED = 2   /* takes part */
};

struct node_genesis {
    uint64_t fresh_cluster_id[2]; /* if it falls to this node to begin one */
    bool recording;               /* a superblock write of ours is under way */
    bool start_on_record;         /* and when it is done we take part */
    bool first_election;          /* this node led genesis: it campaigns once a majority takes part */
    bool prepared;                /* PREPARED is durable here */
    uint64_t genesis_due_ns;
};

/* The first configuration, from a superblock or a message. False: it cannot be one. */
bool node_genesis_decode(const void *from, size_t bytes, struct raft_conf *conf_out);
void node_genesis_run(struct node *n);
uint64_t node_genesis_deadline(const struct node *n);
void node_genesis_recorded(struct node *n); /* the superblock that we wrote is durable */
void node_log_opened(struct node *n);       /* stage and ids are known */
void node_take_prepare(struct node *n, struct other *o, struct wire_reader *r);
void node_take_prepared(struct node *n, struct other *o, struct wire_reader *r);
void node_take_start(struct node *n, struct other *o, struct wire_reader *r);
uint32_t node_voters_linked(const struct node *n); /* self included */
bool node_voter_missing(const struct node *n, uint32_t voter);
const struct other *node_hears_cluster(const struct node *n); /* a node that takes part in one; NULL: none is heard */
