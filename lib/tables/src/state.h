/* What the tables are made of; for lib/tables alone. */
#pragma once

#include <base/compare.h>
#include <string.h>

#include <base/assert.h>
#include <base/id_index.h>
#include <tables/tables.h>
#include <tables/tree.h>

#include "arena.h"

#define TABLES_ROW(node_, type_) ((type_ *)(void *)(node_)) /* the tree node is the first field of every row */

/* What records.c writes of a row beside its texts, with the head of the record. */
#define OF_HEAD     160u                  /* and the end */
#define OF_READY    (NODE_SET_WORDS * 8u) /* more of the head, with nodes above NODES_MAX */
#define OF_NODE     253u
#define OF_RENAME   36u /* more of a node, from level 4 on */
#define OF_SESSION  53u
#define OF_KEY      25u
#define OF_NAME     27u
#define OF_LOCK     47u
#define OF_REQUEST  (65u + TABLES_NAME_MAX + TABLES_ELECTED_MAX) /* as if its texts were the longest */
#define OF_JOB      (33u + TABLES_COMMAND_MAX + CLUSTER_PREFIX_MAX)
#define OF_INSTANCE 109u
#define OF_SEGMENT  15u
#define OF_SETTINGS 29u
#define OF_USER     2u /* more of a row that an account holds, from LEVEL_SHARES on */

struct node_row {
    struct tables_node row;
    uint64_t hash;
};

struct node_rows {
    struct node_row *rows[CLUSTER_NODES_MAX]; /* by number - 1 */
    struct id_index by_id;                    /* to their numbers */
    struct tables_node_sets sets;
    uint32_t highest; /* of the known numbers */
    uint64_t hash;    /* the sum of theirs */
};

struct session {
    struct tree_node by_number;
    struct tree_number number;
    uint64_t session, process_id;
    uint64_t sequence;                /* of the proposal that opened it */
    uint64_t last_number, last_value; /* of the newest KEY_APPEND, and what it gave */
    uint32_t last_err, node, user;
};

struct key {
    struct tree_node by_name; /* the name follows the row */
    uint64_t revision;
    uint64_t session; /* it ends with; 0: none */
    uint8_t *value;
    uint32_t value_bytes, user;
};

/* A part of a large value, which follows the row. The key's own row holds the first TABLES_VALUE_MAX bytes. */
#define SEGMENT_BYTES 4096u
#define SEGMENTS_MAX  16u
struct segment {
    struct tree_node by_number;
    struct tree_number number;
    uint64_t id; /* the key's revision * SEGMENTS_MAX + its position */
    uint32_t bytes, user;
};

/* All 0 by default. */
struct settings {
    uint64_t fence_offset;   /* added to every fence */
    uint64_t lease_ns;       /* 0: TABLES_LEASE_NS */
    uint64_t lease_grace_ns; /* cluster time until which a node may rely on a lease of the previous length */
};

/* A position in a snapshot: the part, then the row's name. */
struct capture_place {
    uint32_t bytes;
    uint8_t at[1 + TABLES_NAME_MAX];
};

struct capture {
    bool active, no_memory;
    struct capture_place written; /* the newest row */
    uint64_t expected_hash, hash, row_hash;
};

struct name {
    struct tree_node by_name; /* the name follows the row */
    uint64_t process_id, export_id;
    uint32_t node, user;
};

struct request {
    struct tree_node by_ticket;
    struct tree_number number;
    struct request *next; /* in its lock, oldest first, holders before waiters */
    struct lock *lock;
    uint64_t ticket, fence, process_id, delay_ns;
    uint64_t sequence; /* of the proposal that made it */
    uint64_t under;    /* fence that its process runs under; 0: none */
    uint32_t node, mode;
    uint8_t *value; /* CANDIDATE: what it publishes */
    uint32_t value_bytes, user;
};

struct lock {
    struct tree_node by_name; /* the name follows the row */
    struct request *requests;
    uint64_t fence;                      /* newest granted */
    uint64_t created;                    /* index of the entry that made it */
    uint64_t delay_ns, delayed_until_ns; /* a holder died: not granted for delay_ns, from the next renewal on */
    uint32_t holders, waiters, permits;
    uint32_t mode; /* of the holders, or of those that were the last */
    uint32_t user; /* whose holder caused the delay */
};

/* A process that has requests or sessions: how many. It is not in snapshots, since they are. */
struct owner {
    struct tree_node by_process;
    struct tree_number number;
    uint32_t requests, delays, sessions;
};

/* In the order of their release. */
enum holding { HOLDING_WAITER, HOLDING_SESSION, HOLDING_NAME, HOLDING_GRANT, HOLDING_KEY };

