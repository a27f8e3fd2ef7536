/* For a consumer that uses records where they are, and reads further ones meanwhile. It keeps a fixed number of bytes
 * behind its position from the producer. A faulty producer can still write to them. */
#pragma once

#include <base/ring.h>

/* Where `bytes` bytes at `offset` of the next record are. NULL: they wrap around the ring's end. */
static inline uint8_t *ring_locate(const struct ring_end *end, uint32_t offset, uint32_t bytes)
{
    const uint32_t at = (uint32_t)(end->position + RING_LENGTH_BYTES + offset) & (end->capacity - 1);
    return bytes <= end->capacity - at ? end->bytes + at : NULL;
}

/* For a new ring, before the producer attaches. `kept_bytes` is a multiple of RING_RECORD_ALIGN. */
static inline void ring_keep(struct ring_end *end, uint32_t kept_bytes)
{
    end->header->head = end->position = kept_bytes;
}

/* Replaces ring_drop in such a ring. */
static inline void ring_pass(struct ring_end *end, uint32_t bytes, uint32_t kept_bytes)
{
    end->position += ring_record_span(bytes);
    end->changed = 1;
    __atomic_store_n(&end->header->tail, end->position - kept_bytes, __ATOMIC_RELEASE);
}
