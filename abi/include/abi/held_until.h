#pragma once

/* One more operation of a lock's handle, beside CLUSTER_HELD_WAIT. It is answered at once with one word: the monotonic
 * time until which this node's lease is sure, which may have passed. It fails like CLUSTER_HELD_WAIT if the lock is not
 * held any more. */
#define CLUSTER_HELD_UNTIL 2u
