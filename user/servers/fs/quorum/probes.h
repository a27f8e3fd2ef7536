/* Tells a server that is only busy from one that is lost, so that a call waits as long as that server makes progress.
 *
 * A server *works* on a register if it can confirm its lease, and gets answers from a majority of the register's
 * replicas. So one that is paused, is cut off or has a stalled disk does not. Nor does one that is waiting for a
 * majority of another register or of a chunk, since its commit may need that. A *probe* asks it whether it works.
 *
 * 1. A server is *suspected* from the start of a wait in which it has not passed a probe, or from that of its silence.
 *    The suspicion lasts until it passes one, serves a call about the probed register, or nobody here waits for it any
 *    more. So it is awaited once, and not for each of its files. A pass also counts if it comes after the wait, since
 *    the server's round trip may have grown beyond the measured one.
 * 2. It may be given up after SILENCE of suspicion, and after one more probe. When its silence ends, that time
 *    begins anew once, since it may still be waiting for requests that were lost.
 * 3. Only a server that can confirm its own lease gives up another, and the time begins anew if it cannot. So an
 *    election or an outage costs nobody its writes.
 * 4. A probe decides only when to act. Whoever gives up a server fences it (docs/internals/timeouts.md). */
#pragma once

#include "peers/rpc.h"

#define SILENCE        (4 * NS_PER_S)
#define PROBE_INTERVAL NS_PER_S

/* As the `epoch` of RPC_RECALL_PERMITS. `object` is the register. */
#define RECALL_PROBE 2u

enum verdict {
    SERVER_WORKS,     /* or it has served the call */
    SERVER_SUSPECTED, /* or this one does not work itself */
    SERVER_LOST
};

struct probes {
    struct queue waiting;
    bool has_task;
};

/* Blocks. Waits a while for the call, which may have failed already, and then probes its server. */
enum verdict probes_await(struct fs *fs, struct call *call, uint64_t id);
void probes_serve(struct fs *fs, struct envelope *request); /* takes the request, and does not block */
