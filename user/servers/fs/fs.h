/* State of one file server. docs/internals/file-system.md describes the design. */
#pragma once

#include "quorum/ring.h"
#include "quorum/rpc.h"

#define PATIENCE            (20 * SECOND) /* until an operation without a quorum fails */
#define CONTENTION_PATIENCE (60 * SECOND) /* until one that keeps losing to other writers fails */
#define CACHED_REGISTERS    509u
#define CACHED_CHUNKS       24u
#define SUSPECT_SLOTS       256u

/* Registers with fixed ids. */
enum { ROOT_INODE = 1, ID_RANGES_REGISTER = 2, RENAME_REGISTER = 3 };

struct mutex {
    bool held;
    struct event released;
};

struct fs {
    uint32_t node;
    uint64_t incarnation; /* random; names this run of the server */
    uint64_t last_token;
    uint64_t lease_lost_at; /* set by host_lease_hold: the last lease had ended by this time */
    char domain[32];
    struct ring *ring; /* NULL before first use; replaced whenever a task blocks */
    struct mutex creating;

    struct {
        uint64_t next, end;
    } ids;

    struct {
        struct call *pending;
        bool suspect[SUSPECT_SLOTS]; /* by node: slow or failing, so asked last */
        bool missed_write;           /* a replica may lack something */
    } rpc;

    struct {
        bool started;
        struct queue inbox;
        struct event arrived, drained;
    } replica;

    struct {
        uint64_t round;
        struct value *cache[CACHED_REGISTERS];
        struct claim *claims;
        struct event unclaimed;
    } registers;

    struct {
        struct buffer *cache[CACHED_CHUNKS]; /* most recently used first */
        uint32_t uploading;
    } chunks;

    struct {
        struct file *open;
        size_t buffered_bytes;
        struct event dirtied;
    } files;

    struct {
        struct array queue;
        uint64_t queued, finished;
        struct event work, progress;
    } reaper;

    struct {
        enum fs_activity wanted;
        uint32_t swept_epoch;
        struct fs_store_row progress;
        struct event work;
    } sweep;

    struct {
        bool review;
    } manager;
};

/* Paces the attempts of one operation. */
struct retry {
    uint64_t deadline;
    uint32_t attempts;
};

/* `fs` starts out zeroed. `domain` may be NULL. */
void fs_init(struct fs *fs, uint32_t node, const char *domain);
void fs_start_tasks(struct fs *fs);
/* A number that no other call on any node returns. */
uint64_t fs_token(struct fs *fs);
/* Ids name registers and chunks and are never reused. An operation reserves before it takes any. */
err_t fs_reserve_ids(struct fs *fs);
uint64_t fs_take_ids(struct fs *fs, uint32_t count);

/* Fails if the node's lease ended after a change began. Its locks and tasks may then have passed to another node. */
err_t fs_check_lease(struct fs *fs, uint64_t began);

void mutex_lock(struct mutex *mutex);
void mutex_unlock(struct mutex *mutex);
void pause_for(uint64_t duration);
struct retry retry_for(uint64_t duration);
/* Backs off for a random time. False once the deadline has passed. */
bool retry_again(struct retry *retry);
