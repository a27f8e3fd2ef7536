/* An inode that is open on this node, with its uncommitted writes and its locks. All openers on a node share it.
 * Except where noted, the caller holds file->mutex, and keeps it while a function blocks. All block but file_find,
 * file_put, file_adopt, file_size, locks_lost and the first group of blocks.c. */
#pragma once

#include "files/contents/tree.h"
#include "files/gathering.h"
#include "files/order/permits.h"
#include "quorum/queues.h"

#include <base/list.h>

#define FILE_SIZE_KEPT      UINT64_MAX /* for file_resize and file_commit_chosen */
#define OFFSET_UNKNOWN      UINT64_MAX
#define WRITE_BACK_INTERVAL (NS_PER_S / 2)

struct byte_range {
    uint32_t start, end;
};

/* The uncommitted data of one chunk-sized block, from writes or from mapped writes. Only the written ranges
 * replace the committed data, so nodes can write different parts of one block. */
struct block {
    uint64_t index;
    uint64_t chunk; /* not 0: the whole block was uploaded under this id, and `data` is empty */
    struct array data;
    struct array ranges; /* ordered, and apart */
    enum { BLOCK_WRITTEN, BLOCK_FILLED /* gets a chunk */, BLOCK_PUNCHED /* loses it */ } fate;
    bool is_changed; /* the next commit has it. Otherwise it only has pinned pages */
    bool fills_hole;
    uint16_t pinned;    /* a bit for each page to which a mapping may write */
    uint16_t stored;    /* those that the host has reported dirty since their last commit */
    uint8_t *uncertain; /* NULL, or a bit for each byte; see mapped.c */
};

struct block_counts {
    uint64_t changed, holes, pinned, pinned_pages;
};

/* What fallocate has reserved; see files/accounts/reservations.c. */
struct reservation {
    uint64_t opener;          /* 0: nothing */
    uint64_t allocated_bytes; /* up to which the file can grow */
    uint64_t end;             /* of the ranges that it covers */
};

/* A fallocate between its steps; see allocate.c. */
struct allocation {
    uint64_t opener, next, end;
    uint64_t old_bytes;   /* the file's size before it */
    uint64_t modified_ns; /* the file's time, if only its steps have changed the file */
};

/* What becomes of one batch of buffered writes. The file and each opener that has written to it hold a reference. */
struct outcome {
    uint32_t refs;
    err_t loss;               /* not E_OK: they were dropped */
    uint64_t appended_at;     /* the offset of the first append, once they are committed; else OFFSET_UNKNOWN */
    uint64_t reported_offset; /* the one that a program was told before that, or OFFSET_UNKNOWN */
};

/* Where a write is among the buffered ones. */
struct write_place {
    struct outcome *outcome; /* a reference, or NULL */
    uint64_t appended_end;   /* of an append, from `appended_at` */
};

struct file_grant {
    struct grant grant;
    bool is_flock;
    uint32_t user; /* for whose share it counts */
};

struct file {
    struct hash_link link; /* in `open`; its hash is the id */
    struct list activity;  /* in `active`, or unlinked */
    struct fs *fs;
    uint64_t id;
    uint32_t refs;
    struct mutex mutex;
    struct inode inode;
    uint64_t read_end, prefetched_end; /* the offset after the last read; the block after the last prefetched */
    uint64_t ahead, ahead_at;          /* how many blocks were last wanted ahead, and when */

