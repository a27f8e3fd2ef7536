/* A file that programs on this node have mapped with MAP_SHARED; mapped.c has the rules. Except where noted, the caller
 * holds file->mutex, and file->mapping is not NULL. Those that return an err_t block. */
#pragma once

#include "files/opener.h"

#define MAPPING_COMMIT_PERIOD (5 * NS_PER_S)

/* The tenure of the node's lease, and file->foreign_edits, at one moment. */
struct write_basis {
    uint32_t lease, foreign_edits;
};

struct mapping {
    struct host_pages *cache, *baseline;
    uint64_t bytes;       /* of both: up to the end of the file */
    uint64_t low, high;   /* the range that was asked for, in whole pages */
    bool is_writable;     /* it was mapped writable */
    struct origin origin; /* of the latest caller that asked to write; no task's if several programs write */
    bool is_limited;      /* like the opener of that caller */
    uint32_t seen;        /* the file's unseen changes when the cache was last refreshed */
    bool has_refused;     /* a mapped write, and has logged that */
    uint64_t cleaned_at;
    uint32_t cleaned_edits;   /* file->edits at that time */
    uint32_t period_lease;    /* the tenure of the lease at that time */
    err_t failure;            /* of the last commit of its mapped writes */
    uint32_t failed_at;       /* file->foreign_edits at that time */
    bool is_unlocked;         /* a lock was released in spite of that failure */
    struct write_basis basis; /* from before its oldest uncommitted mapped write */
    bool pins_lost_writes;    /* pinned pages may show writes whose commit has failed */
    bool needs_claim;         /* its programs had FS_LOCK_MAPPING from an earlier server */
    uint64_t claim;           /* the opener in whose name it holds that lock itself, or 0 */
};

/* What a restarted server must know. It has no padding, since it is compared as bytes. */
struct mapping_notes {
    uint64_t low, high;
    struct origin origin;
    uint16_t is_writable, is_limited;
    uint16_t is_locked;        /* a program on this node has a lock on the file */
    uint16_t has_marked_dirty; /* uncommitted ones that the host no longer reports as dirty */
};

struct mapping_request {
    uint64_t low, high;
    bool writes;
    bool is_alone; /* no other program has the file mapped writable */
    struct origin origin;
};

struct mappings {
    uint64_t count;
    bool is_tending, is_following;
};

/* For the host. This creates or refreshes file->mapping, whose cache the caller maps before it releases the mutex. */
err_t mapping_open(const struct opener *o, const struct mapping_request *request);
/* Creates file->mapping with an earlier server's cache, which has no pages and ends at notes->high. After an error, the
 * cache is still the caller's. */
err_t mapping_resume(struct file *file, struct host_pages *cache, const struct mapping_notes *notes);
/* Makes the page present, or with `writes` pinned. Takes the mutex. After E_NO_MEMORY or E_AGAIN, a later attempt may
 * succeed. Any other error is a SIGBUS. */
err_t mapping_fault(struct file *file, uint64_t offset, bool writes);

/* These keep the cache coherent with the other calls, and accept a file that is not mapped. */
err_t mapping_catch_up(struct file *file); /* with the inode that this node knows */
void mapping_written(struct file *file, uint64_t offset, struct slice data);
void mapping_resized(struct file *file, bool is_truncation);
void mapping_lose_writes(struct file *file);                    /* after their commit has failed */
void mapping_note(const struct file *file, bool is_committing); /* when its notes may have changed */
void mapping_add_dirty(const struct file *file, uint64_t offset, uint8_t *to, size_t bytes); /* to what was read */
/* Commits the mapped writes, if there are any. They stay after a failure, so only the caller learns of it. */
err_t mapping_commit_dirty(struct file *file);
void mapping_leave_dirty(struct file *file); /* before an unlock, after their commit has failed. It is mapped */
bool mapping_is_of_task(const struct file *file, uint64_t task);

/* The steps of a commit. The first marks the pages that were stored to, and returns whether there are any. */
bool mapping_mark_dirty(struct file *file);
err_t mapping_refresh(struct file *file);
void mapping_buffer_dirty(struct file *file, struct block *block); /* as writes to the block */
void mapping_end_dirty(struct file *file, struct block *block);    /* those writes are committed */
void mapping_mark_uncertain(struct block *block); /* their commit has failed, but may still take effect */

struct write_basis mapping_basis_now(const struct file *file);
/* Whether a commit of the mapped writes could undo the work of a program that has taken over. */
bool mapping_has_successor(const struct file *file);
bool mapping_yield(struct file *file); /* if so, drops them and returns true */

/* Whether an uncommitted mapped write has changed one of these bytes. */
bool mapping_is_dirty_in(const struct file *file, uint64_t first, uint64_t last);
/* Reverts the uncommitted mapped writes, and tells every writer of the file. */
void mapping_drop_dirty(struct file *file, err_t cause);
