/* A hash table with chains. An item contains its link, and the caller supplies the buckets, so no operation allocates
 * or fails. The caller also compares keys. A serial number can be its own hash; crc32c() serves for other keys. */
#pragma once

#include <base/assert.h>
#include <stddef.h>
#include <stdint.h>

struct hash_link {
    struct hash_link *next;
    uint64_t hash;
};

/* All zero is an empty table, which needs buckets before the first insertion. */
struct hash_table {
    struct hash_link **buckets;
    size_t bucket_count, count;
};

static inline void *hash_item_at(struct hash_link *link, size_t offset)
{
    return link ? (char *)link - offset : NULL;
}

/* The item whose `member` is `link`, or NULL for NULL. */
#define HASH_ITEM(link, type, member) ((type *)hash_item_at(link, offsetof(type, member)))

static inline struct hash_link *hash_skip_others(struct hash_link *link, uint64_t hash)
{
    while (link && link->hash != hash)
        link = link->next;
    return link;
}

/* These two visit the items that have one hash. */
static inline struct hash_link *hash_find(const struct hash_table *t, uint64_t hash)
{
    return t->count ? hash_skip_others(t->buckets[hash % t->bucket_count], hash) : NULL;
}

static inline struct hash_link *hash_find_next(const struct hash_link *found)
{
    return hash_skip_others(found->next, found->hash);
}

static inline void hash_insert(struct hash_table *t, struct hash_link *link, uint64_t hash)
{
    ASSERT(t->bucket_count > 0);
    struct hash_link **bucket = &t->buckets[hash % t->bucket_count];
    *link = (struct hash_link){*bucket, hash};
    *bucket = link;
    t->count++;
}

static inline void hash_remove(struct hash_table *t, struct hash_link *link)
{
    struct hash_link **at = &t->buckets[link->hash % t->bucket_count];
    for (; *at != link; at = &(*at)->next)
        ASSERT(*at);
    *at = link->next;
    t->count--;
}

/* Visits all items, from NULL to NULL. An item may be removed or freed once its successor is known. */
static inline struct hash_link *hash_after(const struct hash_table *t, const struct hash_link *link)
{
    if (link && link->next)
        return link->next;
    for (size_t i = link ? link->hash % t->bucket_count + 1 : 0; i < t->bucket_count; i++)
        if (t->buckets[i])
            return t->buckets[i];
    return NULL;
}

/* Moves the items to other buckets, which are zeroed. Returns the old ones. */
static inline struct hash_link **hash_resize(struct hash_table *t, struct hash_link **buckets, size_t bucket_count)
{
    const struct hash_table old = *t;
    *t = (struct hash_table){buckets, bucket_count, 0};
    for (struct hash_link *link = hash_after(&old, NULL), *next; link; link = next) {
        next = hash_after(&old, link);
        hash_insert(t, link, link->hash);
    }
    ASSERT(t->count == old.count);
    return old.buckets;
}
