/* What the parts of a sweep share. */
#pragma once

#include "heal/heal.h"
#include "store/replica.h"
#include "store/store.h"

#define AUDIT_INTERVAL    (6 * S_PER_HOUR * NS_PER_S)
#define SWEEP_RETRY_DELAY (3 * NS_PER_S)
#define NOTES_VERSION     1u

/* A store first visits the objects that it leads, so that stores start on different ones. */
enum pass { LEADING_REGISTERS, OTHER_REGISTERS, LEADING_CHUNKS, OTHER_CHUNKS, PASSES };

/* What a store keeps about its passes, beside the position of its repair. No data depends on it. */
struct PACKED pass_notes {
    uint8_t version, is_scrubbing;
    uint64_t scrubbed_at; /* by the calendar: when the last scrub ended, or these notes began */
    struct sweep_state scrub_position;
    uint64_t scrub_visited, scrub_damaged, repair_visited;
};

/* The objects that a pass has visited. It had `first` of them at the time `since`. */
struct pace {
    uint64_t visited, first, since;
};

struct audit {
    struct drive *drive;
    bool is_running, scrubs;
    bool after_restart; /* it looks for what this server meant to delete before it ended */
    bool has_resumed;   /* an earlier server began it */
    uint64_t resumes_at, scrub_at, scrubbed_at;
    uint64_t collected; /* when it began */
    uint64_t damaged;
    struct sweep_state position;
    struct pace pace;
};

/* One run over objects of a store, in one epoch. */
struct sweep {
    struct fs *fs;
    struct drive *drive;
    uint64_t store;
    uint32_t epoch;
    bool is_audit, scrubs;
    bool collects_all; /* also registers whose first replica is elsewhere */
    bool collects_registers;
    struct owner owner;
    uint64_t unreadable_owner; /* so that its other chunks do not each wait for it */
    uint64_t incomplete;       /* objects that some target replica still lacks */
    uint64_t refused;          /* of these: the replica could not store it, or it may be damaged */
    uint64_t failed;           /* of these: not known to be on a quorum */
    uint64_t damaged;          /* objects with no good copy */
    uint64_t unreadable;       /* of these: registers */
};

static inline void sweep_add_counts(struct sweep *sum, const struct sweep *more)
{
    sum->incomplete += more->incomplete;
    sum->refused += more->refused;
    sum->failed += more->failed;
    sum->damaged += more->damaged;
    sum->unreadable += more->unreadable;
}

/* visit.c; the last three block. */
struct sweep sweep_begin(struct drive *drive); /* `store` is 0 if the drive has no member of the roster */
/* This store as a mask of the object's replicas; 0 if it is none. */
uint32_t sweep_own_replica(const struct sweep *s, uint64_t id);
bool sweep_leads(const struct sweep *s, uint64_t id); /* it is the first of the replicas that stay */
err_t sweep_check_epoch(const struct sweep *s);
err_t sweep_ask(const struct sweep *s, enum rpc_op op, uint64_t object, struct slice body, struct buffer **reply);
/* Copies each object to replicas that lack it, collects it if it is garbage, and drops it if it belongs elsewhere. */
void visit(struct sweep *s, enum table table, struct slice listed);
/* Asks the replicas about all objects at once, and visits those that one of them lacks. */
void visit_differing(struct sweep *s, enum table table, struct slice listed);

void copies_repair(struct sweep *s, struct slice listed); /* copies.c; blocks */

/* pass.c; the last two block. */
struct pace pace_from(uint64_t visited);
err_t pass_advance(struct sweep *s, struct sweep_state *position, struct pace *pace); /* by one batch */
void pass_await_leaders(const struct sweep *s);

/* audit.c */
struct audit audit_plan(struct drive *drive);
void audit_take_notes(struct audit *a, const struct pass_notes *notes);
void audit_give_notes(const struct audit *a, struct pass_notes *notes);
uint64_t audit_run(struct audit *a); /* blocks for a batch, if one is due. Returns when to call it again */
err_t audit_find_scrub(struct fs *fs, bool *is_scrubbing); /* blocks; as fs.scrubbing */

err_t sweep_broadcast(struct fs *fs, enum sweep_kind kind); /* sweep.c; blocks */

/* refetch.c; blocks. E_OK once the store has no doubts. */
err_t refetch(struct drive *drive);
