/* A cluster as the commands see it from one node. Threads are real, and time passes only when a command sleeps.
 *
 * Each reboot is checked against the rules of membership/rollout.h, so every test of an upgrade also tests those. */
#pragma once

#include "shoal.h"

#include <test/check.h>

#define SECOND_NS 1000000000ull

struct mock_node {
    bool exists, is_down, votes, has_store, is_leaving;
    bool never_returns; /* from a reboot */
    bool is_silent;     /* it counts as up, and its servers do not answer */
    uint32_t role, image, boots, asked, powered_off, evacuations, kills;
    uint64_t gone_ns, back_ns; /* of its last reboot */
    uint64_t heard_ns, busy_until_ns;
    uint64_t restarts_until_ns; /* it is up, and offers no server */
    int64_t ahead_ns;
    const char *obstacle;
    bool runs_account;
    bool has_service; /* one service is confined to these nodes */
    bool has_member;  /* of a movable job */
    bool is_evicted;  /* until its drain ends */
};

struct world {
    struct mock_node nodes[CLUSTER_NODES_MAX + 1];
    uint32_t self;
    _Atomic uint64_t now_ns;
    bool is_terminal, hides_storage;
    void (*on_drain)(uint32_t node);
    void (*on_call)(uint32_t node); /* to a server, on any thread */
    uint32_t most_drained, most_away, reboots, last_rebooted, pages_read;
    char *output; /* of the last command, with its errors */
};
extern struct world world;

/* Nodes 1 to `count`, seen from node 1. The first five vote, and the first `stores` have stores. */
void world_begin(uint32_t count, uint32_t stores);
bool node_is_up(uint32_t node);

/* The words of `line` are separated by spaces. Returns the exit status. */
int command(command_run *run, const char *line);
#define CHECK_OUTPUT(text) CHECK(strstr(world.output, text))
uint32_t output_count(const char *text);

/* Commands keep state in static variables, so each test has a process. */
void run_alone(const char *name, void (*test)(void));
#define RUN_ALONE(test) run_alone(#test, test)
