/* The Raft core and the tables, embedded in the node. */
#pragma once

#include <base/logformat.h>
#include <node/node.h>
#include <raft/raft.h>

#include "../node_pace.h"
#include "../status/node_trouble.h"

struct other;

struct node_consensus {
    struct tables_watcher watcher;
    struct raft_snapshot received_label; /* of the message being received, or of a recovery */
    bool was_repairing;                  /* and the others were told so */
    bool was_led;                        /* the same */
    enum raft_role was_role;
    uint64_t campaign_ns, election_ns; /* when it first asked for votes, and how long it took to lead */
    uint64_t round_trip_due_ns;        /* when Raft is next told the round trip to the leader */
    uint8_t *scratch;                  /* one encoded raft message */
    size_t scratch_bytes;
    int64_t rows_left; /* that this slice may apply. An entry counts by its size and the rows that it releases */
    struct pace pace;
};

void node_raft_prepare(struct node *n, const struct raft_snapshot *snapshot); /* log opened: ready to take records */
void node_raft_restore(struct node *n, const struct logformat_record *record);
void node_raft_start(struct node *n, uint64_t damaged_index); /* 0: the log is whole */
void node_raft_close(struct node *n);
void node_raft_stop(struct node *n);   /* the tables stay */
void node_stopped_run(struct node *n); /* when it takes no part any more: who waits is told */
void node_tables_drop(struct node *n);
void node_raft_run(struct node *n);
void node_take_raft(struct node *n, struct other *o, const uint8_t *bytes, size_t count);
err_t node_tables_make(struct node *n);
err_t node_tables_new(struct node *n, struct tables **tables_out); /* empty ones, beside the node's own */
uint64_t node_raft_deadline(const struct node *n);
void node_fail(struct node *n, const char *why); /* this log takes no part until the node is restarted */
void node_fail_as(struct node *n, enum trouble trouble, const char *why);
