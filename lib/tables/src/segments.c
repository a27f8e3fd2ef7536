/* The tails of values above TABLES_VALUE_MAX, in rows small enough for the arena and for snapshot records. An entry
 * that sets a large value changes no other key, so the key's revision identifies its segments. */
#include "state.h"

static_assert(TABLES_VALUE_MAX + SEGMENTS_MAX * SEGMENT_BYTES >= TABLES_LARGE_VALUE_MAX, "the largest value fits");

static struct segment *find(const struct tables *t, uint64_t revision, uint32_t i)
{
    return i < SEGMENTS_MAX ? TABLES_ROW(tree_find_number(&t->segments, revision * SEGMENTS_MAX + i), struct segment)
                            : NULL;
}

bool tables_key_segment(const struct tables *t, const struct tables_key_view *key, uint32_t i, struct tables_text *part)
{
    const struct segment *s = key->tail_bytes ? find(t, key->revision, i) : NULL;
    if (s)
        *part = (struct tables_text){s + 1, s->bytes};
    return s;
}

uint32_t segments_bytes(const struct tables *t, const struct key *key)
{
    uint32_t bytes = 0;
    for (uint32_t i = 0; key->value_bytes == TABLES_VALUE_MAX; i++) {
        const struct segment *s = find(t, key->revision, i);
        if (!s)
            break;
        bytes += s->bytes;
    }
    return bytes;
}

struct segment *segments_add(struct tables *t, uint64_t id, struct tables_text bytes)
{
    struct segment *s = tables_take_numbered(t, &t->segments, sizeof(*s) + bytes.bytes, id);
    if (!s)
        return NULL;
    s->id = id;
    s->bytes = bytes.bytes;
    memcpy(s + 1, bytes.at, bytes.bytes);
    t->value_bytes += bytes.bytes;
    s->user = t->user;
    users_charge(t, s->user, RESOURCE_BYTES, 1, s->bytes);
    tree_insert(&t->segments, &s->by_number);
    tables_changed(t, &t->segments, s);
    return s;
}

void segments_store(struct tables *t, struct tables_text value)
{
    uint64_t id = t->index * SEGMENTS_MAX;
    for (uint32_t at = TABLES_VALUE_MAX; at < value.bytes; at += SEGMENT_BYTES) {
        uint32_t bytes = value.bytes - at < SEGMENT_BYTES ? value.bytes - at : SEGMENT_BYTES;
        segments_add(t, id++, (struct tables_text){(const uint8_t *)value.at + at, bytes});
    }
}

void segments_remove(struct tables *t, const struct key *key)
{
    struct segment *s;
    for (uint32_t i = 0; key->value_bytes == TABLES_VALUE_MAX; i++) {
        s = find(t, key->revision, i);
        if (!s)
            break;
        tables_changing(t, &t->segments, s);
        t->value_bytes -= s->bytes;
        users_charge(t, s->user, RESOURCE_BYTES, -1, s->bytes);
        tree_remove(&t->segments, &s->by_number);
        tables_give(t, s);
    }
}
