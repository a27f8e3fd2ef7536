/* Directories: the cache of names, the calls that change them, and listings. Names end with a 0.
 * Each function needs references to its inodes, and an inode that it returns has a new one. */
#pragma once

#include "inodes.h"

/* ---- names.c ---- */

#define NAMES_TRUST_NS (100 * NS_PER_MS) /* see rule 2 */

bool names_start(void);
/* Both block. E_NO_ENTRY. */
err_t names_look_up(struct inode *directory, const char *name, const struct identity *who, struct inode **inode_out);
err_t names_ask_server(struct inode *directory, const char *name, const struct identity *who, struct inode **inode_out);

enum known_name { NAME_UNKNOWN, NAME_MISSING, NAME_PRESENT };
/* What the cache holds, whoever may see it. */
enum known_name names_peek(const struct inode *directory, const char *name);

/* Records what the name leads to; NULL is nothing. It is cached only if the directory still has `changes`. */
void names_note(struct inode *directory, const char *name, struct inode *inode, uint64_t changes);
void names_forget(struct inode *directory, const char *name);
void names_place(struct inode *inode, struct inode *directory, const char *name); /* only sets its parent and name */
bool names_is_below(const struct inode *inner, const struct inode *outer);        /* or the same */
/* Appends the path from the root, which is empty for the root. E_TOO_LONG, E_NO_ENTRY. */
err_t names_append_path(const struct inode *inode, char *path, size_t capacity);

/* ---- handles.c ---- */

/* Blocks. `path` is where the file was last seen, from the root. E_STALE: it is gone. */
err_t handles_find(const nfs_fh3 *handle, const char *path, const struct identity *who, struct inode **inode_out);

/* ---- changes.c. All block. ---- */

struct name {
    struct inode *directory;
    const char *text;
};

/* `kind` is an enum file_kind. Each fails with E_EXISTS if the name does. */
/* `node_out` may be NULL. Otherwise the caller releases the inode. */
err_t changes_make(struct name name, const struct identity *who, uint32_t kind, uint32_t mode, const char *target,
                   struct inode **inode_out);
err_t changes_create(struct name name, const struct identity *who, uint32_t mode, bool is_exclusive,
                     struct inode **inode_out);
err_t changes_link(struct inode *inode, struct name name, const struct identity *who);
err_t changes_remove(struct name name, struct inode *inode, const struct identity *who);
/* `replaced` may be NULL. */
err_t changes_rename(struct name from, struct inode *inode, struct name to, struct inode *replaced,
                     const struct identity *who);
/* It first makes the file's writes durable, since sending one again would undo a new size or time. */
err_t changes_set_attributes(struct inode *inode, const struct identity *who, const sattr3 *values);

/* ---- orphans.c ---- */

/* Blocks. Before a file loses a name. If that is its last one and the file is in use, the file is renamed instead. */
err_t orphans_adopt(struct name name, struct inode *inode, const struct identity *who, bool *is_renamed_out);
/* Blocks. Gives the name back after a failed rename. */
void orphans_restore(struct inode *inode, struct name name);
/* Blocks. Removes those that are no longer in use: in one directory, or with NULL in all. */
err_t orphans_remove_unused(const struct inode *directory);
void orphans_wake(void);

/* ---- listing.c ---- */

struct listed {
    uint64_t cookie, inode; /* the cookie is the position after this entry */
    uint32_t kind;          /* 0: unknown */
    char *name;
};

/* A batch of an open directory's entries. Starts as zero. */
struct listing {
    struct listed *entries;
    uint32_t count;
    uint64_t start, end; /* positions */
    cookieverf3 verifier;
    bool is_last;
};

/* Blocks. The entries from a position on, without "." and "..". There are none at the directory's end. */
err_t listing_read(struct listing *l, struct inode *directory, const struct identity *who, uint64_t position,
                   const struct listed **entries_out, uint32_t *count_out);
void listing_clear(struct listing *l);
