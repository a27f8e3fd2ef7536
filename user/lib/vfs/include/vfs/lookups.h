/* The servers' side of abi/lookups.h. Nothing here blocks. */
#pragma once

#include <abi/lookups.h>
#include <base/hash_table.h>
#include <base/list.h>
#include <vfs/caches.h>

/* ---- lookup_table.c: one user's table. Of two threads that change it at once, one may lose its change. ---- */

struct lookup_table {
    handle_t cache; /* the owner destroys it */
    uint32_t buckets;
};

err_t lookup_table_create(uint64_t memory_bytes, struct lookup_table *table_out); /* its size follows that memory */
void lookup_table_put(const struct lookup_table *table, const struct lookup_entry *entry);
void lookup_table_remove(const struct lookup_table *table, const char *path, size_t path_bytes);

/* ---- lookups.c: the tables of a file system that changes, and what their entries depend on ---- */

/* A *source* is an object of the server that a walk has read, such as a directory. */
struct lookup_condition {
    uint64_t source;
    const char *name; /* NULL: the entry ends with any change of the source */
    uint32_t name_bytes;
    uint64_t digest; /* of what the source says about that name */
};

/* The server fills in the first two members, and then calls lookups_start. */
struct lookups {
    void *(*resize)(void *block, size_t bytes); /* as realloc; 0 bytes frees */
    uint64_t memory_bytes;                      /* of the server */
    struct list tables, entries;                /* the least recently used table and the oldest entry first */
    uint32_t table_count;
    struct hash_table by_path, sources, conditions;
};

void lookups_start(struct lookups *l);
/* Notes a request. True if it is at least the second for that path, so that a scan of a tree costs no entries. */
bool lookups_wants(struct lookups *l, uint32_t user, const char *path, size_t path_bytes);
/* The caller has not blocked since it knew that the entry is true. Without memory, nothing happens. */
void lookups_add(struct lookups *l, uint32_t user, const struct lookup_entry *entry,
                 const struct lookup_condition *conditions, size_t count);
/* The inode of the regular file that the user's table has for the path at that time, or 0. */
uint64_t lookups_file(struct lookups *l, uint32_t user, const char *path, size_t path_bytes, uint64_t now_ns);
/* As vfs_cache_lend. It gives 0 while the table has a doubt. */
uint64_t lookups_lend(struct lookups *l, uint32_t user, handle_t reply, struct grant_deadline deadline,
                      uint64_t *buckets_out);

/* The source is about to change. No program sees an entry that depends on it afterwards. If a table has many of those
 * with a name, they stay, and the table has a *doubt* about the source. */
void lookups_withdraw(struct lookups *l, uint64_t source);
void lookups_withdraw_all(struct lookups *l);
void lookups_recall_all(struct lookups *l); /* the entries stay */

/* False: the user's table has no doubt. */
bool lookups_next_doubt(struct lookups *l, uint32_t user, uint64_t *source_out);
typedef uint64_t lookup_digester(void *context, const char *name, uint32_t name_bytes);
/* Ends a doubt, and removes the entries whose digests differ now. Without `digest`, it removes all of the source's. */
void lookups_settle(struct lookups *l, uint32_t user, uint64_t source, lookup_digester *digest, void *context);
