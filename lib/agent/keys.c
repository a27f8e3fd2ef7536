/* The index is an open-addressed table of offsets, which costs a tenth of what a link in each of a million keys would.
 * It is brought up to date by the first lookup, so a node whose ranks ask for no key builds none. */
#include <agent/host.h>
#include <agent/keys.h>
#include <base/crc32c.h>
#include <string.h>

#define FIRST_SLOTS 16u

void agent_keys_append(struct agent_keys *keys, const void *text, size_t bytes)
{
    if (!bytes)
        return;
    (void)VECTOR_RESERVE(&keys->text, bytes, agent_host_resize);
    memcpy(keys->text.at + keys->text.count, text, bytes);
    keys->text.count += bytes;
}

void agent_keys_put(struct agent_keys *keys, const char *key, const char *value)
{
    agent_keys_append(keys, key, strlen(key) + 1);
    agent_keys_append(keys, value, strlen(value) + 1);
}

/* The slot that has the key, or the free one where it belongs. */
static size_t *slot_of(const struct agent_keys *keys, const char *key)
{
    ASSERT(keys->count < keys->slot_count);
    size_t i = crc32c(0, key, strlen(key)) % keys->slot_count;
    while (keys->slots[i] && strcmp(keys->text.at + keys->slots[i] - 1, key) != 0)
        i = (i + 1) % keys->slot_count;
    return &keys->slots[i];
}

static void grow_index(struct agent_keys *keys)
{
    size_t *old = keys->slots;
    const size_t old_count = keys->slot_count;
    keys->slot_count = old_count ? 2 * old_count : FIRST_SLOTS;
    keys->slots = agent_host_resize(NULL, keys->slot_count * sizeof *keys->slots);
    memset(keys->slots, 0, keys->slot_count * sizeof *keys->slots);
    for (size_t i = 0; i < old_count; i++)
        if (old[i])
            *slot_of(keys, keys->text.at + old[i] - 1) = old[i];
    agent_host_free(old);
}

/* The offset after the next zero byte, or 0 if there is none. */
static size_t end_of_word(const struct agent_keys *keys, size_t offset)
{
    const char *zero = offset < keys->text.count ? memchr(keys->text.at + offset, 0, keys->text.count - offset) : NULL;
    return zero ? (size_t)(zero + 1 - keys->text.at) : 0;
}

static void update_index(struct agent_keys *keys)
{
    for (;;) {
        const size_t value = end_of_word(keys, keys->indexed), end = value ? end_of_word(keys, value) : 0;
        if (!end)
            return;
        if (2 * keys->count >= keys->slot_count)
            grow_index(keys);
        size_t *slot = slot_of(keys, keys->text.at + keys->indexed);
        if (!*slot)
            keys->count++;
        *slot = keys->indexed + 1;
        keys->indexed = end;
    }
}

const char *agent_keys_get(struct agent_keys *keys, const char *key)
{
    update_index(keys);
    const size_t slot = keys->count ? *slot_of(keys, key) : 0;
    return slot ? keys->text.at + slot + strlen(key) : NULL;
}

void agent_keys_clear(struct agent_keys *keys)
{
    agent_host_free(keys->text.at);
    agent_host_free(keys->slots);
    *keys = (struct agent_keys){0};
}
