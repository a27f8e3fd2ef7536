/* Byte strings and their checksum. */
#include "host.h"

#define XXH_INLINE_ALL
#define XXH_NO_XXH3
#include <xxhash.h>

void *allocate(size_t bytes)
{
    return memset(host_resize(NULL, bytes ? bytes : 1), 0, bytes);
}

void release(void *memory)
{
    if (memory)
        host_resize(memory, 0);
}

uint64_t checksum(struct slice bytes, uint64_t seed)
{
    return XXH64(bytes.at, bytes.bytes, seed);
}

bool slices_equal(struct slice a, struct slice b)
{
    return a.bytes == b.bytes && (!a.bytes || memcmp(a.at, b.at, a.bytes) == 0);
}

size_t slices_bytes(const struct slice *pieces, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += pieces[i].bytes;
    return bytes;
}

void slices_copy(const struct slice *pieces, size_t count, uint8_t *whole, bool to_whole)
{
    for (size_t i = 0; i < count; whole += pieces[i++].bytes) {
        if (to_whole)
            memcpy(whole, pieces[i].at, pieces[i].bytes);
        else
            memcpy((void *)pieces[i].at, whole, pieces[i].bytes);
    }
}

struct buffer *buffer_new(size_t bytes)
{
    struct buffer *buffer = host_resize(NULL, sizeof *buffer + bytes);
    *buffer = (struct buffer){.refs = 1, .bytes = (uint32_t)bytes};
    return buffer;
}

struct buffer *buffer_join(struct slice head, struct slice tail)
{
    struct buffer *buffer = buffer_new(head.bytes + tail.bytes);
    memcpy(buffer->data, head.at, head.bytes);
    memcpy(buffer->data + head.bytes, tail.at, tail.bytes);
    return buffer;
}

struct buffer *buffer_hold(struct buffer *buffer)
{
    if (buffer)
        buffer->refs++;
    return buffer;
}

void buffer_drop(struct buffer *buffer)
{
    if (buffer && --buffer->refs == 0)
        release(buffer);
}

struct slice buffer_slice(const struct buffer *buffer)
{
    return buffer ? (struct slice){buffer->data, buffer->bytes} : NO_BYTES;
}

static void reserve(struct array *array, size_t bytes)
{
    if (array->at && bytes <= array->capacity)
        return;
    array->capacity = 64;
    while (array->capacity < bytes)
        array->capacity *= 2;
    array->at = host_resize(array->at, array->capacity);
}

void array_grow(struct array *array, size_t bytes)
{
    reserve(array, bytes);
    if (bytes > array->bytes) {
        memset((uint8_t *)array->at + array->bytes, 0, bytes - array->bytes);
        array->bytes = bytes;
    }
}

void *array_insert(struct array *array, size_t offset, struct slice item)
{
    ASSERT(offset <= array->bytes);
    reserve(array, array->bytes + item.bytes);
    uint8_t *at = (uint8_t *)array->at + offset;
    memmove(at + item.bytes, at, array->bytes - offset);
    array->bytes += item.bytes;
    return item.bytes ? memcpy(at, item.at, item.bytes) : at;
}

void *array_add(struct array *array, struct slice item)
{
    return array_insert(array, array->bytes, item);
}

struct slice array_slice(const struct array *array)
{
    return array->bytes ? (struct slice){array->at, array->bytes} : NO_BYTES;
}

void array_free(struct array *array)
{
    release(array->at);
    *array = (struct array){0};
}
