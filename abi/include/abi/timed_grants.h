/* A *timed grant* lets a thread copy from a server's cache without a message, until a deadline or a recall.
 *
 * 1. A server gives one with REPLY_GRANT_TIMED, which sets the deadline for all threads that have one for that cache.
 * 2. The result is the cache's *ticket*. A recall (MEMORY_RECALL) ends all grants, and the next gets another ticket. So
 *    if a copy succeeds, whatever the server has said together with that ticket is still true.
 * 3. Tickets begin at a random number in each boot, so one that a checkpoint has carried along names nothing.
 * 4. The deadline is on the monotonic clock, and optionally on CLOCK_ID_HARDWARE_S too. Each copy checks both first.
 * 5. A thread has TIMED_GRANTS_MAX of them, beside its standing grant. A new one replaces the least recently used. */
#pragma once

#include <abi/types.h>

enum {
#define OP(name, type, number, right, text) OP_##name = number,
#include "../../grant_ops.def"
#undef OP
};

#define TIMED_GRANTS_MAX 8u

/* As IPC_READ_STANDING, but a ticket takes the place of the handle. E_BAD_HANDLE: the thread has no such grant, or
 * its deadline has passed. */
#define IPC_READ_TIMED 8u

/* The first moment at which a grant is void. */
struct grant_deadline {
    uint64_t monotonic_ns;
    uint64_t hardware_s; /* 0: that clock does not matter */
};
