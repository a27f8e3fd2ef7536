/* The roster: which stores hold an object in one epoch. Raft orders the epochs.
 * Only the functions that return an err_t block. */
#pragma once

#include "fs.h"

#include <abi/node_set.h>
#include <abi/snapshots.h>
#include <hashring/hashring.h>

/* With more, some object would too often lose two replicas at once. Each busy store also writes its mark to Raft. */
#define ROSTER_HOSTS_MAX FS_STORES_MAX

static_assert(CLUSTER_NODES_MAX < HASHRING_HOSTS, "a node's number can be its host");

/* A member's domain is its node's number, or has one of these bits as its highest. */
#define NAMED_DOMAIN (1u << 31)
#define DISK_DOMAIN  (1u << 30) /* with its position. Each of the members, all on one node, can then hold a replica */

#define WEIGHT_UNIT (16u << 20)

struct PACKED member {
    uint64_t store;    /* drawn when the disk is formatted */
    uint16_t node;     /* where the store was last seen */
    uint16_t position; /* its id for hashing; a replacement disk inherits it. Those of a node share a host */
    uint32_t weight, domain;
    uint8_t abandoned; /* permanently lost, and left out of quorums */
};

struct members {
    uint32_t count, domains;
    struct member at[FS_MEMBERS_MAX];
    struct hashring_node hashing[FS_MEMBERS_MAX];
};

/* See snapshots/catalog.c. Stored up to the last one in use. */
struct snapshots {
    uint32_t epochs;        /* how many were begun for a change to this structure */
    uint32_t pending;       /* the snapshot that is being taken, or 0 */
    uint32_t hourly, daily; /* how many the schedule keeps */
    uint32_t count;
    uint32_t first_range;                    /* of new ids. Those below are for restored inodes */
    struct fs_snapshot at[FS_SNAPSHOTS_MAX]; /* the oldest first */
};

/* While `current` and `target` differ, data moves and every operation needs a majority of both. */
struct roster {
    uint64_t volume;
    uint32_t epoch;
    bool in_memory;     /* the current members have no disks */
    bool mirrors_disks; /* members get a DISK_DOMAIN while one node has them all; see heal/mirroring.c */
    struct members current, target;
    struct snapshots snapshots;
};

struct placement {
    uint32_t epoch, count;
    struct paxos_config config;
    struct member replicas[PAXOS_ACCEPTORS_MAX];
};

struct volume {
    struct mutex creating;
    struct event changed;                       /* the roster; snapshots/space.c also wakes it for garbage */
    err_t (*create)(struct fs *fs, bool hurry); /* blocks */
    void (*adopted)(struct fs *fs, const struct roster *old); /* a new roster. `old` may be NULL */
};

struct buffer *roster_encode(const struct roster *roster);
struct roster *roster_decode(struct slice bytes); /* NULL if malformed or of an unknown version */
bool roster_changing(const struct roster *roster);
bool roster_shares_nodes(const struct roster *roster); /* some member is not its node's first */
bool roster_has_store(const struct roster *roster, uint64_t store);
struct node_set roster_hosts(const struct roster *roster); /* the nodes of the current and the target members */
struct placement roster_place(const struct roster *roster, uint64_t object);
uint32_t roster_cut(const struct roster *roster); /* the epoch of the newest snapshot, or 0 */
const struct fs_snapshot *roster_snapshot(const struct roster *roster, uint32_t epoch);
const struct fs_snapshot *roster_snapshot_named(const struct roster *roster, const char *name);

bool members_equal(const struct members *a, const struct members *b);
const struct member *members_find(const struct members *members, uint64_t store);
const struct member *members_on_node(const struct members *members, uint32_t node);
static inline uint32_t member_host(const struct member *member)
{
    return member->position % HASHRING_HOSTS;
}
static inline bool member_stands_alone(const struct member *member)
{
    return (member->domain & (NAMED_DOMAIN | DISK_DOMAIN)) == DISK_DOMAIN;
}
static inline bool members_stand_alone(const struct members *members)
{
    return members->count && member_stands_alone(members->at);
}
/* An object has at most one replica in each unit: a node, or a disk that stands alone. Below HASHRING_HOSTS. */
static inline uint32_t member_unit(const struct member *member)
{
    return member_stands_alone(member) ? member->position / HASHRING_HOSTS : member_host(member);
}
uint32_t members_hosts(const struct members *members);
uint32_t members_replicas(const struct members *members);
/* The most replicas that any one object has on the marked members. */
uint32_t members_overlap(const struct members *members, const bool marked[FS_MEMBERS_MAX]);
/* Whether the marked members may be a majority of some object's replicas. */
bool members_have_majority(const struct members *members, const bool marked[FS_MEMBERS_MAX]);

/* Adopts a newer epoch. A roster of another volume is adopted only if it is `authoritative`. */
void roster_learn(struct fs *fs, struct slice bytes, bool authoritative);
err_t roster_refresh(struct fs *fs);
/* Commits `next` in Raft and adopts it. E_CONFLICT if its epoch is taken. */
err_t roster_publish(struct fs *fs, const struct roster *next);
/* Finds the roster, or creates the file system. */
err_t volume_open(struct fs *fs);

bool fs_is_client(struct fs *fs, uint32_t node);
uint32_t fs_writers(struct fs *fs); /* among how many servers an allowance is divided */
