/* One file server, and what all its layers share. docs/internals/file-system.md describes the design. */
#pragma once

#include "host.h"
#include "protocol.h"

#include <base/hash_table.h>

#define PATIENCE (20 * NS_PER_S) /* until an operation without a quorum fails */

/* Registers with fixed ids. */
enum { ROOT_INODE = 1, ID_RANGES_REGISTER = 2, RENAME_REGISTER = 3 };

struct mutex {
    bool held;
    bool has_failed;   /* the holder has given up, or an earlier one did while this one waited */
    uint32_t failures; /* counts those that gave up */
    uint32_t waiters, failed_waiters;
    struct event released;
};

/* Each module declares the state that is its own, so only the layers from there up can look inside. The constant
 * members are what a layer needs from those above it. server/core/start.c fills in both. */
struct fs {
    uint32_t node;
    uint64_t incarnation; /* random; names this run of the server */
    uint64_t started_at;
    uint64_t last_token;
    char domain[32];

    /* peers/ */
    struct roster *roster; /* NULL before first use; replaced whenever a task blocks */
    struct rpc *rpc;
    struct volume *volume;

    /* store/ */
    struct drive *drives;
    uint32_t drive_count;
    struct granted_leases *granted;
    struct mender *mender;
    const struct upkeep *upkeep;

    /* quorum/ */
    struct ids *ids;
    struct node_lease *lease;
    struct relay *relay;
    struct queues *queues;
    struct probes *probes;
    struct registers *registers;
    struct held_leases *held;
    struct chunks *chunks;
    struct reaper *reaper;
    const struct versioning_hooks *versioning;
    const struct lease_users *lease_users;

    /* files/ */
    struct files *files;
    struct joint *joint;
    struct runs *runs;
    struct write_order *order;
    struct touches *touches;
    struct transactions *transactions;
    struct accounts *accounts;
    struct space *space;
    struct lending *lending;
    struct opening *openings;
    const struct observer *observer; /* NULL: nothing is watched */
    const struct journaling *journaling;
    const struct naming_hooks *naming;
    const struct mapping_hooks *mapped;

    /* The layers above. */
    struct journal *journals; /* the newest first */
    struct kept_state *kept_states;
    struct mappings *mappings;
    struct manager_news *manager;
    struct snapshot_work *snapshots;
};

/* Paces the attempts of one operation. */
struct retry {
    uint64_t deadline;
    uint32_t attempts;
};

/* For a change that is repeated after each conflict. A conflict shows that the replicas answer, and that another change
 * has succeeded. So only an attempt's own error ends it. */
#define WHILE_CONFLICTS ((struct retry){.deadline = DEADLINE_NEVER})

/* In a *large* cluster, which has more than NODES_MAX nodes, routine work involves only the nodes of the roster. The
 * others are *clients*. A small cluster has none: all its nodes take part, also those without a store. */
bool fs_is_in_large_cluster(struct fs *fs);
err_t fs_find_nodes_up(struct fs *fs, struct node_set *up); /* blocks */
/* A number that no other call on any node returns. */
uint64_t fs_token(struct fs *fs);

/* The cluster lock ".shoal/fs/KIND[/INODE][/NODE]". A part that is 0 is left out. */
struct lock_name fs_lock_name(const char *kind, uint64_t inode, uint32_t node);

/* Inserts, and grows the table. */
static inline void hash_add(struct hash_table *t, struct hash_link *link, uint64_t hash)
{
    const size_t count = 2 * t->bucket_count + 7;
    if (t->count >= t->bucket_count)
        release(hash_resize(t, allocate(count * sizeof(struct hash_link *)), count));
    hash_insert(t, link, hash);
}

void mutex_lock(struct mutex *mutex);
/* The holder gives up. Those that wait get the mutex before any newcomer, who might hold it as long. They fail too,
 * unless they have only just come. */
void mutex_fail(struct mutex *mutex);
void mutex_unlock(struct mutex *mutex);
void pause_for(uint64_t duration);
struct retry retry_for(uint64_t duration);
/* Backs off for a random time, which ends at the deadline. False once the deadline has passed. */
bool retry_again(struct retry *retry);
