/* The steps of a rolling upgrade. Those that return an int give an exit status, and print the cause of a failure.
 *
 * 1. A node is *essential* if it votes or has a store in the roster of /data, or if that cannot be ruled out.
 * 2. An essential node reboots alone: while no other node of the upgrade is drained, all voters answer, and /data is
 *    healthy.
 * 3. Other nodes count in no quorum and hold no replica, so they reboot in batches (batches.c).
 * 4. A drained node gets neither a vote nor a store. So rule 1 is applied once more, between its drain and its reboot.
 * 5. The node that runs the command comes last.
 * 6. Before it come the nodes with members of a job. The drain of one stops the whole job, which the scheduler then
 *    places on upgraded nodes. So the job stops only once if enough others are done. */
#pragma once

#include <control/cluster.h>

#define ROLLOUT_SETTLE_MS 10000
#define ROLLOUT_WAIT_S    600

/* What this node knows of the others at one moment. */
struct survey {
    struct control_versions versions;
    const struct control_nodes *nodes;
    uint32_t ready_voters;
    struct node_set unready; /* members */
};

struct rollout {
    bool can_force, force;  /* the command has --force; it was given */
    uint64_t wait_s, batch; /* batch: the most nodes that are out of service at once */
    uint32_t self, voters;  /* voters: at the start */
    uint32_t done, total;
    struct node_set pending, skipped;
    struct survey survey;
};

/* Sets `self`, and excludes other rollouts. A signal then ends the command through rollout_tell_drained(). */
int rollout_begin(struct rollout *r);

void survey_take(struct survey *s);
bool survey_is_ready(const struct survey *s, uint32_t node);
bool survey_is_member(const struct survey *s, uint32_t node);
/* Sleeps before the next look. False: the deadline has passed. */
bool rollout_keep_waiting(uint64_t deadline);
/* By the survey and a new report of /data. It includes this node. */
struct node_set rollout_essential(const struct rollout *r);
/* Those of `nodes` that rule 6 lets go next. */
struct node_set rollout_first_of(const struct rollout *r, const struct node_set *nodes);
/* Waits as rule 2 says, and leaves a fresh survey. The messages name `node`. */
int rollout_await_redundancy(struct rollout *r, uint32_t node);

/* Until the node is ready, in another boot than the survey has. */
int rollout_await_rejoin(struct rollout *r, uint32_t node, uint64_t deadline);

/* From the request on, and until its role is restored, rollout_tell_drained() names the node. */
int rollout_drain(uint32_t node);
/* `role` is that of the node's version before the drain. */
int rollout_restore_role(uint32_t node, uint32_t role);
/* A signal handler may call it. */
void rollout_tell_drained(void);

/* batches.c: upgrades the pending nodes that are not essential, and skips those of them that are not ready. */
int rollout_batches(struct rollout *r);
