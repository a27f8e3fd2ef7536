/* A map from pairs of numbers to numbers. */
#include <base/crc32c.h>
#include <stdlib.h>
#include <string.h>

#include "mover.h"

#define BUCKETS_FIRST 256u

static struct map_entry *find(const struct map *m, uint64_t first, uint64_t second)
{
    const uint64_t key[] = {first, second};
    for (struct hash_link *at = hash_find(&m->table, crc32c(0, key, sizeof key)); at; at = hash_find_next(at)) {
        struct map_entry *e = HASH_ITEM(at, struct map_entry, link);
        if (e->key[0] == first && e->key[1] == second)
            return e;
    }
    return NULL;
}

uint64_t map_get(const struct map *m, uint64_t first, uint64_t second)
{
    const struct map_entry *e = find(m, first, second);
    return e ? e->value : 0;
}

static void grow(struct hash_table *t)
{
    const size_t count = t->count ? 2 * t->count : BUCKETS_FIRST, bytes = count * sizeof(struct hash_link *);
    free(hash_resize(t, memset(resize(NULL, bytes), 0, bytes), count));
}

void map_set(struct map *m, uint64_t first, uint64_t second, uint64_t value)
{
    struct map_entry *e = find(m, first, second);
    if (!e) {
        if (m->table.count == m->table.bucket_count)
            grow(&m->table);
        e = resize(NULL, sizeof *e);
        *e = (struct map_entry){.key = {first, second}};
        hash_insert(&m->table, &e->link, crc32c(0, e->key, sizeof e->key));
    }
    e->value = value;
}

struct map_entry *map_after(const struct map *m, const struct map_entry *e)
{
    return HASH_ITEM(hash_after(&m->table, e ? &e->link : NULL), struct map_entry, link);
}

void map_clear(struct map *m)
{
    for (struct map_entry *e = map_after(m, NULL), *next; e; e = next) {
        next = map_after(m, e);
        free(e);
    }
    free(m->table.buckets);
    *m = (struct map){0};
}