    uint64_t commit_at;    /* 0: no write to commit */
    uint64_t written_ns;   /* the calendar time of the last uncommitted write */
    uint32_t lease;        /* its tenure at the first uncommitted write */
    struct array blocks;   /* ordered by index */
    uint64_t end;          /* of the data in `blocks` */
    struct array appended; /* goes wherever the file ends at commit time; excludes changed `blocks` */
    size_t buffered_bytes;
    uint32_t buffered_for; /* the payer, for whose share they count */
    struct block_counts counts;
    uint64_t swapping_bytes; /* of growth that a swap in flight may have shown to the stores */
    struct reservation reservation;
    struct allocation allocation;
    struct origin origin;    /* of the uncommitted writes */
    bool can_withdraw;       /* they are only the write of the call in progress, which handles TERM_ENDED and E_FULL */
    struct outcome *outcome; /* of them; NULL if there are none */
    struct uploads uploads;
    bool uploaded;
    uint32_t upload_generation; /* of the first uploaded block */
    uint32_t failures;          /* commits that lost writes */
    uint32_t fenced_failures;   /* those for a lost lock or an old token, which concern only their own writers */
    err_t last_failure;
    struct saved_pieces *saved_pieces; /* for journal/contents.c; may be NULL */

    struct gathering nodes; /* that commit it jointly */
    struct gathering syncs; /* on this node */
    uint32_t arrivals;      /* syncs, and writes that a commit has held up, since the last commit */
    uint32_t batches;       /* how often buffered writes were committed or dropped */
    bool is_committing;
    bool has_write_back; /* a task of write_back.c has its mutex, or waits for it */
    struct event batch_ended;
    struct permits permits;
    struct queue_places places; /* of the change that file_retry repeats */

    uint32_t overtaken;      /* how often other contents arrived than those that this node committed */
    uint32_t foreign_edits;  /* how often an inode arrived that another node may have written to */
    uint32_t edits;          /* how often this node has changed the contents; mapped writes count at their commit */
    struct mapping *mapping; /* NULL: it has no shared mapping. That holds a reference */

    struct array locks;     /* struct range_lock: those of this node */
    struct array grants;    /* struct file_grant: the cluster locks under which they are held */
    bool locks_unpublished; /* the inode may list others for this node */

    struct array uses; /* for uses.c */
    uint32_t retirements;
};

#define BATCH_BYTES_MAX (2u << 20) /* a node may always buffer this much */

/* A file is *active* while it has buffered writes, a reservation, a shared mapping or unpublished locks. Routine work
 * visits only those, so its cost does not grow with the number of open files. */
struct files {
    struct hash_table open;
    struct list active; /* it may still have some that are no longer active */
    size_t buffered_bytes, buffered_bytes_max;
    uint64_t batch_bytes_max; /* with the chunks that have left; see write_back.c */
    bool exceeds_reserve;     /* what the servers may always buffer and upload */
    uint64_t pinned_blocks;
    struct event dirtied;
    struct array due;     /* the ids of the files that wait for write-back, the next one last */
    uint32_t write_backs; /* tasks that commit them */
    uint32_t unsynced;    /* files that have buffered writes */
    struct sync_rounds rounds;
};

/* The body must not block. */
#define EACH_ACTIVE_FILE(item, fs)                                                                                     \
    for (struct file *item = container_of((fs)->files->active.next, struct file, activity);                            \
         &item->activity != &(fs)->files->active; item = container_of(item->activity.next, struct file, activity))
#define EACH_OPEN_FILE(item, fs) for (struct file *item = file_after(fs, NULL); item; item = file_after(fs, item))

/* What keeps a shared mapping coherent with the file. Each is as the function in mappings/mapped.h. */
struct mapping_hooks {
    err_t (*catch_up)(struct file *file);
    void (*written)(struct file *file, uint64_t offset, struct slice data);
    void (*resized)(struct file *file, bool is_truncation);
    void (*lose_writes)(struct file *file);
    void (*note)(const struct file *file, bool is_committing);
    void (*add_dirty)(const struct file *file, uint64_t offset, uint8_t *to, size_t bytes);
    err_t (*commit_dirty)(struct file *file);
    void (*leave_dirty)(struct file *file);
    bool (*is_of_task)(const struct file *file, uint64_t task);
    bool (*is_dirty_in)(const struct file *file, uint64_t first, uint64_t last);
};

