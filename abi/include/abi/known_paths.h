/* Known paths: what the image server has found in an image, in a table that programs read without a message.
 *
 * 1. Each user has a table of lookups for the image (lookups.h), and a standing grant (REPLY_GRANT) covers the bytes of
 *    all its files. Programs of release 0.7 expect a table of struct known_bucket behind those. They find it empty.
 * 2. An entry describes an absolute path in the image itself, without following a final link. It is therefore true for
 *    ever, and all of that user's layers share it.
 * 3. An entry has a *mark* for each name that the walk has looked up, and one for the file that it has found. It
 * applies to a layer unless one of them is among that layer's changes.
 * 4. The changes are a Bloom filter that only grows. A program gets it with its grants. When a change adds to it, the
 *    server recalls the grants before it answers. So a program that has just read under its grant has the whole filter.
 */
#pragma once

#include <abi/file.h>

#define KNOWN_PATH_BYTES   240u /* a longer path is never known */
#define KNOWN_MARKS_MAX    34u
#define KNOWN_BUCKET_PATHS 4u
#define KNOWN_CHANGE_BITS  4096u

struct known_key {
    uint64_t low, high; /* `low` selects the bucket */
};

struct known_path {
    struct known_key key; /* unused */
    uint32_t user, mark_count;
    struct file_attributes attributes;   /* kind 0: there is no such file. `inode` lacks the image's `inode_base` */
    uint64_t run_at, run_bytes, tail_at; /* a file's first `run_bytes` lie at `run_at`, and the rest at `tail_at` */
    uint32_t marks[KNOWN_MARKS_MAX];
};

/* What a program keeps for a file that it reads without a handle. The process server reads it for /proc. */
struct known_file {
    char path[KNOWN_PATH_BYTES + 1];
    struct known_path entry;
};

/* As the `mark_count` of a known file: the entry never applies again. The released layout has no room for a flag. */
#define KNOWN_ABANDONED (KNOWN_MARKS_MAX + 1)

struct known_bucket {
    struct known_path paths[KNOWN_BUCKET_PATHS]; /* the newest first */
};
_Static_assert(PAGE_BYTES % sizeof(struct known_bucket) == 0, "a bucket lies in one page");

struct known_changes {
    uint64_t words[KNOWN_CHANGE_BITS / 64];
};

/* A mark sets two bits, with `which` 0 and 1. */
static inline uint32_t known_bit_of(uint32_t mark, uint32_t which)
{
    return (mark >> 16 * which) % KNOWN_CHANGE_BITS;
}

static inline bool known_bit_is_set(const struct known_changes *changes, uint32_t bit)
{
    return __atomic_load_n(&changes->words[bit / 64], __ATOMIC_RELAXED) >> bit % 64 & 1;
}

static inline bool known_mark_is_changed(const struct known_changes *changes, uint32_t mark)
{
    return known_bit_is_set(changes, known_bit_of(mark, 0)) && known_bit_is_set(changes, known_bit_of(mark, 1));
}

static inline bool known_path_applies(const struct known_path *path, const struct known_changes *changes)
{
    for (uint32_t i = 0; i < path->mark_count && i < KNOWN_MARKS_MAX; i++)
        if (known_mark_is_changed(changes, path->marks[i]))
            return false;
    return path->mark_count < KNOWN_ABANDONED;
}

/* NULL: the bucket does not have it. An unused entry has no marks. */
static inline const struct known_path *known_bucket_find(const struct known_bucket *bucket, struct known_key key,
                                                         uint32_t user)
{
    for (const struct known_path *p = bucket->paths; p < bucket->paths + KNOWN_BUCKET_PATHS; p++)
        if (p->key.low == key.low && p->key.high == key.high && p->user == user && p->mark_count)
            return p;
    return NULL;
}

/* The 128 bits of XXH3, with the user as the seed. The C library defines it. */
struct known_key shoal_known_key(const char *path, size_t bytes, uint32_t user);
