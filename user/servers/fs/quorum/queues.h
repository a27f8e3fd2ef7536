/* In a crowded cluster, the servers that want to change one register queue for it. If dozens tried at random times,
 * each would overtake the others' ballots, and none would finish.
 *
 * 1. The queue is on the first of the register's replicas that answers, its *keeper*, and only in memory.
 * 2. One server at a time is at the *front*, until it leaves or for FRONT_TERM. Its tasks share that place.
 *    An operation is in one queue at most.
 * 3. The keeper turns a request away before the caller would take it for silent. The caller then queues again.
 * 4. Safety does not depend on queues. A server that reaches no keeper goes on without a place. */
#pragma once

#include "fs.h"

#define FRONT_TERM (4 * SECOND) /* longer than a change takes on a loaded cluster */

/* Zeroed, it is in no queue. */
struct queue_place {
    uint64_t id, until;
    uint64_t call; /* that was granted */
    uint32_t keeper;
};

struct queues {
    struct array kept;   /* see queues.c */
    struct array fronts; /* the ids for which this server is at the front */
    bool has_task;
};

/* Blocks until the place is at the front of that register's queue, and returns whether it had to ask. Does nothing
 * unless the cluster is crowded. */
bool queues_await_front(struct fs *fs, struct queue_place *place, uint64_t id);
void queues_leave(struct fs *fs, struct queue_place *place);
void queues_serve(struct fs *fs, struct envelope *request); /* takes the request, and does not block */