struct holder {
    enum holding kind;
    uint32_t node;  /* of a key: 0 */
    uint64_t owner; /* the process; of a key, the session */
};

/* A change that watchers can still be told; its name and value follow it. */
struct change {
    struct tables_position position;
    uint64_t process_id;
    uint32_t kind, name_bytes, value_bytes, left_out;
};

struct history {
    struct change *ring[TABLES_HISTORY_MAX];
    uint64_t first, next; /* the ring holds changes first .. next-1, each at its number modulo the size */
    uint64_t bytes;
    struct tables_position begin; /* changes before it are forgotten */
    struct tables_position last;  /* of the newest */
};

struct job {
    struct tree_node by_number;
    struct tree_number number;
    struct tables_job row;
    /* the instances, in blocks of their own, since 64 of them are larger than the largest block */
};

/* The row that tables_hash_again() came to. */
struct hashed_again {
    uint32_t tree, name_bytes;
    uint8_t name[TABLES_NAME_MAX];
};

struct tables {
    struct arena arena;
    const struct tables_watcher *watcher;
    uint64_t cluster_id[2];
    uint64_t index, term, now_ns, next_job, next_sequence;
    uint64_t lines; /* index of the entry, or snapshot, that last changed a request; not replicated */
    uint32_t epoch, level;
    uint32_t build_level; /* not replicated */
    uint32_t grants;      /* fences given by the entry being applied */
    uint32_t released;    /* rows that it has released */
    uint32_t user;        /* of that entry, or of the record being loaded */
    const char *refused_share;
    uint32_t user_rows; /* that accounts hold */
    uint32_t waiters, delayed_locks;
    uint32_t delays;      /* requests that ask for one */
    uint32_t instances;   /* of all jobs */
    uint64_t value_bytes; /* of all keys */
    uint64_t room;        /* for a snapshot, on the smallest voter's disk; 0: any number */
    bool no_memory;
    struct tables_cluster_key cluster_key;
    struct node_rows nodes;
    struct tree sessions, keys, names, locks, requests, owners, jobs, segments, holdings, users;
    struct tree preserved; /* records that the running capture has not reached, as they were when it began */
    struct capture capture;
    struct settings settings;
    struct history history;
    struct hashed_again hashed_again;
    uint8_t record[TABLES_RECORD_MAX]; /* being hashed: too large for a kernel stack */
};

/* Allocation that remembers a failure: tables_apply() then ends this replica. Blocks move between two applies, so each
 * has one pointer to it, at `referrer`, or is a row of a tree. */
void *tables_take(struct tables *t, size_t bytes, void *referrer);
void tables_give(struct tables *t, void *block);
/* A row of `bytes` bytes, zeroed, with a copy of `name` behind it, to be inserted into `tree`. NULL: no memory. */
void *tables_take_named(struct tables *t, struct tree *tree, size_t bytes, struct tables_text name);
/* Likewise a row that begins with a tree node and its number. */
void *tables_take_numbered(struct tables *t, struct tree *tree, size_t bytes, uint64_t number);
/* A session, key, segment, name, lock or request is about to be changed or removed; capture.c. */
void tables_changing(struct tables *t, const struct tree *tree, const void *row);
void tables_adding(struct tables *t, const struct tree *tree, struct tables_text name);
/* A row of `tree` is new there, or has changed: after the last that is done to it in an entry. */
void tables_changed(struct tables *t, struct tree *tree, void *row);
void nodes_changed(struct tables *t, const struct tables_node *node);        /* likewise */
void nodes_find_namesakes(struct tables *t, const struct tables_node *node); /* after it has got a name */
void nodes_hash_again(struct tables *t, const struct tables_node *node);     /* enough if its wish and `live` stay */
/* Moves what lives together, if there is much room between. */
void tables_compact(struct tables *t);

void tables_tell(struct tables *t, const struct tables_event *event);

