/* The hash table behind a peer's exports, imports and calls. */
#include "remote_map.h"

static struct remote_entry *search(struct remote_entry *entry, uint64_t key)
{
    while (entry && entry->key != key)
        entry = entry->next;
    return entry;
}

void *remote_map_find(const struct remote_map *map, uint64_t key)
{
    return search(map->buckets[remote_hash(key)], key);
}

void *remote_map_same_key(const struct remote_entry *after)
{
    return search(after->next, after->key);
}

void *remote_map_next(const struct remote_map *map, const struct remote_entry *after)
{
    if (after && after->next)
        return after->next;
    for (uint32_t i = after ? remote_hash(after->key) + 1 : 0; map->count && i < 1u << REMOTE_MAP_BITS; i++)
        if (map->buckets[i])
            return map->buckets[i];
    return NULL;
}

void remote_map_add(struct remote_map *map, struct remote_entry *entry, uint64_t key)
{
    struct remote_entry **bucket = &map->buckets[remote_hash(key)];
    *entry = (struct remote_entry){*bucket, key};
    *bucket = entry;
    map->count++;
}

void remote_map_add_new(struct remote_map *map, struct remote_entry *entry)
{
    do
        map->last_key++;
    while (remote_map_find(map, map->last_key));
    remote_map_add(map, entry, map->last_key);
}

void remote_map_remove(struct remote_map *map, struct remote_entry *entry)
{
    struct remote_entry **link = &map->buckets[remote_hash(entry->key)];
    while (*link != entry)
        link = &(*link)->next;
    *link = entry->next;
    map->count--;
}
