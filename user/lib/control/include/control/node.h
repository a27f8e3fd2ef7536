/* The node servers: clocks, the last lines of a lost node, names and power. */
#pragma once

#include <abi/node.h>
#include <control/control.h>
#include <idl/node.h>

/* One reading of a node's clock. */
struct control_clock {
    uint64_t time_ns, at_ns; /* its time when this node's monotonic clock read at_ns */
    uint64_t uncertainty_ns; /* half of the round trip */
    enum clock_source source;
    uint32_t reference;
    int64_t offset_ns;
    uint64_t age_ns, generation; /* these four are as in node.clock */
};

/* Blocks for a few seconds at most. Takes up to `tries` readings, until one is precise. Node 0 is this one. */
err_t control_clock_read(handle_t cluster, uint32_t node, uint32_t tries, struct control_clock *out);
const char *control_clock_source_text(enum clock_source source);

/* The end of a node's log, as other nodes kept it. */
struct control_lines {
    uint64_t time_ms; /* when it was sent; 0: there is none */
    uint32_t bytes;
    char text[NODE_LAST_LINES_TEXT_MAX];
};

/* What was stored when the node was last lost. It reads this node's copy of the tables. */
void control_lines_stored(handle_t cluster, const struct cluster_node *node, struct control_lines *out);
/* Blocks. Does nothing if newer lines are stored. */
err_t control_lines_store(handle_t cluster, const struct cluster_node *node, const struct control_lines *lines);
/* The newest of what is stored and of what the reachable nodes hold. It needs no quorum. */
err_t control_lines_newest(struct control *c, uint32_t node, struct control_lines *out);

err_t control_node_rename(struct control *c, uint32_t node, const char *name);

struct control_shutdown {
    bool leaving, stopped; /* it has begun to stop its work for a reboot or a power-off; it has done so */
};

/* Blocks for a few seconds at most. E_NOT_FOUND: the node has no node server. */
err_t control_shutdown_read(handle_t cluster, uint32_t node, struct control_shutdown *out);
