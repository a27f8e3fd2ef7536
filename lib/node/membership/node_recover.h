/* Manual recovery and wiping a log. */
#pragma once

#include <node/node.h>

#include "recover.h"

struct refused;

#define EPOCH_MAX  255u             /* fences have eight bits for it */
#define READING_NS (60 * SECOND_NS) /* no disk is read for longer */

/* A cluster's id: random, but for the last eight bits, which are the epoch. A recovery by hand draws the first half
 * anew and raises the epoch: so which of two is the later is seen from the ids alone, by who turns the other away. */
enum kin { KIN_STRANGER = 0, KIN_EARLIER, KIN_LATER, KIN_BESIDE /* two recoveries from the same epoch */ };
static inline uint32_t epoch_of(const uint64_t cluster_id[2])
{
    return (uint32_t)(cluster_id[1] & EPOCH_MAX);
}
static inline uint64_t with_epoch(uint64_t second_half, uint32_t epoch)
{
    return (second_half & ~(uint64_t)EPOCH_MAX) | epoch;
}

struct node_recovery {
    bool adopting;                 /* the recovered state goes to the log */
    bool superseded;               /* stopped, because a later epoch was heard */
    uint32_t drawn;                /* ids drawn anew in this boot */
    enum wipe_state wipe;          /* but for WIPE_NONE nothing comes after it in this boot */
    uint32_t epoch_seen;           /* the latest of this cluster that was heard, also of those turned away */
    uint32_t epoch_stored;         /* of that, what the superblock has or is about to have */
    uint64_t left_cluster_id[2];   /* given up for a later epoch: it claims this node no more; 0: none */
    uint64_t former_cluster_id[2]; /* while adopting: what is so if that fails */
    uint32_t former_epoch;
    struct recover_view view;
};

void node_recover_adopted(struct node *n);                           /* the recovered state is durable */
void node_recover_failed(struct node *n, const char *why);           /* or cannot be */
void node_wiped(struct node *n, bool durable);                       /* what became of giving the log up */
void node_recover_saw(struct node *n, const uint64_t cluster_id[2]); /* of a node that was turned away */
void node_recover_run(struct node *n);
bool node_recover_knows_later(const struct node *n); /* an epoch, heard in this boot or an earlier one */
enum kin node_kin(const struct node *n, const uint64_t cluster_id[2]);
const struct refused *node_refused(const struct node *n, const uint64_t node_id[2]); /* NULL: not lately, or
                                                                                        for its node id alone */
const char *node_refused_note(const struct node *n, const struct refused *r);
