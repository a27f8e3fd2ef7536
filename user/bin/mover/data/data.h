/* The mover's work on /data: a task's open files, its journals, and the undo of its changes. All functions block, and
 * end the mover on an error unless they return one. Paths begin with /data. */
#pragma once

#include <abi/changes.h>
#include <abi/recovery.h>
#include <idl/file.h>
#include <idl/names.h>
#include <idl/recovery.h>

#include "../mover.h"

/* ---- calls.c ---- */

#define DATA_CALL  server_for(TO_DATA, OWNER_ADMIN), DEADLINE_NEVER
#define NAME_BYTES 256u

/* The task cannot continue exactly. */
#define GIVE_UP(...) fail(MOVER_CANNOT_UNDO, __VA_ARGS__)

/* Appends an item of zeros to an array that has grown only by this. */
#define APPEND(items, count)        ((items) = grow(items, sizeof *(items), count), &(items)[(count)++])
#define EACH_OF(item, items, count) for (typeof(*(items)) *item = (items); item && item < (items) + (count); item++)
void *grow(void *items, size_t item_bytes, size_t count);

/* The task as which the file server knows this one. It is member 0 for all members that share a journal. */
uint64_t data_task(void);
uint64_t data_volume(void);
bool data_has_ids_of(uint64_t volume); /* it is this one, or this one was restored from its whole backup */
bool data_describe(uint64_t inode, bool with_path, struct data_inode *out); /* false: it is gone */
err_t data_attributes(const char *path, struct file_attributes *out);
/* Returns its inode. One that exists is left as it is. */
uint64_t data_directory(const char *path, uint32_t mode);
void data_read(handle_t file, uint64_t offset, void *to, size_t bytes, const char *what);
err_t data_write(handle_t file, uint64_t offset, const void *from, size_t bytes);
/* Until `visit` returns false. */
void data_list(handle_t directory, bool (*visit)(const char *name, uint64_t inode, void *context), void *context);

/* ---- journals.c ---- */

struct journal_file {
    uint64_t number;
    bool is_of_0_3;
    handle_t file;
    struct file_attributes attributes;
};

void make_directory_of(uint64_t task);
/* Fails unless the job's options let changes be taken back. */
void undo_require_permission(bool may_have_served);
void journal_append(uint64_t number, enum change_kind kind, uint64_t subject, const char *text);

/* ---- plan.c reads version 2 of the journals, check.c compares that with /data, and undo.c carries it out ---- */

/* A name that a record mentions. */
struct name {
    struct change_place place;
    char *text;
    size_t chain;
    bool has_failed, is_by_undo;
};

/* The names that one link has had in turn. At most one of them exists. */
struct chain {
    size_t origin, present; /* indexes of names, plus 1. Without an origin, the task has added the link */
    uint64_t inode;         /* 0: not known */
    uint64_t first_token;   /* not 0: the task has created the inode, with this token */
    uint64_t token;         /* that the inode has now */
    uint32_t kind, steps;   /* `steps` counts the records that have not failed */
    bool was_deleted;
    bool is_pending; /* the undo has yet to move it */
    char *path;      /* below /data, while it is pending */
};

/* Earlier bytes of a file, in a journal. */
struct piece {
    uint64_t offset, bytes, stored_at;
    handle_t journal;
    size_t earlier;
};

struct claim {
    struct change_claim before;
    struct piece xattrs; /* the set that the inode had */
    size_t earlier;      /* the file's claim before it, plus 1 */
    bool has_failed;
    bool is_settled; /* its length has counted */
    bool is_void;    /* the check has found that it was not carried out */
};

/* An inode that the task has claimed. */
struct claimed {
    uint64_t inode;
    size_t last_claim, last_piece; /* indexes, plus 1 */
    size_t settled_claim;          /* the last whose length `low` reflects */
    uint64_t low;                  /* the least length that it has had */
    const struct change_claim *first;
    bool is_pending; /* the undo has yet to restore it */
    uint64_t token;
};

/* A name that a file had when the task claimed it. */
struct known_name {
    uint64_t inode;
    struct change_place place;
    size_t claim;
};

/* A directory in which the task may have created entries without a record. */
struct creating {
    uint64_t directory;
    struct change_links links;
};

struct plan {
    uint64_t first; /* the number of the earliest journal */
    struct name *names;
    struct chain *chains;
    struct claim *claims;
    struct piece *pieces;
    struct claimed *files;
    struct known_name *known_names;
    struct creating *creating;
    uint64_t *locked; /* inodes that the task has locked exclusively */
    size_t name_count, chain_count, claim_count, piece_count, file_count, known_name_count, locked_count,
        creating_count;
    struct map links, tokens, inodes;     /* indexes of names, claims and files, plus 1 */
    uint64_t volume;                      /* of the earliest journal */
    bool is_restored;                     /* that volume is another one */
    uint32_t first_attempt, last_attempt; /* of the earliest journal, and of the last that has one */
    char **folders;                       /* of earlier undos */
    size_t folder_count;
    const char *unfinished; /* the folder of an undo that has begun and not ended, or NULL */
};

extern struct plan plan;

#define EACH_CHAIN(c) EACH_OF (c, plan.chains, plan.chain_count)
#define EACH_FILE(f)  EACH_OF (f, plan.files, plan.file_count)

void plan_read(const struct journal_file *journal);
/* After the last journal: adds the creations whose records were lost. */
void plan_find_creations(void);
/* Whether there is anything to take back. It changes nothing. */
bool plan_check(void);
void plan_note_taken_files(void);
/* Gives up unless /data has the space, and the files are in no other program's use. It changes no file. */
void plan_reserve(uint64_t journal);
void plan_carry_out(uint64_t journal);

/* ---- guards.c: keeps an undo away from the files that other programs use ---- */

/* Until guards_end(), others can lock no guarded file. With `journal` 0, it only checks that none has a lock. */
void guards_begin(uint64_t journal);
enum touch { TOUCH_NONE, TOUCH_CHANGES, TOUCH_MOVES_AWAY };
void guards_add(uint64_t inode, uint64_t token, enum touch touch);
void guards_require_unused(void); /* of all that were added, and that the undo touches */
/* For a file that the undo has moved away. False: another program has begun to use it. */
bool guards_retire(uint64_t inode);
void guards_end(void); /* cannot fail */

/* ---- kept.c: the folder that gets what an undo takes back. `path` is a file's own, below /data, and may be empty.
 * ---- */

uint64_t kept_bytes_from(const struct file_attributes *file, uint64_t offset); /* that a copy takes at most */
/* Gives up unless /data can take so many more bytes. */
void kept_require_space(uint64_t bytes);
const char *kept_begin(void);
/* Returns the directory. */
uint64_t kept_find_name(const char *path, uint64_t inode, char name_out[NAME_BYTES]);
/* An empty file, which the task's owner can read only if the original lets them. */
handle_t kept_create(const struct data_inode *original, const char *suffix);
void kept_copy(handle_t from, uint64_t offset, uint64_t end, handle_t to, uint64_t to_offset);
void kept_close(handle_t file);
/* Before the undo changes anything. Until then, kept_discard() removes the copies. That cannot fail. */
void kept_settle(void);
void kept_discard(void);
void kept_announce(const char *folder);

/* ---- released.c: journals and checkpoints of version 1 ---- */

/* Returns the attempt that the journal begins, or 0. */
uint32_t released_read(const struct journal_file *journal);
bool released_check(void);
void released_reserve(void); /* as plan_reserve() */
void released_carry_out(void);
/* Fails if the checkpoint is a copy, in which its inode numbers mean nothing. */
struct data_file released_file_read(const struct saved_file *file);
