#include <os/pager.h>
#include <pager/cache_table.h>

void cache_table_add(struct cache_table *t, struct cache_entry *e, handle_t memory, uint64_t key)
{
    struct handle_info info = {0};
    const err_t err = os_handle_info(memory, &info);
    ASSERT(!err && !cache_table_find(t, info.serial));
    if (!t->hand) {
        t->by_serial = (struct hash_table){t->buckets[0], CACHE_BUCKETS, 0};
        t->by_key = (struct hash_table){t->buckets[1], CACHE_BUCKETS, 0};
        t->hand = e->previous = e;
    }
    e->memory = memory;
    e->previous = t->hand->previous;
    e->next = t->hand;
    e->previous->next = e;
    e->next->previous = e;
    hash_insert(&t->by_serial, &e->by_serial, info.serial);
    hash_insert(&t->by_key, &e->by_key, key);
}

void cache_table_remove(struct cache_table *t, struct cache_entry *e)
{
    ASSERT(!e->holds);
    hash_remove(&t->by_serial, &e->by_serial);
    hash_remove(&t->by_key, &e->by_key);
    e->previous->next = e->next;
    e->next->previous = e->previous;
    if (t->hand == e)
        t->hand = e->next == e ? NULL : e->next;
    ASSERT(!t->hand == !cache_table_count(t));
}

void *cache_table_find(const struct cache_table *t, uint64_t serial)
{
    return HASH_ITEM(hash_find(&t->by_serial, serial), struct cache_entry, by_serial);
}

void *cache_table_first(const struct cache_table *t, uint64_t key)
{
    return HASH_ITEM(hash_find(&t->by_key, key), struct cache_entry, by_key);
}

void *cache_entry_next(const struct cache_entry *e)
{
    return HASH_ITEM(hash_find_next(&e->by_key), struct cache_entry, by_key);
}

bool cache_entry_is_mapped(const struct cache_entry *e)
{
    return os_control(e->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value > e->is_kept;
}

/* The kernel is asked about an entry at most once in `linger_ns`. */
static bool is_unused(struct cache_entry *e, uint64_t now_ns, uint64_t linger_ns)
{
    if (now_ns < e->used_ns + linger_ns)
        return false;
    if (!e->holds && !cache_entry_is_mapped(e))
        return true;
    e->used_ns = now_ns;
    return false;
}

void cache_table_sweep(struct cache_table *t, uint64_t now_ns, uint64_t linger_ns,
                       void (*visit)(void *record, bool is_unused))
{
    const size_t count = cache_table_count(t);
    for (size_t i = 0; i < count && i < SWEEP_ENTRIES_MAX && t->hand; i++) {
        struct cache_entry *e = t->hand;
        t->hand = e->next;
        visit(e, is_unused(e, now_ns, linger_ns));
    }
}
