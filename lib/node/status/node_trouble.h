/* Faults of a node's log. */
#pragma once

#include <node/node.h>

/* What is wrong with a node's log, for the others to show. */
enum trouble {
    TROUBLE_NONE = 0,
    TROUBLE_REPAIR = 1,  /* acknowledged entries were lost and are being fetched */
    TROUBLE_FULL = 2,    /* the disk has no room */
    TROUBLE_OLDER = 3,   /* an older image, or a disk that forgot what it had flushed */
    TROUBLE_MOVED = 4,   /* another machine's disk, moved or cloned */
    TROUBLE_DAMAGED = 5, /* no superblock is good */
    TROUBLE_ABSENT = 6,  /* no disk, or not readable */
    TROUBLE_FAILED = 7,  /* it refuses writes, or does not say why */
    TROUBLE_DIFFERS = 8, /* its tables are not those of the leader */
    TROUBLE_COUNT = 9
};

enum trouble node_trouble(const struct node *n);
const char *node_trouble_note(enum trouble trouble); /* short, for `nodes` */
uint64_t node_repairing(const struct node *n);

/* node_waiting.c */
struct text;
enum cluster_reason node_waiting(struct node *n, struct text *t);
