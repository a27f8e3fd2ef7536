/* Chosen values and their caches, which scale with memory: for directories, for other leased registers, and for the
 * rest. A register is in one of them at most. */
#include "quorum/register.h"

#define KEPT_SHARE        8u           /* of the server's memory, for each table */
#define RECENT_SLOT_BYTES (256u << 10) /* of the server's memory; few values are above a twentieth of that */
#define BUCKETS_MIN       251u
#define RECENT_MIN        251u
#define RECENT_MAX        16384u

struct value *value_of_bytes(struct slice bytes)
{
    struct value *value = host_resize(NULL, sizeof *value + bytes.bytes);
    bytes.at = memcpy(value + 1, bytes.at, bytes.bytes);
    *value = (struct value){.refs = 1, .encoded = bytes, .payload = bytes};
    return value;
}

struct value *value_hold(struct value *value)
{
    value->refs++;
    return value;
}

void value_drop(struct value *value)
{
    if (value && --value->refs == 0)
        release(value);
}

bool value_same(const struct value *a, const struct value *b)
{
    return paxos_same_value(&a->history, &b->history);
}

__attribute__((noinline)) static void make_recent(struct fs *fs)
{
    fs->registers->recent_count = larger(smaller(host_memory_bytes() / RECENT_SLOT_BYTES, RECENT_MAX), RECENT_MIN) | 1;
    fs->registers->recent = allocate(fs->registers->recent_count * sizeof(struct value *));
}

static struct value **recent_slot(struct fs *fs, uint64_t id)
{
    if (!fs->registers->recent)
        make_recent(fs);
    return &fs->registers->recent[id % fs->registers->recent_count];
}

static struct value *find_kept(const struct value_table *table, uint64_t id)
{
    return HASH_ITEM(hash_find(&table->values, id), struct value, link);
}

/* Returns the table's reference. Accepts NULL. */
static struct value *remove_kept(struct value_table *table, struct value *value)
{
    if (value) {
        hash_remove(&table->values, &value->link);
        table->bytes -= sizeof *value + value->encoded.bytes;
    }
    return value;
}

static struct value *take_kept(struct value_table *table, uint64_t id)
{
    return remove_kept(table, find_kept(table, id));
}

static void advance_hand(struct value_table *table)
{
    for (struct hash_link *link = table->values.buckets[table->hand++ % table->values.bucket_count]; link;) {
        struct value *value = HASH_ITEM(link, struct value, link);
        link = link->next;
        if (value->used)
            value->used = false;
        else
            value_drop(remove_kept(table, value));
    }
}

static void grow(struct hash_table *values)
{
    const size_t count = larger(2 * values->bucket_count + 1, BUCKETS_MIN);
    release(hash_resize(values, allocate(count * sizeof(struct hash_link *)), count));
}

static void add_kept(struct value_table *table, struct value *value)
{
    ASSERT(!find_kept(table, value->id));
    if (table->values.count >= table->values.bucket_count)
        grow(&table->values);
    while (table->bytes > host_memory_bytes() / KEPT_SHARE)
        advance_hand(table);
    value->used = true;
    hash_insert(&table->values, &value->link, value->id);
    table->bytes += sizeof *value + value->encoded.bytes;
}

struct value *register_cached(struct fs *fs, uint64_t id)
{
    struct value *value = *recent_slot(fs, id);
    if (!value || value->id != id)
        value = find_kept(&fs->registers->kept, id);
    if (!value)
        value = find_kept(&fs->registers->leased, id);
    if (!value)
        return NULL;
    value->used = true;
    return value_hold(value);
}

void register_cache(struct fs *fs, struct value *value)
{
    struct value *kept = take_kept(&fs->registers->kept, value->id), **recent = recent_slot(fs, value->id);
    ASSERT(!value->lease.taken); /* a recall finds only cached values */
    value_hold(value);
    if (kept) {
        add_kept(&fs->registers->kept, value);
        value_drop(kept);
    } else {
        struct value *leased = take_kept(&fs->registers->leased, value->id), *evicted = *recent;
        *recent = value;
        value_drop(leased);
        value_drop(evicted);
    }
}

static struct value *take_recent(struct fs *fs, uint64_t id)
{
    struct value **recent = recent_slot(fs, id), *value = *recent;
    if (!value || value->id != id)
        return NULL;
    *recent = NULL;
    return value;
}

void register_keep(struct fs *fs, uint64_t id)
{
    struct value *value = take_recent(fs, id);
    if (!value)
        value = take_kept(&fs->registers->leased, id);
    if (value)
        add_kept(&fs->registers->kept, value);
}

void register_keep_leased(struct fs *fs, uint64_t id)
{
    struct value *value = take_recent(fs, id);
    if (value)
        add_kept(&fs->registers->leased, value);
}
