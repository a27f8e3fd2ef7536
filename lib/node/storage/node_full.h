/* Free space on the log disk. */
#pragma once

#include <node/node.h>

struct node_space {
    uint64_t snapshot_room; /* on the disk and in memory; 0: any */
    uint64_t disk_room;     /* on the disk */
    bool full, full_said;   /* an append found no room; and since then none has found any */
    bool snapshot_too_big;  /* the last one did not fit on the disk */
    uint64_t full_retry_ns, snapshot_retry_ns;
};

void node_full_begin(struct node *n);                   /* the append at the head of the queue found none */
void node_full_usage(struct node *n, uint32_t percent); /* of the record area, after an append */
void node_full_run(struct node *n);
void node_full_compacted(struct node *n);
void node_full_over(struct node *n);           /* an append found room */
void node_full_snapshot(struct node *n);       /* the snapshot being written does not fit */
void node_full_too_big(struct node *n);        /* and so no newer one will: said, to the others too */
uint64_t node_full_least_room(struct node *n); /* for a snapshot, of all voters' disks; 0: any */
bool node_full_refuses(struct node *n, const struct tables_op *op);
