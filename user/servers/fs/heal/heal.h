/* Background work: roster management, repair, scrubbing and garbage collection.
 * The tasks, find_open_inodes, reaper_flush, reaper_throttle and the functions that return an err_t block. */
#pragma once

#include "files/inode.h"
#include "store/free_space.h"

/* ---- reaper.c: deletes what this server knows to be garbage ---- */

enum garbage_kind {
    GARBAGE_CHUNKS,      /* detail: how many levels of the manifest below the chunk go with it */
    GARBAGE_LINK,        /* id: an inode; detail: a link that has no entry, or 0 */
    GARBAGE_REGISTER,    /* nothing refers to it */
    GARBAGE_TRANSACTION, /* a successful transaction's record, with the intents that name it */
    GARBAGE_SPARE        /* a transaction record, unless a transaction has taken it by then */
};

struct garbage {
    enum garbage_kind kind;
    uint64_t id, detail;
};

/* Chunks that a commit has replaced, and that a snapshot may have. */
struct superseded {
    uint64_t id, index;
    uint8_t level;
    bool is_shallow; /* the chunks below it stay */
};

void reaper_task(struct fs *fs, void *unused);
void reaper_add(struct fs *fs, struct garbage garbage);
/* `written` is the inode after the commit. */
void reaper_add_superseded(struct fs *fs, const struct value *written, struct superseded chunk, bool may_be_kept);
void reaper_resume(struct fs *fs);   /* after a snapshot was removed */
void reaper_flush(struct fs *fs);    /* waits, for a bounded time, until all that is queued is deleted */
void reaper_throttle(struct fs *fs); /* the same, if the queue is long */
/* Deletes the inode with its last link, unless it is open (E_BUSY). */
err_t reaper_drop_link(struct fs *fs, struct garbage link, bool is_open);
/* Collects those of the inodes that are open on a reachable node. */
void find_open_inodes(struct fs *fs, struct slice inodes, struct array *open);

/* ---- collect.c: finds garbage that crashes left ---- */

/* The inode of the last chunk. */
struct owner {
    struct value *value;
    struct array holders;    /* see snapshots/holders.h */
    bool has_no_kept_states; /* of earlier states */
};

void owner_free(struct owner *owner);
err_t collect_register(struct fs *fs, struct value *value);
/* `owner` caches the inode between calls; it must have been read after the chunk was listed. */
err_t collect_chunk(struct fs *fs, const struct chunk_header *chunk, struct owner *owner, bool *is_garbage);

/* ---- sweep.c, visit.c, recall.c: repair the objects of the local store ---- */

void sweep_task(struct fs *fs, void *drive);
void sweep_request(struct fs *fs, enum sweep_kind kind);
void sweep_request_in(struct drive *drive, enum sweep_kind kind);
void sweep_serve(struct fs *fs, const struct rpc_header *request);
void sweep_note_damage(struct fs *fs, uint32_t table, uint64_t id); /* the local copy is bad */
/* These block until the request is delivered. */
err_t sweep_on_node(struct fs *fs, uint32_t node, enum sweep_kind kind);
err_t sweep_everywhere(struct fs *fs, enum fs_activity activity); /* visits every object */
err_t sweep_catch_up_everywhere(struct fs *fs);

/* ---- survey.c: the state of all stores ---- */

struct surveyed {
    struct node_state node;
    struct report report; /* zero if the node did not answer */
    bool keeps_data;      /* see departure_find_kept */
    bool has_siblings;    /* the node has more rows */
    bool is_replacement;  /* a member that its node does not report is lost */
    char disk[FS_DISK_NAME_BYTES];
    uint64_t lent_bytes; /* to scratch files. The report counts them as free */
};

/* These fill `survey` with a struct surveyed for each node, or each of its drives. The first two leave out the clients
 * of a large cluster, except this node and the `wanted` ones. `newest_roster`, unless NULL, gets the newest on any
 * disk. */
err_t survey_take(struct fs *fs, struct array *survey);
err_t survey_take_also(struct fs *fs, struct node_set wanted, struct array *survey);
err_t survey_take_all(struct fs *fs, struct array *survey, struct roster **newest_roster);
const struct surveyed *survey_of_member(const struct array *survey, const struct member *member);
struct free_space survey_space(const struct surveyed *row);
/* FS_STORE_UP, FS_STORE_DOWN, FS_STORE_FAILED or FS_STORE_LOST. */
enum fs_store_state survey_state(const struct array *survey, const struct roster *roster, const struct member *member);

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

void manager_task(struct fs *fs, void *unused);
void manager_request_review(struct fs *fs);
void manager_tell(struct fs *fs);                /* a disk was added or drained, so the leading manager should look */
void manager_hear(struct fs *fs, uint32_t node); /* RPC_SWEEP with FS_IDLE */
/* Finds the roster, or creates the file system. */
err_t volume_open(struct fs *fs);
err_t volume_abandon(struct fs *fs, uint32_t node);

/* ---- inspect.c ---- */

err_t inspect_status(struct fs *fs, struct fs_status *status, struct array *store_rows);
err_t inspect_disks(struct fs *fs, struct fs_status *status, struct array *disk_rows);
err_t inspect_holders(struct fs *fs, const struct inode *inode, struct array *holders);
err_t inspect_pieces(struct fs *fs, const struct inode *inode, bool verify, uint64_t *position, struct array *pieces);
