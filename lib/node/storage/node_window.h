/* Memory for the log entries since the last snapshot. */
#pragma once

#include <node/node.h>
#include <raft/raft.h>

struct node_window {
    uint32_t scale; /* a power of two: the multiple of the configured size. 0: no memory is held */
    struct raft_memory memory;
    uint32_t *checksums; /* of record i at i % memory.slot_count */
    uint64_t retry_ns;   /* after a resize that failed */
};

bool node_window_open(struct node *n); /* at the configured size. False: no memory */
void node_window_close(struct node *n);
bool node_window_double(struct node *n); /* false: no memory, or the limit is reached */
void node_window_run(struct node *n);
uint32_t *node_window_checksum(const struct node *n, uint64_t index);
