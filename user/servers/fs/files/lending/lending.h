/* *Lending* lets programs look up paths and read open files without a message, through timed grants (abi/lookups.h).
 *
 * 1. Something is lent only if read leases confirm every register that it rests on, and no task has run since. Its
 *    grant ends with those leases, and it is withdrawn before one is given up (rule 10 of quorum/read_leases.c).
 * 2. Leases do not cover this node's buffered writes, stores to mappings and locks. So a file is withdrawn when an
 *    opener begins to use it (files/uses.h), and is not lent while it has such an opener or what one has left.
 * 3. Nothing in a snapshot is lent, and nothing outlasts an epoch. */
#pragma once

#include "files/opener.h"

#include <vfs/lookups.h>

struct lending {
    struct lookups lookups;
    uint32_t lapsed_requests; /* since a lifetime has ended that the tables rely on */
    bool is_tending;
    struct hash_table files;
    struct list files_by_use, granted_files;
    uint64_t last_serial;
};

/* ---- lending.c. Nothing here blocks. ---- */

void lending_start(struct fs *fs);
void lending_withdraw(struct fs *fs, uint64_t id);
void lending_withdraw_all(struct fs *fs);
/* Rules 1 and 2, for one inode or shard. */
bool lending_allows(struct fs *fs, const struct value *value);
/* As leases_rely_on. */
struct grant_deadline lending_rely_on(struct fs *fs, const struct value *value);

/* ---- lent_paths.c ---- */

/* Blocks. Follows a walk that has found a file or none, and enters that into the user's table if it is asked for
 * often. `path` is the end of `absolute` that lies below the mount point. */
void lent_paths_note(struct fs *fs, uint32_t user, const char *absolute, const char *path);
/* Does not block. The regular file to which a walk of this user would lead now, or 0 if the table cannot tell. */
uint64_t lent_paths_file(struct fs *fs, uint32_t user, const char *absolute);
/* Does not block. As lookups_lend. */
uint64_t lent_paths_grant(struct fs *fs, uint32_t user, handle_t reply, uint64_t *buckets_out);

/* ---- lent_files.c ---- */

/* Does not block. Returns the ticket, or 0. Under a lease that has lapsed, the caller first reads the attributes. */
uint64_t lent_files_grant(struct opener *o, handle_t reply, struct file_attributes *attributes_out);
/* Blocks. Follows a read by message that a program has tried under its grant. It may put those bytes in the cache. */
void lent_files_note_read(const struct opener *o, uint64_t offset, uint32_t bytes);
/* Neither blocks. The caches stay. */
void lent_files_recall(struct fs *fs, uint64_t id);
void lent_files_recall_all(struct fs *fs);
