/* An open file description: the operations of file.msg. `offset` may be FILE_OFFSET_OWN.
 *   - All functions block. Each takes the file's mutex itself, except while a flock waits in its queue.
 *   - A write is buffered, and its commit may fail later. Each opener learns of that from its next write, and from its
 *     next sync or close even if a write has reported it. Truncating and allocating count as writes.
 *   - An opener whose own writes are lost also learns of it from its next call of any other kind, except an unlock.
 *   - If a lost lock or an old token fails a commit, only the openers whose writes are lost learn of it. */
#pragma once

#include "files/file.h"
#include "files/names/paths.h"

enum lock_call {
    LOCK_TEST, /* as locks_test */
    LOCK_TRY,
    LOCK_QUEUE /* a flock waits in the lock service's queue; a byte range is only tried */
};

struct opener {
    struct file *file;
    uint64_t id, position;
    uint32_t flags;         /* enum open_flags */
    uint32_t failures_seen; /* of those that concern all writers of the file */
    struct {
        err_t to_write, to_sync, to_any_call;
    } owed;                         /* the errors of failed commits that it has yet to report */
    struct write_place last_write;  /* until its loss is in `owed` */
    struct write_place last_append; /* while `position` is only a guess at its end */
    uint32_t misfits;               /* writes in a row whose own commit found no space */
    uint64_t refuses_until;         /* after many of them */
    uint32_t user;                  /* who opened it */
    uint64_t undone_token;          /* for the struct writer of each change */
    uint32_t retirements;           /* of the file when it was opened */
    bool is_limited;                /* it writes for an account or the user role */
    bool is_writer;                 /* it was opened for writing, and not for appending */
    bool has_truncated;             /* the file, by opening it */
    bool has_grant;                 /* its program reads under a grant where it can; see files/lending */
    bool owes_sync;                 /* a commit has held up one of its writes since its last sync */
};

err_t opener_open(struct fs *fs, const struct caller *caller, const char *path, uint32_t flags, uint32_t mode,
                  struct fence fence, struct opener *o);
/* Takes the reference. */
struct opener opener_of_file(struct file *file, uint32_t flags, uint32_t user, uint64_t task);
/* Takes the file's mutex, which the caller releases. */
struct file *opener_enter(struct opener *o);
/* Calls `change` with the mutex, after other nodes have committed their earlier writes to those bytes. That gets the
 * origin with its term, and is called again after TERM_ENDED. */
err_t opener_change_bytes(struct opener *o, struct permit_range range, struct origin origin,
                          err_t (*change)(struct opener *, struct origin, void *), void *context);
/* Takes the mutex, unless it fails. Afterwards the file shows all commits that have returned. If it is open for
 * writing on this node, it also shows all writes to those bytes that have returned. */
err_t opener_enter_to_read(const struct opener *o, uint64_t offset, uint64_t bytes);
/* Gives the file another name. */
err_t opener_link(struct opener *o, const struct caller *caller, const char *to);
err_t opener_close(struct opener *o);
err_t opener_read(struct opener *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count);
/* The same, but it may spare the copy. `data` then lies in `chunk`, which the caller drops. Otherwise that is NULL. */
err_t opener_read_shared(struct opener *o, uint64_t offset, void *to, uint32_t bytes, struct slice *data,
                         struct buffer **chunk);
err_t opener_write(struct opener *o, uint64_t offset, struct slice data, struct origin origin);
/* After an append, makes `position` the end of that record. Afterwards nothing can be placed before the record. */
err_t opener_settle_position(struct opener *o);
err_t opener_seek(struct opener *o, int64_t offset, uint32_t whence);
err_t opener_truncate(struct opener *o, uint64_t bytes, struct origin origin);
err_t opener_sync(struct opener *o);
bool opener_owes_error(struct opener *o); /* to its next sync. Neither blocks nor takes the mutex */
/* fsync: afterwards the file also shows all that other nodes had committed before. */
err_t opener_sync_and_refresh(struct opener *o);
err_t opener_attributes(struct opener *o, struct file_attributes *attributes);
err_t opener_change(struct opener *o, uint32_t which, const struct file_attributes *values, struct writer writer,
                    const struct file_ids *ids);
/* E_AGAIN if another lock conflicts. */
err_t opener_lock(struct opener *o, struct range_lock *lock, enum lock_call call, uint64_t task);
/* Includes this node's uncommitted writes. */
err_t path_describe(struct fs *fs, const struct caller *caller, const char *path, struct file_attributes *attributes);
err_t path_change(struct fs *fs, const struct caller *caller, const char *path, uint32_t which,
                  const struct file_attributes *values);
