/* State of one file server. docs/internals/file-system.md describes the design. */
#pragma once

#include "quorum/read_leases.h"
#include "quorum/roster.h"
#include "quorum/rpc.h"
#include "store/drives.h"

#include <base/levels.h>

#define PATIENCE            (20 * SECOND) /* until an operation without a quorum fails */
#define UNCROWDED_NODES_MAX 8u
#define CONTENTION_PATIENCE (60 * SECOND) /* until one that keeps losing to other writers fails; but see file_retry */
#define CACHED_CHUNKS       24u
#define PERMIT_BUCKETS      256u

/* Registers with fixed ids. */
enum { ROOT_INODE = 1, ID_RANGES_REGISTER = 2, RENAME_REGISTER = 3 };

struct mutex {
    bool held;
    struct event released;
};

/* A server as the arbiter of a file; see files/order/permits.h. */
struct PACKED arbiter_name {
    uint16_t node;
    uint32_t run; /* from its incarnation */
};

/* What a server remembers about another node. */
struct peer {
    uint64_t silent_since;    /* when a request for a permit first failed, or 0 */
    uint64_t unreached_since; /* when a recall first failed also around its links, or 0 */
    uint64_t awaited_until;   /* for kept_states_broadcast; 0: it has answered */
    uint64_t crowding_told_at;
};

/* A hash table of values, with clock eviction. */
struct value_table {
    struct value **buckets;
    size_t bucket_count, count, bytes, hand;
};

struct fs {
    uint32_t node;
    uint64_t incarnation; /* random; names this run of the server */
    uint64_t started_at;
    uint64_t last_token;
    uint32_t level; /* the highest format level that the cluster was seen to have */
    char domain[32];
    struct roster *roster; /* NULL before first use; replaced whenever a task blocks */
    struct mutex creating;

    struct {
        uint64_t next, end;
    } ids;

    struct {
        struct grant grant;
        bool unavailable;    /* the lock table is full; see rule 4 in quorum/lease.c */
        uint32_t generation; /* rises when the lease is lost */
        uint32_t epoch;      /* the lease was confirmed after this epoch began */
        struct event changed;
    } lease;

    struct {
        struct call *pending;
        struct node_set suspects;    /* slow or failing, so asked last */
        struct array suspect_stores; /* the same by id */
        bool missed_write;           /* a replica may lack something */
        struct node_set missed_deletes;
        struct array peers; /* see fs_peer */
    } rpc;

    /* See quorum/relay.c. */
    struct {
        struct queue to_merge;
        uint32_t forwards, rounds; /* tasks */
        bool is_gathering;         /* the newest round has yet to take its questions */
        uint64_t next_round_at;
    } relay;

    struct {
        struct array kept;   /* see quorum/queues.c */
        struct array fronts; /* the ids for which this server is at the front */
        bool has_task;
    } queues;

    struct drive drives[DRIVES_MAX];
    uint32_t drive_count;

    struct {
        uint64_t round;
        struct value **recent;
        size_t recent_count;
        struct value_table kept, leased;
        struct claim *claims;
        struct event unclaimed;
    } registers;

    struct held_leases held;
    struct granted_leases granted;

    struct {
        struct buffer *cache[CACHED_CHUNKS]; /* most recently used first */
        uint32_t uploading, extra_uploads;   /* in flight; that may be, beyond the least */
        struct array prefetched;             /* struct fanout *, the oldest first */
        uint32_t prefetches;
    } chunks;

    struct {
        struct file *open;
        struct opening *openings; /* see files/uses.h */
        struct kept_state *kept_states;
        size_t buffered_bytes;
        struct combiner *combiners;
        size_t offered_bytes; /* the memory of the offers that they hold */
        struct arbiter_name as_arbiter;
        uint32_t recalls;    /* of the permits for any file */
        struct queue probes; /* see files/order/permits.h */
        bool is_answering_probes;
        struct permit_table *permit_tables[PERMIT_BUCKETS];
        uint64_t tidy_at; /* those tables, or later. DEADLINE_NEVER: a task is doing it */
        struct {
            bool have_ended;    /* see rule 5 in files/order/terms.h */
            uint64_t recall_at; /* or later. DEADLINE_NEVER: a task is doing it */
        } earlier_runs;
        struct event dirtied;
        uint64_t mappings, pinned_blocks;
        bool is_tending, is_following; /* the mappings */
    } files;

