/* A mock cluster of 1,000 nodes around the node server's code. */
#pragma once

#include "server.h"

#include <test/check.h>

struct mock_node {
    struct cluster_node row; /* node 0: it does not exist */
    uint32_t image;
    struct control_clock clock;
    uint64_t stops_at_ns, all_stopped_at_ns;
    bool is_silent, is_staying, is_of_earlier_release;
    uint32_t calls;
    char stored_lines[32];
};

struct mock_event {
    uint32_t node;
    char text[NODE_RECORD_TEXT_MAX + 1];
};

extern struct mock {
    struct mock_node nodes[CLUSTER_NODES_MAX + 1];
    struct mock_event events[256];
    uint32_t event_count, puts, pages;
    uint64_t now_ns;
    bool cannot_commit;
} mock;

void mock_start(uint32_t count);  /* nodes 1 to `count` are up; the keys stay */
uint32_t mock_nodes_called(void); /* since the last time */