/* file.c. The first four need no mutex. */
struct file *file_find(struct fs *fs, uint64_t id);
struct file *file_acquire(struct fs *fs, const struct inode *inode);
err_t file_acquire_id(struct fs *fs, uint64_t id, struct file **file); /* possibly stale. E_NO_ENTRY: it is gone */
/* Keeps a regular file from being deleted, without a quorum. It seems empty until its inode is adopted or refreshed. */
struct file *file_acquire_unread(struct fs *fs, uint64_t id, uint32_t snapshot);
void file_put(struct file *file);
void file_adopt(struct file *file, struct value *value); /* if it is newer */
/* Returns `err`. If the step has found no majority for PATIENCE, the steps that wait for the mutex fail too. Each would
 * otherwise wait for that long again. */
err_t file_end_step(struct file *file, uint64_t began_at, err_t err);
err_t file_refresh(struct file *file); /* asks the replicas */
/* Afterwards the file shows every commit of any node that had returned before the call. Under a read lease that needs
 * no message. A deleted inode keeps its last state. */
err_t file_follow(struct file *file);
uint64_t file_size(const struct file *file, const struct inode *committed);
/* Repeats `attempt` with a fresh inode for as long as its failure could come from a stale one. It does not
 * give up while it loses to the changes of others. */
err_t file_retry(struct file *file, err_t (*attempt)(struct file *, void *), void *context);
err_t file_swap(struct file *file, const struct inode *next, struct conditions conditions);
/* Reads for a mapping: without its mapped writes, and with retries. */
err_t file_read_range(struct file *file, uint64_t offset, void *to, size_t bytes);
struct file *file_after(const struct fs *fs, const struct file *file); /* from NULL to NULL; does not block */
void file_activate(struct file *file);                                 /* does not block */
/* Calls `visit` with a reference to each active file, but without its mutex. The visit may block. */
void files_visit_active(struct fs *fs, void (*visit)(struct file *, void *), void *context);

/* write_back.c */
void write_back_task(struct fs *fs, void *unused);
/* Takes each file's mutex. Unless `task` is 0, only the files that it has written. */
err_t files_commit_all(struct fs *fs, uint64_t task);

/* blocks.c */
struct block *blocks_find(const struct file *file, uint64_t index);                          /* or NULL */
struct block *blocks_get(struct file *file, uint64_t index);                                 /* for the next commit */
void block_fill(struct file *file, struct block *block, uint64_t offset, struct slice data); /* it has no chunk */
void block_overlay(const struct block *block, size_t start, uint8_t *to, size_t bytes);
void block_pin(struct file *file, struct block *block, uint16_t page_bit);
void blocks_prune(struct file *file);     /* removes those that are neither changed nor pinned */
void blocks_committed(struct file *file); /* right after the swap */
/* Both include the uncommitted data, and need no mutex. The second supposes that size, and that many more chunks. */
uint64_t file_allocated_bytes(const struct file *file);
uint64_t file_allocated_with(const struct file *file, uint64_t size, uint64_t chunks);

/* What a write would add to file_allocated_bytes. */
uint64_t file_growth(const struct file *file, uint64_t offset, size_t bytes);
struct block *blocks_enter(struct file *file, uint64_t index); /* before data is added to it */
/* With `upload`, completed blocks are sent to their replicas at once. */
err_t blocks_write(struct file *file, uint64_t offset, struct slice data, bool upload);
err_t blocks_read(struct file *file, uint64_t offset, uint8_t *to, size_t bytes);
/* The chunk that holds all these bytes as a read must see them, or NULL if there is none. */
err_t blocks_share(struct file *file, uint64_t offset, size_t bytes, struct buffer **chunk);
/* Without the uncommitted writes. */
err_t inode_read_bytes(struct fs *fs, const struct inode *inode, uint64_t offset, void *to, size_t bytes);
/* Advances to the first committed block that is no hole; UINT64_MAX: there is none. */
err_t blocks_skip_holes(const struct file *file, uint64_t *index);
void blocks_read_ahead(struct file *file, uint64_t offset, size_t bytes); /* if reads are sequential */
/* The collector may be deleting the uploaded blocks, which are of an earlier generation. E_IO if one is gone. */
err_t blocks_upload_again(struct file *file);
void blocks_clear(struct file *file, bool delete_uploaded); /* pinned pages stay */

