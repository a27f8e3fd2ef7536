/* Snapshots in memory and on their way to the log. */
#pragma once

#include <node/node.h>
#include <raft/raft.h>
#include <seal/primitives.h>

#include "../node_pace.h"

#define PIECE_BYTES 32768u /* a snapshot lies in pieces of this size */

struct pieces {
    uint8_t **piece;
    uint64_t capacity; /* of `piece` */
    uint64_t bytes;
};

struct node_snapshot {
    struct pieces saved; /* the newest durable snapshot, whole */
    struct raft_snapshot saved_label;
    struct pieces incoming; /* one on its way: taken here, or received */
    struct raft_snapshot incoming_label;
    bool saving;     /* incoming is being captured, or is complete and goes to the log */
    bool installing; /* it came from the leader: the state is replaced by it when it is durable */
    bool saving_begun, install_due, install_refused, snapshot_wanted;
    bool snapshot_lost; /* the one on the disk is damaged: another is fetched */
    uint64_t saving_offset;
    bool capturing;
    struct pace pace;
    struct seal_sha256 digest; /* of incoming, as far as it is captured or checked */
    uint64_t checked_bytes;    /* of a received one, while install_due */
    struct tables *loaded;     /* from those bytes, beside the tables in use; NULL: it did not load there */
    struct tables_loader *loader;
};

void node_snapshot_run(struct node *n);
uint64_t node_snapshot_deadline(const struct node *n);
void node_snapshot_cancel_capture(struct node *n);
void node_snapshot_drop_loaded(struct node *n);
void node_snapshot_saved(struct node *n); /* durable */
bool node_snapshot_chunk(struct node *n, const struct raft_chunk *chunk);
void node_snapshot_install(struct node *n, const struct raft_snapshot *snapshot);
const uint8_t *node_pieces_at(const struct pieces *p, uint64_t offset, uint32_t bytes, uint8_t *scratch);
/* The tables as they are, with that configuration, become the bytes to be saved. False: no memory. */
bool node_snapshot_take(struct node *n, const struct raft_snapshot *label);
bool node_pieces_write(struct node *n, struct pieces *p, uint64_t offset, const uint8_t *data, uint32_t bytes);
void node_pieces_clear(struct node *n, struct pieces *p);
/* The snapshot that a cluster begins with: made anew from the configuration on the superblock whenever there is no
 * other yet. NULL: no memory, or that configuration is none. */
const struct raft_snapshot *node_snapshot_genesis(struct node *n);
bool node_snapshot_intact(const struct pieces *p, const struct raft_snapshot *label); /* size and digest match */
/* Replaces the tables by what intact pieces hold; by `loaded`, if there is one, and *conf_out is then not set.
 * E_NOT_SUPPORTED: of a level that this build does not know. */
err_t node_snapshot_load(struct node *n, const struct pieces *p, const struct raft_snapshot *label,
                         struct raft_conf *conf_out);
