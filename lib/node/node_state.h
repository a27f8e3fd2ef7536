/* What a node is made of; for node_*.c alone. Each part declares its own state and interface in its header. */
#pragma once

#include <base/compare.h>
#include <string.h>

#include <base/assert.h>
#include <base/logformat.h>
#include <raft/raft.h>
#include <raft/raft_wire.h>
#include <wire/wire.h>

#include "consensus/lease.h"
#include "consensus/node_compare.h"
#include "consensus/node_lead.h"
#include "consensus/node_lease.h"
#include "consensus/node_propose.h"
#include "consensus/node_raft.h"
#include "link/node_key.h"
#include "link/node_link.h"
#include "link/node_log_key.h"
#include "membership/node_genesis.h"
#include "membership/node_members.h"
#include "membership/node_moved.h"
#include "membership/node_recover.h"
#include "membership/node_version.h"
#include "status/node_rows.h"
#include "status/node_trouble.h"
#include "storage/node_backup.h"
#include "storage/node_full.h"
#include "storage/node_log.h"
#include "storage/node_seen.h"
#include "storage/node_snapshot.h"
#include "storage/node_window.h"
#include <node/node.h>
#include <node/text.h>

#define SECOND_NS 1000000000ull
#define RETRY_NS  SECOND_NS

struct node {
    struct node_config config;
    struct node_hooks hooks;
    uint64_t now_ns;
    struct link *link;
    struct other others[LINK_PEERS_MAX];
    uint32_t others_end;                          /* none was ever there from that slot on */
    struct tables_log_end seen[RAFT_MEMBERS_MAX]; /* how far logs surely came; log 0: none */
    struct node_load load;
    bool hello_changed;

    /* identity of log and cluster, as on the superblock */
    enum stage stage;
    uint64_t cluster_id[2], log_id[2];
    uint32_t epoch;        /* of the cluster: rises at each recovery by hand */
    struct raft_conf conf; /* as recorded at genesis; count 0: none */
    uint32_t recorded_number;
    bool alone;   /* no other node was ever taken into this cluster */
    bool durable; /* the log is on a disk */

    /* node_moved.c */
    uint64_t machine_id[2]; /* by UUID or MAC. The node id is the log's: that of its first machine */
    struct moved moved;

    const char *problem;  /* what forbids taking part, in words; NULL: nothing */
    enum trouble trouble; /* of the problem */

    struct raft_conf spare_conf; /* for the duration of one call */
    uint8_t *record;             /* a batch being encoded: LOG_APPEND_MAX bytes */

    /* consensus */
    struct raft *raft; /* NULL: not started */
    bool raft_running;
    struct tables *tables;

    struct lease lease; /* the own */

    struct compared compared;

    struct node_levels levels;
    bool reboot_wanted;
    enum cluster_power power_wanted;
    struct members members;
    struct node_keys keys;
    struct node_log_key log_key;
    struct node_links links;
    struct node_recovery recovery;
    struct node_genesis genesis;
    struct node_log log;
    struct node_space space;
    struct node_snapshot snapshot;
    struct node_window window;
    struct node_backup backup;
    struct node_consensus consensus;
    struct node_proposals proposals;
    struct node_lead lead;
};

static inline bool no_id(const uint64_t a[2])
{
    return !a[0] && !a[1];
}
/* Could others be heard now? An address alone is no proof of that: it outlives the cable. */
static inline bool node_listens(const struct node *n)
{
    return n->links.network && !n->links.unplugged;
}
static inline struct raft_id raft_id_of(const uint64_t node_id[2], const uint64_t log_id[2])
{
    return (struct raft_id){node_id[0], log_id[0]};
}

void *node_take(struct node *n, size_t bytes); /* zeroed */
void node_give(struct node *n, void *block, size_t bytes);
void node_say_event(struct node *n, enum log_event event, enum log_severity severity, const char *what,
                    const char *detail);
#define node_say(n, ...)         node_say_event(n, LOG_EVENT_NONE, LOG_SEVERITY_INFO, __VA_ARGS__)
#define node_say_warning(n, ...) node_say_event(n, LOG_EVENT_NONE, LOG_SEVERITY_WARNING, __VA_ARGS__)
#define node_say_error(n, ...)   node_say_event(n, LOG_EVENT_NONE, LOG_SEVERITY_ERROR, __VA_ARGS__)

/* node.c */
void node_draw_ids(struct node *n);
void node_draw_id(const struct node *n, const char *purpose, uint64_t id_out[2]); /* the same for the same purpose */
void node_identify(struct node *n);                                               /* for handshakes from now on */
void node_identity_changed(struct node *n);
const struct tables_node *node_own_row(const struct node *n); /* NULL: none */
/* 0: it is not known yet. Who joins may hope for its place among the voters, which may be another's there. */
uint32_t node_number_known(const struct node *n);
static inline bool no_raft_conf(const struct node *n)
{
    return raft_conf_now(n->raft)->count == 0;
}
