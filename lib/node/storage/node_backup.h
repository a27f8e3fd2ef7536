/* The snapshot that a backup is reading. */
#pragma once

#include "node_snapshot.h"

struct node_backup {
    uint64_t index; /* 0: no backup is being read */
    uint64_t read_ns;
    struct pieces kept; /* that snapshot, once a newer one has replaced it */
};

void node_backup_keep(struct node *n); /* the saved snapshot is about to be replaced */
void node_backup_run(struct node *n);
void node_backup_end(struct node *n);
