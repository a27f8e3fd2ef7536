/* The contents of regular files. Each function needs a reference to its inode. */
#pragma once

#include <abi/paging.h>

#include "inodes.h"

static inline uint64_t page_start(uint64_t offset)
{
    return offset & ~(uint64_t)(PAGE_BYTES - 1);
}

static inline uint64_t page_end(uint64_t offset)
{
    return page_start(offset + PAGE_BYTES - 1);
}

/* ---- reads.c ---- */

/* One stream of reads. Starts as zero. */
struct reader {
    uint64_t next;      /* where a sequential read continues */
    uint64_t ahead_end; /* of what was asked for in advance */
    uint32_t window;
};

/* Blocks. Gives fewer bytes only at the end of the file. Without `to` it only tries to get them into the pages. */
err_t reads_copy(struct inode *inode, const struct identity *who, struct reader *reader, uint64_t offset, void *to,
                 uint32_t bytes, uint32_t *count_out);
/* NULL without memory. The pages last while the inode has a use. */
struct pages *reads_pages(struct inode *inode);
void reads_drop_pages(struct inode *inode);
/* Nothing that is cached or in flight may serve a later read. */
void reads_forget(struct inode *inode);
/* Before a truncation, whose last page may be pinned. */
void reads_clear_tail(struct inode *inode, uint64_t end);
/* The range has changed on the server, so a reply in flight may predate the change. */
void reads_spoil(struct inode *inode, uint64_t offset, uint64_t end);

/* ---- writes.c ---- */

/* These three block, and need the inode's mutex. Errors of the server come later, in inode->write_error. */
err_t writes_add(struct inode *inode, const struct identity *who, uint64_t offset, const void *from, uint32_t bytes,
                 uint32_t *count_out);
err_t writes_send(struct inode *inode);   /* until the server has all data, and its attributes show them */
err_t writes_commit(struct inode *inode); /* until they are durable, or have failed */
/* Blocks, and takes the mutex. As writes_commit, but also for appends and the stores of shared mappings. */
err_t writes_flush(struct inode *inode);
/* Blocks, and needs the mutex. Turns the stores of shared mappings into writes. */
void writes_collect_stores(struct inode *inode);
/* Blocks until all writes of all files have ended. */
err_t writes_commit_all(void);

/* Begins to make them durable. */
void writes_hurry(struct inode *inode);
uint64_t writes_end(const struct inode *inode);
/* Copies those that lie in the range over the server's bytes. */
void writes_overlay(const struct inode *inode, uint64_t offset, char *to, uint64_t bytes);
/* Counts bytes that were lost. */
void writes_note_error(struct inode *inode, err_t err);
/* A lock on the file is lost. Those that would still have to be sent fail. */
void writes_fence(struct inode *inode);
void writes_tick(void);

/* ---- appends.c ---- */

struct opened;

/* These three block, and the caller must not have the inode's mutex. Errors of the server come as for writes_add. */
err_t appends_add(struct opened *file, const void *from, uint32_t bytes);
err_t appends_settle(struct inode *inode); /* until its earlier appends are durable, or have failed */
err_t appends_settle_all(void);
void appends_hurry(struct inode *inode);
void appends_tick(void);

/* ---- locks.c ---- */

struct vfs_lock;

/* These three block. E_FULL stands for ENOLCK. */
err_t locks_set(struct opened *file, struct vfs_lock wanted, bool waits);
/* Replaces the lock with one that conflicts, or sets its type to FILE_UNLOCKED. */
err_t locks_test(struct opened *file, struct vfs_lock *lock);
void locks_close(struct opened *file);
bool locks_are_held(const struct opened *file);
/* Whether the arbiter has forgotten a lock that was taken through this file. */
bool locks_are_lost(const struct opened *file);
/* Blocks until the locks taken through this file are confirmed. E_IO if one is lost. */
err_t locks_check(const struct opened *file);
/* Blocks until each flock of Shoal's `user` is confirmed, or has been reported as lost. */
err_t locks_await_flocks(uint32_t user);
/* Whether the file has locks that are not confirmed in the present term. */
bool locks_are_in_doubt(const struct inode *inode);
/* Blocks. Takes over a file of which an earlier process of this client has left a note, and releases what it held. */
err_t locks_adopt(const nfs_fh3 *handle, const struct identity *who, uint32_t user);
/* Blocks. Releases the owner's locks on a file if an earlier process of this client has left them.
 * E_BUSY: a program holds them. E_NOT_FOUND: the owner is another client's. */
err_t locks_release_left(const nfs_fh3 *handle, const struct identity *who, uint32_t user, uint32_t owner);
/* Blocks. For the end of the process, after its files are closed. */
void locks_end(void);
