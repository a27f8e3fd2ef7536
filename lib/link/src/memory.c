#include "state.h"

void *take(struct link *l, size_t bytes)
{
    if (l->statistics.memory_bytes + bytes > l->config.memory.limit)
        return NULL;
    void *block = l->config.memory.take(l->config.memory.context, bytes);
    if (!block)
        return NULL;
    l->statistics.memory_bytes += bytes;
    return block;
}

void *take_spare(struct link *l, size_t bytes)
{
    return l->statistics.memory_bytes + bytes + LINK_MESSAGE_MAX <= l->config.memory.limit ? take(l, bytes) : NULL;
}

bool link_is_crowded(const struct link *l)
{
    return l->statistics.memory_bytes > l->config.memory.limit / 2;
}

void *take_message(struct link *l, size_t bytes)
{
    ASSERT(bytes <= LINK_MESSAGE_MAX);
    void *block = take(l, bytes);
    if (block || l->reserve_used)
        return block;
    l->reserve_used = true;
    return l->reserve;
}

/* What links carry, keys among it, is nobody's afterwards. */
void give(struct link *l, void *block, size_t bytes)
{
    memset(block, 0, bytes);
    if (block == l->reserve && l->reserve_used) {
        l->reserve_used = false;
        return;
    }
    l->statistics.memory_bytes -= bytes;
    l->config.memory.give(l->config.memory.context, block, bytes);
}
