/* A hash table of records by a 64-bit key. The entries are embedded in the records, so adding cannot fail. */
#pragma once

#include <abi/types.h>

#define REMOTE_MAP_BITS 8u

struct remote_entry {
    struct remote_entry *next;
    uint64_t key;
};

struct remote_map {
    struct remote_entry *buckets[1u << REMOTE_MAP_BITS];
    uint32_t count, last_key;
};

static inline uint32_t remote_hash(uint64_t key)
{
    return (uint32_t)(key * 0x9e3779b97f4a7c15ull >> (64 - REMOTE_MAP_BITS));
}

/* Several entries may have the same key. */
void remote_map_add(struct remote_map *map, struct remote_entry *entry, uint64_t key);
/* Adds the entry under an unused 32-bit key. Keys count upward, so a late message names nothing. */
void remote_map_add_new(struct remote_map *map, struct remote_entry *entry);
void remote_map_remove(struct remote_map *map, struct remote_entry *entry);
/* These return the entry, which is also its record if it is the first member; or NULL. */
void *remote_map_find(const struct remote_map *map, uint64_t key);
void *remote_map_same_key(const struct remote_entry *after);
void *remote_map_next(const struct remote_map *map, const struct remote_entry *after); /* all of them, from NULL */
