/* Byte strings: borrowed slices, shared buffers and growing arrays. Allocation never fails; see host_resize. */
#pragma once

#include <abi/types.h>
#include <base/assert.h>
#include <base/compare.h>
#include <base/try.h>
#include <string.h>

/* Packed structures are stored and sent as they are, little-endian. */
#define PACKED __attribute__((packed))

struct slice {
    const void *at;
    size_t bytes;
};

#define SLICE_OF(object) ((struct slice){&(object), sizeof(object)})
#define NO_BYTES         ((struct slice){"", 0})

/* Loops over a slice or an array as items of one type. */
#define EACH(type, item, items)                                                                                        \
    for (typeof(type) *item = (items).at;                                                                              \
         item && (size_t)((const char *)item - (const char *)(items).at) + sizeof *item <= (items).bytes; item++)

/* Immutable once shared. */
struct buffer {
    uint32_t refs, bytes;
    uint8_t data[];
};

struct array {
    void *at;
    size_t bytes, capacity;
};

static inline struct slice slice_from(struct slice whole, size_t offset)
{
    return offset < whole.bytes ? (struct slice){(const uint8_t *)whole.at + offset, whole.bytes - offset} : NO_BYTES;
}

/* Copies the slice's first bytes. False if it is too short. */
static inline bool slice_get(struct slice from, void *to, size_t bytes)
{
    if (from.bytes < bytes)
        return false;
    memcpy(to, from.at, bytes);
    return true;
}

void *allocate(size_t bytes); /* zeroed */
void release(void *memory);
uint64_t checksum(struct slice bytes, uint64_t seed);
bool slices_equal(struct slice a, struct slice b);
size_t slices_bytes(const struct slice *pieces, size_t count);
/* Copies the pieces, one after the other, to `whole` or from it. */
void slices_copy(const struct slice *pieces, size_t count, uint8_t *whole, bool to_whole);

struct buffer *buffer_new(size_t bytes);
struct buffer *buffer_join(struct slice head, struct slice tail);
/* These three accept NULL. */
struct buffer *buffer_hold(struct buffer *buffer);
void buffer_drop(struct buffer *buffer);
struct slice buffer_slice(const struct buffer *buffer);

void array_grow(struct array *array, size_t bytes); /* to at least that length, with zeros */
void *array_insert(struct array *array, size_t offset, struct slice item);
void *array_add(struct array *array, struct slice item);
struct slice array_slice(const struct array *array);
void array_free(struct array *array);
