/* Linearizable compare-and-swap registers. An empty payload means that the register does not exist. All functions fail
 * with E_IO if there is no quorum; a failed change may still take effect. Those from register_read on block, except
 * register_new_ballot. */
#pragma once

#include "quorum/read_leases.h"

/* Marks the writer of a joint change in a history. Its value is foreign to every node, also to the one that swapped. */
#define WRITER_OF_JOINT PAXOS_SECOND_ROLE

#define RECORD_VERSION 1u

/* An inode has its enum file_kind as its type. */
enum record_type {
    RECORD_NONE = 0,
    RECORD_SHARD = 16,
    RECORD_INTENT,
    RECORD_TRANSACTION,
    RECORD_COUNTER,
    RECORD_VERSIONED /* comes before any of those; see files/history/versions.c */
};

struct PACKED record_header {
    uint8_t version, type;
};

/* A value that was chosen at some time. It is shared, and what it stands for never changes. */
struct value {
    uint32_t refs;
    bool promised;  /* a quorum promised the ballot after `ballot`, which is unused, and only this server may use it */
    bool born;      /* for files/names/birth.c: the inode whose birth this shard records is known to exist */
    bool is_staged; /* for files/record.c: `payload` is the outcome of a transaction whose commit may be to come */
    bool used;      /* since the eviction hand last passed it */
    bool is_wanted, is_taken; /* see rules 4 and 5 of handover.c */
    struct hash_link link;    /* in a struct value_table */
    struct value_lease lease;
    uint64_t id;
    uint64_t promised_at; /* when this server got the promise */
    struct paxos_ballot ballot;
    struct paxos_history history;
    struct slice encoded;
    uint32_t snapshot; /* not 0: it is frozen; see files/history/frozen.h */
    uint32_t birth_epoch;
    struct slice versions; /* these two: see files/history/versions.c */
    struct slice stored;   /* the payload as the replicas have it */
    struct slice payload;  /* of an intent of this server's successful transaction, its outcome; see files/record.c */
};

/* The conditions of a change. */
struct conditions {
    bool growth;    /* it fails with E_FULL when only the space reserved for deleting is left */
    uint32_t lease; /* not 0: it fails with E_IO once the lease of this tenure has ended */
    bool is_unseen; /* it changes nothing that a snapshot shows */
    bool has_cut;   /* it fails with E_CONFLICT unless `cut` is still the roster's */
    uint32_t cut;
    uint32_t joint_epoch; /* not 0: it has other nodes' changes, and fails with E_CONFLICT in any other epoch */
};

#define HOUSEKEEPING ((struct conditions){0})
#define UNSEEN       ((struct conditions){.is_unseen = true})

struct queue_places;

/* One change of a batch. */
struct swap {
    const struct value *expected; /* NULL: the first write to the new id `id` */
    uint64_t id;
    struct paxos_ballot only; /* not zero: that write is tried once, under this result of register_new_ballot */
    struct slice payload;
    struct conditions conditions;
    struct queue_places *places; /* of its operation, which keeps a place that the swap takes; or NULL */
    err_t err;                   /* as of register_swap */
    bool is_undecided;           /* E_IO although a quorum has answered: the register no longer tells what happened */
    struct value *result;        /* NULL after an error */
};

/* What a swap writes around its payload. */
struct versioning {
    bool is_bound; /* it may be proposed only while the roster has this cut, and takes no snapshot */
    uint32_t cut;
    struct array prefix;
    struct buffer *chunk; /* the replaced value, which must be durable first; or NULL */
};

/* How values keep their earlier states for snapshots; see files/history/versions.h. */
struct versioning_hooks {
    bool (*decode)(struct slice stored, struct value *value);
    bool (*sees)(const struct swap *swap);
    struct versioning (*plan)(struct fs *fs, const struct swap *swap);
    bool (*are_kept)(const struct roster *roster, const struct value *value);
    err_t (*await_cut)(struct fs *fs); /* blocks until no snapshot is being taken */
};

/* A hash table of values, with clock eviction. */
struct value_table {
    struct hash_table values;
    size_t bytes, hand;
};

