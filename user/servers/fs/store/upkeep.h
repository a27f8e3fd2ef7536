/* What a store needs from the layers above, and the work that it leaves for them. */
#pragma once

#include "store/ledger.h"

struct upkeep {
    task_function *sweep_task, *upgrade_task; /* their argument is a drive */
    task_function *mend_task;
    void (*disk_added)(struct fs *fs);
    void (*release_versions)(struct fs *fs);   /* a store may have some that no snapshot needs */
    bool (*is_releasing)(const struct fs *fs); /* the space of removed snapshots */
    struct ledger_item (*item_of_value)(struct slice encoded);
};

struct noted {
    enum table table;
    uint64_t id;
};

struct mender {
    bool mends;
    struct array noted; /* objects with a bad local copy */
    struct event damage;
};

void sweep_request(struct fs *fs, enum sweep_kind kind);
void sweep_request_in(struct drive *drive, enum sweep_kind kind);
void sweep_note_damage(struct fs *fs, uint32_t table, uint64_t id); /* the local copy is bad */
struct rpc_header sweep_header(enum sweep_kind kind);
err_t sweep_on_node(struct fs *fs, uint32_t node, enum sweep_kind kind); /* blocks until the request is delivered */
