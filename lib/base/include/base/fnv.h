/* FNV-1a, for values that others already depend on. A new hash table uses crc32c(), which is faster. */
#pragma once

#include <stddef.h>
#include <stdint.h>

static inline uint32_t fnv1a_32(const void *data, size_t bytes)
{
    uint32_t hash = 2166136261u;
    for (const uint8_t *at = data; bytes > 0; bytes--)
        hash = (hash ^ *at++) * 16777619u;
    return hash;
}

static inline uint64_t fnv1a_64(const void *data, size_t bytes)
{
    uint64_t hash = 0xcbf29ce484222325;
    for (const uint8_t *at = data; bytes > 0; bytes--)
        hash = (hash ^ *at++) * 0x100000001b3;
    return hash;
}
