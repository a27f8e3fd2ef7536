/* The keys that ranks exchange through PMI. The text is a sequence of keys and values, each ended by a zero byte, and
 * is what an agent brings to a round. Of two equal keys, the later one counts. */
#pragma once

#include <base/vector.h>

/* All zero has no keys. */
struct agent_keys {
    VECTOR(char) text;
    size_t indexed; /* bytes of the text */
    size_t *slots;  /* an offset plus 1, or 0 */
    size_t slot_count, count;
};

/* The text may arrive in pieces. A key is found once its value is complete. */
void agent_keys_append(struct agent_keys *keys, const void *text, size_t bytes);
void agent_keys_put(struct agent_keys *keys, const char *key, const char *value);
/* NULL: there is no such key. The value is valid until the next change. */
const char *agent_keys_get(struct agent_keys *keys, const char *key);
void agent_keys_clear(struct agent_keys *keys);
