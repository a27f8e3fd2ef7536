/* Keeps chunks in the node's free memory. A chunk's id selects its slot in a sparse cache, so there is no index. Ids
 * are given out in order, and the slots span many times the node's memory, so few chunks displace each other.
 *
 * A slot holds the chunk's struct buffer. The kernel may evict any page, but the pages that it has left all belong to
 * the chunk that the first one names. */
#include "server/paging/pager.h"

#include <abi/sizes.h>

#define SLOT_BYTES (CHUNK_BYTES + PAGE_BYTES)
#define SPREAD     64u

static handle_t cache;
static uint64_t put_counts[64]; /* counted by slot, modulo their number */

static uint64_t slot_count(void)
{
    return smaller(host_memory_bytes() * SPREAD, MEMORY_BYTES_BOUND / 2) / SLOT_BYTES | 1;
}

static uint64_t slot_of(uint64_t id)
{
    return id % slot_count() * SLOT_BYTES;
}

static uint64_t *puts_near(uint64_t id)
{
    return &put_counts[id % slot_count() % (sizeof put_counts / sizeof *put_counts)];
}

void host_cache_put(struct fs *fs, uint64_t id, const struct buffer *chunk)
{
    const struct slice whole = {chunk, sizeof *chunk + chunk->bytes};
    ASSERT(whole.bytes <= SLOT_BYTES);
    if (!cache && os_cache_create(os_budget(), slot_count() * SLOT_BYTES, MEMORY_FILE, &cache) != E_OK)
        return;
    ++*puts_near(id);
    if (os_cache_supply(cache, slot_of(id), whole.at, whole.bytes, false) != E_OK)
        os_cache_evict(cache, slot_of(id), slot_of(id) + SLOT_BYTES);
}

/* 0 if the slot does not begin with that chunk. */
static uint32_t length_of(uint64_t id)
{
    struct PACKED {
        uint32_t refs, bytes;
        struct chunk_header header;
    } start;
    static_assert(sizeof start == sizeof(struct buffer) + sizeof start.header, "as struct buffer");
    return cache && !os_cache_read(cache, slot_of(id), &start, sizeof start) && start.header.id == id ? start.bytes : 0;
}

bool host_cache_has(struct fs *fs, uint64_t id)
{
    return length_of(id) != 0;
}

static struct buffer *read_slot(uint64_t id, bool may_unlock)
{
    const uint32_t bytes = length_of(id);
    if (!bytes)
        return NULL;
    struct buffer *chunk = buffer_new(bytes);
    const uint64_t at = slot_of(id) + sizeof *chunk;
    err_t err;
    if (may_unlock && bytes >= PARALLEL_COPY_BYTES)
        err = UNLOCKED(os_cache_read(cache, at, chunk->data, bytes));
    else
        err = os_cache_read(cache, at, chunk->data, bytes);
    if (!err)
        return chunk;
    buffer_drop(chunk);
    return NULL;
}

/* Another task may replace the slot during a copy without the lock. */
struct buffer *host_cache_get(struct fs *fs, uint64_t id)
{
    const uint64_t puts_before = *puts_near(id);
    struct buffer *chunk = read_slot(id, true);
    if (*puts_near(id) == puts_before)
        return chunk;
    buffer_drop(chunk);
    return read_slot(id, false);
}
