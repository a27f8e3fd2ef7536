/* Writes the journals of abi/changes.h for watched tasks and those with checkpoints. The kernel tells which journal a
 * caller has, and the inodes tell what it has recorded, so a server may forget a journal at any time.
 *
 *   - A change is recorded inside the attempt that makes it, from the inodes that its swap compares.
 *   - A journal never fails a change for lack of space, or makes it wait for other writers. It is abandoned instead.
 *   - The servers of a job's members append to one journal. A race among them only repeats the attempt.
 *   - Only the journals of the admin role's tasks may take the reserve.
 *   - A journal that is sealed or removed takes no record, so a copy of a task that was restored cannot commit.
 *
 * The functions that return an err_t block. */
#pragma once

#include "files/journaling.h"

#include <abi/loss.h>

struct file;

/* ---- journal.c ---- */

struct journal {
    struct journal *next;
    struct fs *fs;
    uint64_t task, number, inode; /* `number` may have JOURNAL_OF_JOB */
    uint32_t users;
    enum { JOURNAL_RECORDS, JOURNAL_NEVER_UNDONE, JOURNAL_ABANDONED } state;
    enum { ROLE_UNKNOWN, ROLE_ADMIN, ROLE_LIMITED } role; /* of the task */
    uint64_t removed;                 /* the inode of its directory for removed files; 0: not known yet */
    uint64_t kept_bytes, kept_before; /* the space that it takes, and that the task's previous journal does */
    uint64_t copied_bytes;            /* of earlier contents, by this server */
    uint64_t checked_at,
        allowance;             /* when free space was last looked at; how much may be written until the next look */
    uint64_t measured_at;      /* of a job: the free bytes when it last measured what all members keep; 0: never */
    struct change_links links; /* of a watched task: the ids that its changes get */
    uint64_t next_link;
    uint64_t creating_in[16]; /* some directories that it has a CHANGE_CREATING with `links` for */
    uint64_t claimed[16];     /* of a watched task: some inodes whose contents it has claimed */
    uint64_t locked[16];      /* some inodes that it has a CHANGE_LOCKED for */
};

/* Records that become durable together. */
struct batch {
    struct journal *journal;
    struct file *file;
    uint32_t failures;
    err_t err;
    bool is_lazy; /* batch_finish() does not wait for that */
    bool undoes;  /* an undo must not stop halfway, so it may take the reserve */
};

/* As recovery.begin. */
err_t journal_begin_watched(struct fs *fs, struct writer writer, uint32_t attempt);
bool journal_is_known_abandoned(const struct fs *fs, struct writer writer); /* it does not block */
/* For a change that is about to be made. NULL: it needs no record. journal_leave() accepts that too. */
err_t journal_enter(struct fs *fs, struct writer writer, struct journal **journal);
void journal_leave(struct journal *j);
/* Frees the space of this journal and the task's earlier ones. `deed` follows "it has"; NULL: /data is full. */
err_t journal_abandon(struct journal *j, const char *deed);
err_t journal_abandon_for(struct fs *fs, struct writer writer, const char *deed);
/* Before so many bytes are written or kept. Abandons the journal if the task may need its space. */
err_t journal_watch_space(struct fs *fs, struct writer writer, uint64_t written_bytes, uint64_t kept_bytes);
/* After the writer was refused space. Abandons a journal that keeps some, and returns whether it did. Blocks. */
bool journal_give_way(struct fs *fs, struct writer writer, err_t refusal);
/* Before the writer asks for an exclusive lock. */
err_t journal_lock(struct fs *fs, struct writer writer, uint64_t inode);
err_t journal_directory(struct journal *j, uint64_t *directory);
err_t journal_seal(struct fs *fs, uint64_t inode);

void change_encode(struct array *to, enum change_kind kind, uint64_t subject, struct slice head, struct slice tail);
struct batch batch_begin(struct journal *j); /* blocks, like the next two */
void batch_append(struct batch *b, struct slice records);
void batch_add(struct batch *b, enum change_kind kind, uint64_t subject, struct slice head, struct slice tail);
err_t batch_finish(struct batch *b);

/* ---- contents.c ---- */

uint64_t inode_digest(const struct inode *inode);
/* If the inode is not the journal's yet, adds the record that makes it so. Returns the tenure that it is to have. */
struct tenure claim_encode(struct array *to, const struct journal *j, const struct inode *inode, uint64_t token);
/* Before the file's inode becomes `next`, with the file's blocks written to it if `writes`. Sets next->tenure, which
 * borrows from `attempts`. */
err_t journal_contents(struct file *file, struct inode *next, bool writes, struct writer writer,
                       struct claim_attempts *attempts);

/* ---- names.c ---- */

extern const struct naming_hooks journal_naming;
