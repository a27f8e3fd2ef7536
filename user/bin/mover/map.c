/* A hash table from pairs of numbers to numbers. */
#include <stdlib.h>
#include <string.h>

#include "mover.h"

static struct map_entry *find(const struct map *m, uint64_t first, uint64_t second)
{
    const uint64_t odd = 0x9e3779b97f4a7c15;
    for (size_t i = (first * odd + second) * odd >> 32;; i++) {
        struct map_entry *e = &m->entries[i & (m->capacity - 1)];
        if (!e->value || (e->key[0] == first && e->key[1] == second))
            return e;
    }
}

uint64_t map_get(const struct map *m, uint64_t first, uint64_t second)
{
    return m->count ? find(m, first, second)->value : 0;
}

static void grow(struct map *m)
{
    const struct map old = *m;
    m->capacity = old.capacity ? 2 * old.capacity : 256;
    m->entries = memset(resize(NULL, m->capacity * sizeof *m->entries), 0, m->capacity * sizeof *m->entries);
    for (const struct map_entry *e = old.entries; e && e < old.entries + old.capacity; e++)
        if (e->value)
            *find(m, e->key[0], e->key[1]) = *e;
    free(old.entries);
}

void map_set(struct map *m, uint64_t first, uint64_t second, uint64_t value)
{
    if (4 * m->count >= 3 * m->capacity)
        grow(m);
    struct map_entry *e = find(m, first, second);
    m->count += !e->value;
    *e = (struct map_entry){{first, second}, value};
}

void map_clear(struct map *m)
{
    free(m->entries);
    *m = (struct map){0};
}