    struct {
        struct array pending; /* see files/names/touches.h */
        bool has_task;
    } touches;

    const struct observer *observer; /* NULL: nothing is watched */
    struct journal *journals;        /* the newest first */

    struct {
        struct value *spare;  /* a pending record that no intent names */
        uint64_t spare_until; /* after which another server may have aborted it */
        struct array staged;  /* struct record_write: the commits that go with the next change */
    } transactions;

    struct {
        struct array queue, shared; /* struct garbage; chunks that a snapshot may have */
        struct array postponed;     /* struct garbage for whose version there was no room */
        uint64_t queued, finished;
        bool is_urgent; /* the queues have more than a few transactions, or somebody waits for them */
        struct event work, progress;
    } reaper;

    struct {
        bool mends;
        struct array noted; /* objects with a bad local copy */
        struct event damage;
    } mender;

    struct {
        bool review;
        bool has_news;           /* see manager_tell */
        struct node_set callers; /* the clients that have sent news */
    } manager;

    struct {
        bool is_warned; /* a store may have only its reserve left */
        struct payer *payers;
        bool is_crowded; /* see accounts/space_share.c */
        struct sharer *sharers;
        struct array holders;  /* see accounts/holdings.c */
        struct array removals; /* see accounts/removals.c */
        uint32_t last_refuser; /* the account or group whose quota has refused a change last */
        uint64_t reading_time; /* that the last reading of usage took */
        uint64_t waits_until;  /* for a first reading of usage; 0: the last one succeeded */
    } accounts;

    /* See accounts/promises.c. */
    struct {
        struct mutex reading, promising;
        uint64_t read_at, total_bytes; /* 0: the stores could not tell */
        uint64_t free_bytes;           /* beside the promises */
        uint64_t spent_bytes;          /* since the reading */
        uint32_t promising_files;
    } space;

    struct {
        bool has_tasks;
        bool has_garbage, is_releasing; /* versions in this node's store */
        struct event changed;           /* the roster, or has_garbage */
    } snapshots;
};

/* Paces the attempts of one operation. */
struct retry {
    uint64_t deadline;
    uint32_t attempts;
};

/* `fs` starts out zeroed. `domain` may be NULL. */
void fs_init(struct fs *fs, uint32_t node, const char *domain);
void fs_start_tasks(struct fs *fs);
void fs_release_versions(struct fs *fs);          /* in the background */
bool fs_has_level(struct fs *fs, uint32_t level); /* blocks */
/* In a *large* cluster, which has more than NODES_MAX nodes, routine work involves only the nodes of the roster. The
 * others are *clients*. A small cluster has none: all its nodes take part, also those without a store. */
bool fs_is_in_large_cluster(struct fs *fs);
/* In a *crowded* cluster, so many servers may want one register that they cannot leave their order to chance. */
bool fs_is_crowded(struct fs *fs);
bool fs_is_client(struct fs *fs, uint32_t node);
uint32_t fs_writers(struct fs *fs);                         /* among how many servers an allowance is divided */
err_t fs_find_nodes_up(struct fs *fs, struct node_set *up); /* blocks */
struct peer *fs_peer(struct fs *fs, uint32_t node);         /* valid until the next call */
/* A number that no other call on any node returns. */
uint64_t fs_token(struct fs *fs);
/* Ids name registers and chunks and are never reused. An operation reserves before it takes any. */
err_t fs_reserve_ids(struct fs *fs);
uint64_t fs_take_ids(struct fs *fs, uint32_t count);

/* The cluster lock ".shoal/fs/KIND[/INODE][/NODE]". A part that is 0 is left out. */
struct lock_name fs_lock_name(const char *kind, uint64_t inode, uint32_t node);

void mutex_lock(struct mutex *mutex);
void mutex_unlock(struct mutex *mutex);
void pause_for(uint64_t duration);
struct retry retry_for(uint64_t duration);
/* Backs off for a random time. False once the deadline has passed. */
bool retry_again(struct retry *retry);