/* Each applies one decoded operation and says what came of it. */
void nodes_apply_join(struct tables *t, const struct tables_op *op, struct tables_result *result);
void nodes_apply_renew(struct tables *t, const struct tables_op *op, struct tables_result *result);
void nodes_apply_expire(struct tables *t, const struct tables_op *op, struct tables_result *result);
void room_apply(struct tables *t, const struct tables_op *op, struct tables_result *result);
void settings_apply_lease(struct tables *t, const struct tables_op *op, struct tables_result *result);
void settings_apply_counters(struct tables *t, const struct tables_op *op, struct tables_result *result);
void levels_apply(struct tables *t, const struct tables_op *op, struct tables_result *result);
void nodes_apply_wish(struct tables *t, const struct tables_op *op, struct tables_result *result);
void node_names_apply_rename(struct tables *t, const struct tables_op *op, struct tables_result *result);
void node_names_join(const struct tables *t, struct tables_node *node, struct tables_text asked);
bool node_names_equal(const struct tables_node *node, struct tables_text name);
void sessions_apply_open(struct tables *t, const struct tables_op *op, struct tables_result *result);
void sessions_apply_close(struct tables *t, const struct tables_op *op, struct tables_result *result);
void release_apply(struct tables *t, const struct tables_op *op, struct tables_result *result);
void release_apply_process_end(struct tables *t, const struct tables_op *op, struct tables_result *result);
void keys_apply_put(struct tables *t, const struct tables_op *op, struct tables_result *result);
void keys_apply_delete(struct tables *t, const struct tables_op *op, struct tables_result *result);
void keys_apply_append(struct tables *t, const struct tables_op *op, struct tables_result *result);
void locks_apply_lock(struct tables *t, const struct tables_op *op, struct tables_result *result);
void locks_apply_cancel(struct tables *t, const struct tables_op *op, struct tables_result *result);
void locks_apply_unlock(struct tables *t, const struct tables_op *op, struct tables_result *result);
void locks_apply_elected_set(struct tables *t, const struct tables_op *op, struct tables_result *result);
void txn_apply(struct tables *t, const struct tables_op *op, struct tables_result *result);
void names_apply_put(struct tables *t, const struct tables_op *op, struct tables_result *result);
void names_apply_delete(struct tables *t, const struct tables_op *op, struct tables_result *result);
void jobs_apply_submit(struct tables *t, const struct tables_op *op, struct tables_result *result);
void jobs_apply_place(struct tables *t, const struct tables_op *op, struct tables_result *result);
void jobs_apply_report(struct tables *t, const struct tables_op *op, struct tables_result *result);
void jobs_apply_kill(struct tables *t, const struct tables_op *op, struct tables_result *result);

/* What one process may ask for; owners.c. */
bool owners_have_room(const struct tables *t, const struct request *like);
bool owners_add(struct tables *t, const struct request *r); /* false: no memory */
void owners_remove(struct tables *t, const struct request *r);
bool owners_have_session_room(const struct tables *t, uint32_t node, uint64_t process_id);
bool owners_add_session(struct tables *t, const struct session *s); /* false: no memory */
void owners_remove_session(struct tables *t, const struct session *s);
void cluster_key_apply(struct tables *t, const struct tables_op *op, struct tables_result *result);
void cluster_key_apply_drop(struct tables *t, const struct tables_op *op, struct tables_result *result);
void cluster_key_boot_began(struct tables *t, uint32_t node);
bool nodes_log_key_right(const struct tables_log_key *k);
/* What the nodes of `ready` proved under the old cluster key is as good under the new one. */
void nodes_cluster_key_changed(struct tables *t, uint64_t from, uint64_t to, const struct node_set *ready);

/* The rows of an owner; holdings.c. */
#define OWNER_ALL UINT64_MAX /* every process of a node */
void holdings_add(struct tables *t, struct holder h, const struct tree_node *row);
void holdings_remove(struct tables *t, struct holder h, const struct tree_node *row);
void *holdings_first(const struct tables *t, struct holder h); /* NULL: none */
struct holder locks_holder_of(const struct request *r);

/* An owner has ended: its rows go, as far as this entry's slice allows; release.c. A lock that it held is not granted
 * for the delay that it asked for, or for least_delay_ns if that is longer. */
void release_owner(struct tables *t, uint32_t node, uint64_t process_id, uint64_t least_delay_ns);
void release_session(struct tables *t, uint64_t session);
bool release_remains(const struct tables *t, uint32_t node, uint64_t process_id);
void locks_lose(struct tables *t, struct request *r, uint64_t least_delay_ns);
void sessions_remove(struct tables *t, struct session *s); /* its keys stay */
void names_remove(struct tables *t, struct name *name);
void jobs_end(struct tables *t, uint32_t node);
static inline bool owned_by(uint32_t row_node, uint64_t row_process, uint32_t node, uint64_t process_id)
{
    return row_node == node && (process_id == OWNER_ALL || row_process == process_id);
}

/* The shares of accounts; users.c. */
enum resource {
    RESOURCE_BYTES,
    RESOURCE_KEYS,
    RESOURCE_REQUESTS,
    RESOURCE_WAITERS,
    RESOURCE_DELAYS,
    RESOURCE_SESSIONS,
    RESOURCE_NAMES,
    RESOURCES
};
/* `sign` 1: the user has one more; -1: one less; 0: no change. */
void users_charge(struct tables *t, uint32_t user, enum resource resource, int32_t sign, uint32_t text_bytes);
/* For the user of this entry. A refusal is noted for its result. */
bool users_may_take(struct tables *t, enum resource resource, uint64_t capacity, uint64_t used, uint64_t wanted);
/* Anybody may fill the tables up to `open_bytes`. The shares are of the rest, up to users_end(). */
bool users_may_fill(struct tables *t, uint64_t open_bytes, uint64_t wanted);
static inline uint64_t users_end(const struct tables *t)
{
    return t->room / 16 * 13;
}
bool users_may_add(struct tables *t, enum resource resource, uint64_t capacity,
                   uint64_t used); /* a row and its bytes */

