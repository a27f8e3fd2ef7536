/* A growing array of items of one type.
 *
 *     VECTOR(struct row) rows = {0};
 *     struct row *row = VECTOR_ADD(&rows, realloc);
 *     if (!row)
 *         return E_NO_MEMORY;
 *     ...
 *     free(rows.at);
 *
 * The caller names the allocator wherever the vector can grow, and frees `at` itself. If an allocation fails, the
 * vector stays as it was. Growth can move the items, so it invalidates pointers to them. The macros evaluate each
 * argument once. */
#pragma once

#include <base/assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* All zero is an empty vector. The caller may lower `count` to drop the last items. A vector that is passed to a
 * function needs a typedef. */
#define VECTOR(type)                                                                                                   \
    struct {                                                                                                           \
        __typeof__(type) *at;                                                                                          \
        size_t count, capacity;                                                                                        \
    }

/* Behaves as realloc: it accepts NULL, and after a failure it returns NULL and keeps the block. `bytes` is never 0. */
typedef void *vector_allocator(void *block, size_t bytes);

/* Serves VECTOR_RESERVE. Returns a block for at least `count + extra` items and raises `capacity`, or returns NULL.
 * The capacity at least doubles, so adding an item takes constant time on average. */
static inline void *vector_grow(void *at, size_t item_bytes, size_t count, size_t extra, size_t *capacity,
                                vector_allocator *allocator)
{
    const size_t limit = PTRDIFF_MAX / item_bytes;
    ASSERT(count <= *capacity && *capacity <= limit);
    if (extra > limit - count)
        return NULL;
    size_t wanted = count + extra;
    if (wanted < 2 * *capacity && 2 * *capacity <= limit)
        wanted = 2 * *capacity;
    void *grown = allocator(at, wanted * item_bytes);
    if (grown)
        *capacity = wanted;
    return grown;
}

/* Ensures that `extra` more items fit without an allocation. Gives false if there is no memory for them. */
#define VECTOR_RESERVE(vector, extra, allocator)                                                                       \
    __extension__({                                                                                                    \
        const __auto_type reserving = (vector);                                                                        \
        const size_t reserved_extra = (extra);                                                                         \
        vector_allocator *const reserved_with = (allocator);                                                           \
        bool is_reserved = reserved_extra <= reserving->capacity - reserving->count;                                   \
        if (!is_reserved) {                                                                                            \
            void *reserved_block = vector_grow(reserving->at, sizeof *reserving->at, reserving->count, reserved_extra, \
                                               &reserving->capacity, reserved_with);                                   \
            is_reserved = reserved_block != NULL;                                                                      \
            if (is_reserved)                                                                                           \
                reserving->at = reserved_block;                                                                        \
        }                                                                                                              \
        is_reserved;                                                                                                   \
    })

/* Appends a zeroed item and gives its address, or NULL if there is no memory for it. */
#define VECTOR_ADD(vector, allocator)                                                                                  \
    __extension__({                                                                                                    \
        const __auto_type adding = (vector);                                                                           \
        __typeof__(adding->at) added_item = NULL;                                                                      \
        if (VECTOR_RESERVE(adding, 1, allocator)) {                                                                    \
            added_item = &adding->at[adding->count++];                                                                 \
            __builtin_memset(added_item, 0, sizeof *added_item);                                                       \
        }                                                                                                              \
        added_item;                                                                                                    \
    })

/* Serves GROW_ARRAY. Returns a block for at least `count + extra` items, which may be `at`, or returns NULL. */
static inline void *vector_block_with_room(void *at, size_t item_bytes, size_t count, size_t extra,
                                           vector_allocator *allocator)
{
    const size_t limit = PTRDIFF_MAX / 2 / item_bytes;
    ASSERT(count <= limit && (at || count == 0));
    if (extra > limit - count)
        return NULL;
    size_t capacity = 1;
    if (count + extra > 1)
        capacity = (size_t)2 << (63 - __builtin_clzll(count + extra - 1));
    if (count > capacity / 2)
        return at;
    return allocator(at, capacity * item_bytes);
}

/* As VECTOR_RESERVE, for an array that consists only of the pointer `*array` and a count. Its capacity is at least the
 * count rounded up to a power of two, so nothing else may allocate it. The caller adds the items and counts them. */
#define GROW_ARRAY(array, count, extra, allocator)                                                                     \
    __extension__({                                                                                                    \
        const __auto_type growing = (array);                                                                           \
        void *grown_block = vector_block_with_room(*growing, sizeof(__typeof__(**growing)), count, extra, allocator);  \
        if (grown_block)                                                                                               \
            *growing = grown_block;                                                                                    \
        grown_block != NULL;                                                                                           \
    })
