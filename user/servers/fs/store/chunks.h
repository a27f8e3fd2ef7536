/* A chunk is a buffer that starts with a struct chunk_header. */
#pragma once

#include "fs.h"

#define UPLOADS_MIN      8u
#define UPLOADS_MAX      64u
#define BYTES_PER_UPLOAD (8u << 20) /* of the server's memory */

/* Both block if the chunk is full. */
struct buffer *chunk_make(struct chunk_header header, struct slice data);
bool chunk_is_valid(const struct buffer *chunk, uint64_t id);
struct slice chunk_data(const struct buffer *chunk); /* empty for NULL */

/* In flight from one server. */
static inline uint32_t uploads_max(void)
{
    return (uint32_t)smaller(larger(host_memory_bytes() / BYTES_PER_UPLOAD, UPLOADS_MIN), UPLOADS_MAX);
}