struct registers {
    uint64_t round;
    struct value **recent;
    size_t recent_count;
    struct value_table kept, leased;
    struct claim *claims;
    struct event unclaimed;
};

struct value *value_of_bytes(struct slice bytes); /* of no register, with a copy as its payload */
struct value *value_hold(struct value *value);
void value_drop(struct value *value); /* accepts NULL */
bool value_same(const struct value *a, const struct value *b);

/* The node that swapped it in; 0 if the register was never written. */
static inline uint32_t value_writer(const struct value *value)
{
    return value->history.changes[0].writer & ~WRITER_OF_JOINT;
}

struct value *register_cached(struct fs *fs, uint64_t id); /* possibly stale, or NULL */
void register_cache(struct fs *fs, struct value *value);
/* For a chosen value that another server has sent. Gives the cached one instead if that is as new. */
err_t register_learn(struct fs *fs, uint64_t id, struct paxos_ballot ballot, struct slice encoded,
                     struct value **value);
/* Moves a cached register to the larger cache, from which a run of other registers does not evict it. */
void register_keep(struct fs *fs, uint64_t id);
void register_keep_leased(struct fs *fs, uint64_t id); /* the same, until it changes */
bool register_is_claimed(struct fs *fs, uint64_t id);  /* this server is proposing for it */
bool registers_lack_quorum(const struct fs *fs);       /* the last attempt of any proposal that could tell found none */

err_t register_read(struct fs *fs, uint64_t id, struct value **value);
/* Also makes sure that no change from before the epoch takes effect later. */
err_t register_read_final(struct fs *fs, uint64_t id, uint32_t epoch, struct value **value);
/* Reads concurrently. The caller drops all values, also after an error. */
err_t register_read_many(struct fs *fs, const uint64_t *ids, size_t count, struct value **values);
/* The same through read leases, for registers that rarely change. It may not learn of a new epoch. */
err_t register_read_leased(struct fs *fs, const uint64_t *ids, size_t count, struct value **values);
/* E_CONFLICT: the register no longer holds `expected`, and the change will never take effect. `result` may be NULL. */
err_t register_swap(struct fs *fs, const struct value *expected, struct slice payload, struct conditions conditions,
                    struct value **result);
/* The first write to a new id. */
err_t register_create(struct fs *fs, uint64_t id, struct slice payload, struct conditions conditions,
                      struct value **result);

struct paxos_ballot register_new_ballot(struct fs *fs);
/* Repeats a first write that was tried under `first.only`. E_CONFLICT: the register was written. An empty register may
 * also have been deleted, so `check` is called once a quorum has promised, and its error ends the attempt. */
err_t register_create_again(struct fs *fs, struct swap first, err_t (*check)(void *), void *context);

/* Changes different registers concurrently, so that they share round trips and flushes. Each change succeeds or fails
 * by itself. The caller drops the results. */
void register_swap_many(struct fs *fs, struct swap *swaps, size_t count);

/* Asks every replica once. A new epoch counts as an answer. */
bool register_reaches_majority(struct fs *fs, uint64_t id);
/* Asks every replica; `f` ends up holding their replies. Returns those that have the newest value. */
uint32_t register_survey(struct fs *fs, uint64_t id, struct fanout *f);
/* The same, but a replica also counts if it has that value under an earlier ballot. A read that meets a new epoch has
 * the value accepted again, and may miss a replica. */
uint32_t register_find_copies(struct fs *fs, uint64_t id, struct fanout *f);
/* Reads, and rewrites the value if a reachable replica lacks it. `complete`: all target replicas now have it.
 * Does not wait for a quorum. E_CORRUPT: all replicas answer, but too few can read the value. */
err_t register_repair(struct fs *fs, uint64_t id, struct value **value, bool *complete);
/* Removes the rows of a deleted register, if all its replicas agree that it is deleted and no snapshot has it. */
void register_forget(struct fs *fs, uint64_t id);
void register_forget_many(struct fs *fs, const uint64_t *ids, size_t count);
