/* The Memories that a server has given out for mappings.
 *
 *   - A fault finds its entry by the Memory's serial. A request finds it by a key that the server chooses.
 *   - Nothing reports the end of a mapping, so the server sweeps the table from time to time.
 *   - No operation allocates or fails. The server owns the entries and their handles, and locks the table. */
#pragma once

#include <abi/sizes.h>
#include <abi/types.h>
#include <base/hash_table.h>

#define MAPPER_RIGHTS     (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)
#define CACHE_BUCKETS     (HANDLES_BOUND / 32 - 9) /* a prime. Each entry takes a handle, so the chains stay short */
#define SWEEP_ENTRIES_MAX 1024u

/* It is the first member of the server's own record. */
struct cache_entry {
    struct hash_link by_serial, by_key;
    struct cache_entry *previous, *next; /* a ring, in the order of the sweep */
    handle_t memory;
    uint32_t holds;   /* by the server's threads; they count as uses */
    bool is_kept;     /* the supervisor has a handle, which is no mapping */
    uint64_t used_ns; /* when it was last seen in use */
};

/* All zero is an empty table. */
struct cache_table {
    struct hash_table by_serial, by_key;
    struct cache_entry *hand;
    struct hash_link *buckets[2][CACHE_BUCKETS];
};

static inline size_t cache_table_count(const struct cache_table *t)
{
    return t->by_serial.count;
}

static inline uint64_t cache_entry_serial(const struct cache_entry *e)
{
    return e->by_serial.hash;
}

/* Several entries may have the same key. */
void cache_table_add(struct cache_table *t, struct cache_entry *e, handle_t memory, uint64_t key);
void cache_table_remove(struct cache_table *t, struct cache_entry *e);
/* These three return the server's record, or NULL. */
void *cache_table_find(const struct cache_table *t, uint64_t serial);
void *cache_table_first(const struct cache_table *t, uint64_t key);
void *cache_entry_next(const struct cache_entry *e); /* with the same key */

bool cache_entry_is_mapped(const struct cache_entry *e); /* or a client has a handle */

/* Visits up to SWEEP_ENTRIES_MAX entries, from where the last sweep ended. An entry is unused if it is neither held nor
 * mapped, and was not seen in use for `linger_ns`. `visit` may block, and add or remove any entry. */
void cache_table_sweep(struct cache_table *t, uint64_t now_ns, uint64_t linger_ns,
                       void (*visit)(void *record, bool is_unused));
