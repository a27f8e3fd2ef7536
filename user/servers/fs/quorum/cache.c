/* Chosen values and their two caches, which scale with memory: one for all registers, and one for directories. */
#include "quorum/register.h"

#define KEPT_SHARE        8u           /* of the server's memory */
#define RECENT_SLOT_BYTES (256u << 10) /* of the server's memory; few values are above a twentieth of that */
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

static struct value **recent_slot(struct fs *fs, uint64_t id)
{
    if (!fs->registers.recent) {
        fs->registers.recent_count = max64(min64(host_memory_bytes() / RECENT_SLOT_BYTES, RECENT_MAX), RECENT_MIN) | 1;
        fs->registers.recent = allocate(fs->registers.recent_count * sizeof(struct value *));
    }
    return &fs->registers.recent[id % fs->registers.recent_count];
}

static struct value **find_kept(struct fs *fs, uint64_t id)
{
    struct value **link = &fs->registers.kept[id % KEPT_BUCKETS];
    while (*link && (*link)->id != id)
        link = &(*link)->next_kept;
    return link;
}

static void remove_kept(struct fs *fs, struct value **link)
{
    struct value *value = *link;
    *link = value->next_kept;
    fs->registers.kept_bytes -= sizeof *value + value->encoded.bytes;
    value_drop(value);
}

static void advance_hand(struct fs *fs)
{
    for (struct value **link = &fs->registers.kept[fs->registers.hand++ % KEPT_BUCKETS]; *link;) {
        if ((*link)->used) {
            (*link)->used = false;
            link = &(*link)->next_kept;
        } else {
            remove_kept(fs, link);
        }
    }
}

static void add_kept(struct fs *fs, struct value *value)
{
    while (fs->registers.kept_bytes > host_memory_bytes() / KEPT_SHARE)
        advance_hand(fs);
    value->used = true;
    value->next_kept = NULL;
    *find_kept(fs, value->id) = value;
    fs->registers.kept_bytes += sizeof *value + value->encoded.bytes;
}

struct value *register_cached(struct fs *fs, uint64_t id)
{
    struct value *value = *recent_slot(fs, id);
    if (!value || value->id != id)
        value = *find_kept(fs, id);
    if (!value)
        return NULL;
    value->used = true;
    return value_hold(value);
}

void register_cache(struct fs *fs, struct value *value)
{
    struct value **kept = find_kept(fs, value->id), **recent = recent_slot(fs, value->id);
    if (*kept) {
        remove_kept(fs, kept);
        add_kept(fs, value_hold(value));
    } else {
        value_drop(*recent);
        *recent = value_hold(value);
    }
}

void register_keep(struct fs *fs, uint64_t id)
{
    struct value **recent = recent_slot(fs, id);
    if (*recent && (*recent)->id == id) {
        add_kept(fs, *recent);
        *recent = NULL;
    }
}
