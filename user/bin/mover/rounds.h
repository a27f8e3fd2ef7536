/* Decides how many rounds a direct move takes, and how much the task is slowed down in them. It makes no calls.
 *
 *   - Rounds go on while each sends at least a quarter less than the one before.
 *   - If they stop shrinking and the pause would be longer than PAUSE_GOAL_NS, the task is throttled: it runs in short
 *     slices. Each further round that does not halve the bytes shortens them.
 *   - A throttled task is moved as soon as the goal is met, or when the shortest slices have not helped. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define PAUSE_GOAL_NS 300000000ull /* for sending the last round */
#define STOP_MAX_NS   500000000ull /* after a slice. The kernel then lets the task run, whatever the mover does */
#define ROUNDS_MAX    24u

struct throttle {
    uint64_t run_ns, stop_ns;
};

/* Starts as zeros. */
struct rounds {
    uint32_t count;
    uint32_t level, count_at_level; /* of throttling; level 0 is none */
    uint64_t last_bytes;
};

/* Takes what a round has sent, and the time of the sending alone. True: another is to come before the pause. */
bool rounds_continue(struct rounds *r, uint64_t bytes, uint64_t sending_ns);
const struct throttle *rounds_throttle(const struct rounds *r); /* NULL: the task runs freely */