/* Nothing may grow. */
bool room_is_used(const struct tables *t);
/* May keys grow by `bytes`, `added` of them being new? `system`: all that grow are system keys. */
bool room_for_keys(struct tables *t, uint32_t added, uint32_t bytes, bool system);
uint32_t room_for_shares(const struct tables *t, uint32_t limit); /* see TABLES_SHARED */
uint32_t room_for_waiters(const struct tables *t);
uint64_t room_for_locks(const struct tables *t, uint32_t least); /* a limit that is `least` on small machines */
uint32_t room_for_release(const struct tables *t);               /* rows in one entry */
bool room_without(const struct tables *t, uint32_t jobs, uint32_t instances); /* if so many were removed */

bool settings_present(const struct tables *t);
bool settings_valid(const struct settings *s);
uint64_t settings_longest_lease(const struct tables *t); /* that any node may be relying on now */

/* The tails of large values; segments.c. */
uint32_t segments_bytes(const struct tables *t, const struct key *key);
void segments_store(struct tables *t, struct tables_text value); /* of the key that this entry sets */
void segments_remove(struct tables *t, const struct key *key);
struct segment *segments_add(struct tables *t, uint64_t id, struct tables_text bytes); /* NULL: no memory */

/* Cluster time went on: are locks to be granted whose holders died? */
void locks_time_passed(struct tables *t);
/* A fence: epoch, index of the entry that granted it, place in the entry. */
#define FENCE_EPOCH_SHIFT 56
#define FENCE_INDEX_SHIFT 12
#define FENCE_INDEX_END   (1ull << (FENCE_EPOCH_SHIFT - FENCE_INDEX_SHIFT))
/* The least that the next entry can give. */
static inline uint64_t locks_next_fence(const struct tables *t)
{
    return ((uint64_t)t->epoch << FENCE_EPOCH_SHIFT | (t->index + 1) << FENCE_INDEX_SHIFT) + t->settings.fence_offset;
}
/* Does the grant with that fence still hold the lock? */
bool locks_holds(const struct tables *t, struct tables_text name, uint64_t fence);

/* E_NO_SESSION unless `session` is 0 or one of that process of that node. */
err_t keys_check_session(const struct tables *t, uint64_t session, uint32_t node, uint64_t process_id);
/* There is room, and the name is not empty. Session 0: a key that ends with one still does. */
void keys_set(struct tables *t, struct tables_text name, struct tables_text value, uint64_t session);
void keys_remove(struct tables *t, struct key *key);

void history_add(struct tables *t, enum tables_change_kind kind, struct tables_text name, struct tables_text value,
                 uint64_t process_id);
void history_clear(struct tables *t); /* the arena was reset, or is new */

struct session *sessions_find(const struct tables *t, uint64_t session);
struct tables_node *nodes_row(const struct tables *t, uint64_t number); /* NULL: none */
/* An empty row, also in the place of a removed node's. NULL: no memory. */
struct tables_node *nodes_begin_row(struct tables *t, uint32_t number, const uint64_t node_id[2]);
struct tables_node *nodes_live(struct tables *t, uint64_t number); /* NULL: none, or its lease ended */
/* False: that sequence was seen before. Else it is seen now. */
bool nodes_admit_sequence(struct tables_node *node, uint64_t sequence);

/* Rows made by loading a snapshot; the caller has checked the fields. NULL: no memory. */
struct session *sessions_add(struct tables *t, const struct session *like);
struct key *keys_add(struct tables *t, struct tables_text name, struct tables_text value, uint64_t revision,
                     uint64_t session);
struct name *names_add(struct tables *t, struct tables_text name, uint32_t node, uint64_t process_id,
                       uint64_t export_id);
struct lock *locks_add(struct tables *t, struct tables_text name);
/* `like` gives the fields of its own; its value is copied. */
struct request *locks_add_request(struct tables *t, struct lock *lock, const struct request *like);
bool locks_same_kind(uint32_t mode, uint32_t other_mode); /* both of locks, of semaphores ... */
struct job *jobs_add(struct tables *t, uint64_t job, uint32_t count, struct tables_text command, uint32_t classes,
                     struct tables_text prefix);
