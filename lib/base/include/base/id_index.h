/* An ordered index from random 64-bit ids to places in an array. Several places can have one id. */
#pragma once

#include <base/assert.h>
#include <string.h>

#define ID_INDEX_MAX 1024u

/* Zeroed, it is empty. */
struct id_index {
    uint32_t count;
    uint16_t places[ID_INDEX_MAX];
    uint64_t ids[ID_INDEX_MAX];
};

/* The first position whose id is not lower. */
static inline uint32_t id_index_from(const struct id_index *index, uint64_t id)
{
    uint32_t low = 0;
    for (uint32_t high = index->count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        if (index->ids[middle] < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* `at` runs over the positions with that id, so the body finds the place in index->places[at]. */
#define EACH_WITH_ID(at, index, id)                                                                                    \
    for (uint32_t at = id_index_from(index, id); at < (index)->count && (index)->ids[at] == (id); at++)

static inline void id_index_add(struct id_index *index, uint64_t id, uint32_t place)
{
    ASSERT(index->count < ID_INDEX_MAX);
    const uint32_t at = id_index_from(index, id), after = index->count++ - at;
    memmove(&index->ids[at + 1], &index->ids[at], after * sizeof(index->ids[0]));
    memmove(&index->places[at + 1], &index->places[at], after * sizeof(index->places[0]));
    index->ids[at] = id;
    index->places[at] = (uint16_t)place;
}

static inline void id_index_remove(struct id_index *index, uint64_t id, uint32_t place)
{
    uint32_t at = id_index_from(index, id);
    while (at < index->count && index->places[at] != place)
        at++;
    ASSERT(at < index->count && index->ids[at] == id);
    const uint32_t after = --index->count - at;
    memmove(&index->ids[at], &index->ids[at + 1], after * sizeof(index->ids[0]));
    memmove(&index->places[at], &index->places[at + 1], after * sizeof(index->places[0]));
}
