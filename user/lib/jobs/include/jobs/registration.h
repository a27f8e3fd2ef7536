/* What a node's job server publishes in the election that only it contests. Later versions may append fields, which
 * are zero where an earlier one has published less. */
#pragma once

#include <sched/sched.h>

#define REGISTRATION_PREFIX  SCHED_KEY_PREFIX "node/"
#define REGISTRATION_FORMAT  REGISTRATION_PREFIX "%u"
#define REGISTRATION_VERSION 1u
#define OBSTACLE_BYTES       96u

struct registration {
    uint32_t version, cpus;
    uint64_t memory_bytes;
    uint64_t leaving; /* 1: it shuts down, and starts no more tasks */
    uint64_t cpu_features;
    struct sched_scratch scratch;
    char obstacle[OBSTACLE_BYTES]; /* what it cannot start, and why; or empty */
};

/* `fence_out` gets 0, and `out` zeros, if the node has none. */
err_t registration_read(handle_t cluster, uint64_t deadline, uint32_t node, uint64_t *fence_out,
                        struct registration *out);