/* manifest.c. Completes change->inode, which then borrows from `scratch`. */
err_t manifest_build(struct file *file, struct tree_change *change, struct array *scratch);

/* batch.c. `offset` FILE_OFFSET_OWN appends. It also fails if it has to commit earlier writes, and they are lost. */
err_t file_buffer_write(struct file *file, uint64_t offset, struct slice data, struct origin origin,
                        struct write_place *written); /* is replaced once the write is buffered; may be NULL */
void file_drop_fenced_writes(struct file *file);      /* if it is known that they cannot be committed */
void write_place_set(struct write_place *written, struct write_place from);

/* commit.c */
err_t file_commit(struct file *file); /* the writes */
/* gathering.c; without the mutex. Waits for the other syncs that are likely to share this one's commit or its flushes.
 * The caller then commits, and calls sync_end. */
struct gathered_sync sync_gather(struct file *file, uint32_t user);
void sync_end(struct fs *fs, struct gathered_sync sync);
/* For a combiner's copy of a file, which has the blocks of the offers. Makes one attempt. */
err_t file_commit_jointly(struct file *file, uint32_t epoch, bool keeps_tenure, bool *maybe_applied);
/* Gives the fences of an inode after a write under that one. E_STALE_FENCE if it has seen a newer token of the lock. */
err_t fences_add(struct slice earlier, struct fence fence, struct array *fences);
/* The writes and the mapped writes. Returns the result for the mapped writes; lost writes count in `failures`. */
err_t file_commit_both(struct file *file);
/* Commits, and makes the change in the same swap. False if it was not made: it is not permitted, there was nothing to
 * commit, or the commit failed. */
bool file_commit_and_change(struct file *file, const struct attribute_change *change, struct writer writer);
err_t file_resize(struct file *file, uint64_t bytes, struct origin origin);
/* Commits the blocks that `choose` makes anew for each attempt, with that size. */
err_t file_commit_chosen(struct file *file, uint64_t bytes, err_t (*choose)(struct file *, void *), void *context,
                         struct origin origin);
err_t file_take_back(struct file *file, uint64_t from, uint64_t to); /* shortens it. E_BUSY: its size is not `from` */

/* locks.c. E_AGAIN if another lock conflicts. `task` is that of the caller's struct writer. */
err_t locks_set(struct file *file, struct range_lock lock, uint32_t user,
                uint64_t task); /* of a flock, only an unlock */
/* Takes the file's cluster lock for a flock. The caller does not hold the mutex. */
err_t locks_queue(struct file *file, uint8_t type, bool wait, uint32_t user, struct file_grant *grant);
err_t locks_set_flock(struct file *file, struct range_lock lock, struct file_grant grant,
                      uint64_t task); /* takes the grant */
/* Replaces it with a conflicting one, or FILE_UNLOCKED. */
err_t locks_test(struct file *file, struct range_lock *lock, uint64_t task);
/* Adds the number of each node for which the inode lists a conflicting lock, as a uint32_t. */
err_t locks_holders(struct file *file, const struct range_lock *wanted, struct array *nodes);
/* For a checkpoint of the task that has the opener; see recovery.hold. */
err_t locks_save(struct file *file, uint64_t opener, uint64_t task, uint64_t anchor);
/* For an undo; see recovery.guard. */
err_t locks_guard(struct file *file, uint64_t token, uint64_t task, uint64_t anchor);
bool lock_is_retained(const struct range_lock *lock);
struct lock_count locks_count(const struct inode *inode);
void locks_release(struct file *file, uint64_t opener);
/* How many locks of this node another node has removed from the inode, because their grants had ended. */
uint32_t locks_lost(const struct file *file);
bool locks_lost_by(const struct file *file, uint64_t opener);
/* The same number, or 0 if that opener's writes may rely on one of them. */
uint32_t locks_lost_by_others(const struct file *file, uint64_t opener, uint32_t user);
