/* Background work: roster management, repair, scrubbing and garbage collection.
 * The tasks, find_open_inodes and the functions that return an err_t block. */
#pragma once

#include "files/inode.h"
#include "quorum/survey.h"

/* ---- reaper.c: deletes what this server knows to be garbage ---- */

void reaper_task(struct fs *fs, void *unused);
/* Collects those of the inodes that are open on a reachable node. */
void find_open_inodes(struct fs *fs, struct slice inodes, struct array *open);

/* ---- collect.c: finds garbage that crashes left ---- */

/* The inode of the last chunk. */
struct owner {
    struct value *value;
    struct array referrers;  /* see files/history/referrers.h */
    bool has_no_kept_states; /* of earlier states */
};

void owner_free(struct owner *owner);
err_t collect_register(struct fs *fs, struct value *value);
/* `owner` caches the inode between calls; it must have been read after the chunk was listed. */
err_t collect_chunk(struct fs *fs, const struct chunk_header *chunk, struct owner *owner, bool *is_garbage);

/* ---- sweep.c, visit.c, refetch.c: repair the objects of the local store ---- */

void sweep_task(struct fs *fs, void *drive);
void mend_task(struct fs *fs, void *unused);
void sweep_serve(struct fs *fs, const struct rpc_header *request);
/* These block until the request is delivered. */
err_t sweep_everywhere(struct fs *fs, enum fs_activity activity); /* visits every object */
err_t sweep_catch_up_everywhere(struct fs *fs);

/* ---- plan.c: what the next epoch should be. Pure. ---- */

bool plan_can_use(const struct roster *roster, const struct report *report);
/* `overdue` marks current members that have been away too long. False if nothing should change. */
bool plan_next_roster(const struct roster *roster, const struct array *survey, const bool overdue[FS_MEMBERS_MAX],
                      struct roster *next);

/* Only chooses next->target. Returns the bytes that other stores lack, if a store stays for that reason. */
uint64_t plan_target(const struct roster *roster, const struct array *survey, const bool overdue[FS_MEMBERS_MAX],
                     struct roster *next);
/* The bytes that lack for rebuilding the overdue stores elsewhere. */
uint64_t plan_repair_lacking(const struct roster *roster, const struct array *survey,
                             const bool overdue[FS_MEMBERS_MAX]);

/* ---- capacity.c ---- */

/* The bytes that the target members lack: to begin the move from the current ones, or to go on with it. */
uint64_t capacity_lacking(const struct roster *planned, const struct array *survey, bool begun);
/* Changes the survey as if files of that size had been deleted. */
void capacity_assume_freed(const struct roster *roster, struct array *survey, uint64_t bytes);

/* ---- mirroring.c: replicas on the disks of a single node. Only the last function blocks. ---- */

bool mirroring_is_pair(const struct roster *roster);
bool mirroring_is_wanted(const struct roster *next, const struct array *survey); /* for its target */
bool mirroring_refuses(const struct roster *roster, const struct array *survey, const struct surveyed *row);
/* The size of a mirrored disk that leaves half of another one unused, or 0. */
uint64_t mirroring_bottleneck(const struct roster *roster, const struct array *survey);
void mirroring_follow_move(struct members *current, const struct array *survey);
err_t mirroring_switch(struct fs *fs, bool is_on); /* as replicas.set_mirror */

/* ---- departure.c: nodes that an operator takes away. These block. ---- */

struct departure {
    enum fs_departure verdict;
    char words[160]; /* the reason; may be empty */
};

err_t departure_ask(struct fs *fs, uint32_t node, enum fs_depart how, struct departure *departure);
err_t departure_drain_disk(struct fs *fs, uint32_t node, const char *disk, bool undo); /* as fs.drain */
/* Marks the drained or silent nodes that are expected back. They do not count as drained. */
err_t departure_find_kept(struct fs *fs, struct array *survey);

/* ---- upgrade.c ---- */

void upgrade_task(struct fs *fs, void *drive); /* ends once its store has format 2 */

/* ---- manager.c ---- */

struct manager_news {
    bool review;
    bool has_news;           /* see manager_tell */
    struct node_set callers; /* the clients that have sent news */
};

void manager_task(struct fs *fs, void *unused);
void manager_request_review(struct fs *fs);
void manager_tell(struct fs *fs);                /* a disk was added or drained, so the leading manager should look */
void manager_hear(struct fs *fs, uint32_t node); /* RPC_SWEEP with FS_IDLE */
/* `hurry`: go ahead without the nodes that are up but have not answered. */
err_t volume_create(struct fs *fs, bool hurry);
err_t volume_abandon(struct fs *fs, uint32_t node);

/* ---- inspect.c ---- */

err_t inspect_status(struct fs *fs, struct fs_status *status, struct array *store_rows);
err_t inspect_disks(struct fs *fs, struct fs_status *status, struct array *disk_rows);
err_t inspect_holders(struct fs *fs, const struct inode *inode, struct array *holders);
err_t inspect_pieces(struct fs *fs, const struct inode *inode, bool verify, uint64_t *position, struct array *pieces);
