/* A drive is this server's state for one disk: the queues and tasks of its store and of that store's repair. */
#pragma once

#include "peers/rpc.h"

#define DRIVES_MAX 32u

struct drive {
    struct fs *fs;
    uint32_t index;
    uint64_t added_at;

    struct {
        bool started, has_tried; /* its task; to mount */
        struct queue inbox, background;
        uint32_t background_count;
        struct queue unmarked;         /* replies that wait for the mark */
        struct queue deferred;         /* requests that wait for read leases to end */
        uint64_t deferred_until;       /* when they are examined again */
        uint64_t unknown_leases_until; /* of those that the store granted under another server */
        struct event arrived, drained, synced, mark_wanted;
        struct store *store;     /* NULL until the task has started */
        uint64_t transfer_began; /* 0: none is in flight */
        bool is_congested;       /* the transport has stopped waiting for the inbox */
        bool awaits_erasing;
        uint32_t erasable_epoch; /* in which all members had verified all their objects */
    } replica;

    struct {
        struct scratch_transfer *first;
        struct array returned; /* slots */
        bool returns_all;
        uint32_t next_drive; /* of the first drive: selects the one for a new block */
    } scratch;

    struct {
        enum fs_activity wanted;
        bool wants_full, wants_scrub, gives_up;
        bool may_be_scrubbing; /* also after a restart, until the store's notes are read */
        uint64_t audit_at, audited_at;
        uint32_t swept_epoch;
        uint32_t fenced_doubts; /* the store's `doubts_raised` when a refetch last began an epoch */
        bool refetch_stuck, is_leading;
        struct crew *crew;            /* see heal/visit.c */
        bool unreadable;              /* some register has no quorum of readable copies */
        struct fs_store_row progress; /* the first drive's also counts what the server does for no store */
        struct event work;
    } sweep;
};

#define EACH_DRIVE(item, fs) for (struct drive *item = (fs)->drives; item < (fs)->drives + (fs)->drive_count; item++)

void drive_add(struct fs *fs);
struct drive *drive_of_store(struct fs *fs, uint64_t store); /* or NULL */
struct drive *drive_for_request(struct fs *fs, const struct rpc_header *request);
/* A member on this node that is on none of its drives, or NULL. */
const struct member *drives_missing(struct fs *fs, const struct members *members);
uint64_t drive_memory_bytes(const struct drive *drive); /* its share of the server's */
void drives_test(struct fs *fs);                        /* soon, each makes sure that it still has its disk */
/* These block. The first adds a drive for each new disk. */
err_t drives_scan(struct fs *fs);
void drives_watch(struct fs *fs); /* the same, now and whenever there is a reason */
