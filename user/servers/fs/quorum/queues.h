/* The servers that want to change one register queue for it. If they tried at random times, each would overtake the
 * others' ballots, and among dozens none would finish.
 *
 * 1. The queue is on the first of the register's replicas that does not lag, its *keeper*, and only in memory. A server
 *    that passes over a slow replica tells it so. Once two have, that replica sends all others on too. Those that had
 *    not yet noticed would otherwise wait in a second queue, and be overtaken.
 * 2. One server at a time is at the *front*, until it leaves or for FRONT_TIME. Its tasks share that place. Each
 *    request says how long a change may take by its server's round trips, and waits no longer for one front. It waits
 *    only briefly for a much slower server, unless that one is *starved*: its operation has queued for long, or others
 *    wait for its change. The request then waits until its own operation has queued for COURTESY.
 * 3. A register's last writer need not queue until another server has asked it for its promise (handover.c).
 * 4. An operation takes its places in the order of the registers' ids, so two operations never wait for each other.
 * 5. The keeper rejects a request before the caller would take it for silent. The caller then queues again, and
 *    loses nothing, since the oldest operation is next. The requests of a server that has overstayed or failed are
 *    rejected too. A caller that stops waiting withdraws its request. The withdrawal may arrive first.
 * 6. Safety does not depend on queues. A server that reaches no keeper goes on without a place. So does one that is cut
 *    off from the lock service, since it would wait for its lease at the front. So does one that finds no majority
 *    after a rejection, since its time in the queue would only put off its failure.
 */
#pragma once

#include "quorum/register.h"

#define FRONT_TIME (4 * NS_PER_S) /* longer than a change takes on a loaded cluster */

/* Those of one operation, which keeps them from one attempt to the next. Zeroed, it is in no queue. */
struct queue_places {
    struct array held; /* see queues.c */
    uint64_t since;    /* when it first queued */
    bool is_starved;   /* however long that was, so it goes ahead of the others */
};

struct queues {
    struct array kept;    /* see queues.c */
    struct array fronts;  /* the ids for which this server is at the front */
    struct array awaited; /* the ids for which other servers wait until this one has made its change */
    bool has_task;
};

/* Blocks until this server is the next to replace the value. E_CONFLICT: the value is stale. The caller then reads
 * the register again, and keeps its place meanwhile. */
err_t queues_admit(struct fs *fs, struct queue_places *places, const struct value *value);
/* Blocks until this server is at the front of that register's queue. Returns whether it has got a new place. */
bool queues_await_front(struct fs *fs, struct queue_places *places, uint64_t id);
void queues_leave(struct fs *fs, struct queue_places *places);
bool queues_has_others(const struct fs *fs, const struct queue_places *places); /* places of this server */
void queues_serve(struct fs *fs, struct envelope *request); /* takes the request, and does not block */
