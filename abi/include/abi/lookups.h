/* A *table of lookups* holds what a file server has found at absolute paths, for programs to read without a message.
 *
 * 1. Each user has a table of its own in each server, and no other user gets a grant for it. Only that user's walks
 *    fill it, so a program checks no permission.
 * 2. The table is a cache with a timed grant (timed_grants.h). The kernel may evict any page of it, and the server
 *    replaces only whole pages.
 * 3. An entry gives the answer of names.attributes. The server removes it, or recalls the grants, before that answer
 *    changes. In an image the entry stays, and known_paths.h says when it applies.
 * 4. An entry can also have a deadline of its own, which the program checks. */
#pragma once

#include <abi/known_paths.h>

#define LOOKUP_PATH_BYTES     KNOWN_PATH_BYTES /* a longer path is in no table */
#define LOOKUP_BUCKET_ENTRIES 4u

struct lookup_entry {
    uint64_t path_bytes; /* 0: it is unused */
    uint64_t until_ns;   /* on the server's monotonic clock, or DEADLINE_NEVER */
    char path[LOOKUP_PATH_BYTES];
    struct known_path found; /* outside images, only its attributes. Their kind is 0 if there is no such file */
};

struct lookup_bucket {
    struct lookup_entry entries[LOOKUP_BUCKET_ENTRIES]; /* the newest first */
};
_Static_assert(PAGE_BYTES % sizeof(struct lookup_bucket) == 0, "a bucket lies in one page");

/* Modulo the table's buckets, it selects one. */
static inline uint32_t lookup_hash(const char *path, size_t bytes)
{
    const uint64_t odd = 0x9e3779b97f4a7c15ull;
    uint64_t hash = bytes, word;
    size_t at = 0;
    for (; at + sizeof word <= bytes; at += sizeof word) {
        __builtin_memcpy(&word, path + at, sizeof word);
        hash = (hash ^ word ^ hash >> 32) * odd;
    }
    for (word = 0; at < bytes; at++)
        word = word << 8 | (uint8_t)path[at];
    return (uint32_t)((hash ^ word ^ hash >> 32) * odd >> 32);
}

/* The index of the path's entry, or LOOKUP_BUCKET_ENTRIES. */
static inline uint32_t lookup_bucket_find(const struct lookup_bucket *bucket, const char *path, size_t bytes)
{
    uint32_t i = 0;
    while (i < LOOKUP_BUCKET_ENTRIES &&
           (bucket->entries[i].path_bytes != bytes || __builtin_memcmp(bucket->entries[i].path, path, bytes) != 0))
        i++;
    return i;
}
