/* Lists of patches. */
#include "files/contents/patch.h"

bool patches_next(struct slice *patches, uint64_t *offset, struct slice *data)
{
    struct patch patch;
    if (!slice_get(*patches, &patch, sizeof patch) || patches->bytes - sizeof patch < patch.bytes)
        return false;
    *offset = patch.offset;
    *data = (struct slice){slice_from(*patches, sizeof patch).at, patch.bytes};
    *patches = slice_from(*patches, sizeof patch + patch.bytes);
    return true;
}

void patches_add(struct array *patches, uint64_t offset, struct slice data)
{
    struct array kept = {0};
    struct slice rest = array_slice(patches), old;
    struct patch *last = NULL, added = {offset, (uint16_t)data.bytes};
    ASSERT(data.bytes && data.bytes <= DELTA_BYTES_MAX && offset % CHUNK_BYTES + data.bytes <= CHUNK_BYTES);
    for (uint64_t at; patches_next(&rest, &at, &old);) {
        if (at >= offset && at + old.bytes <= offset + data.bytes)
            continue;
        struct patch patch = {at, (uint16_t)old.bytes};
        size_t position = kept.bytes;
        array_add(&kept, SLICE_OF(patch));
        array_add(&kept, old);
        last = (struct patch *)((uint8_t *)kept.at + position);
    }
    if (last && last->offset + last->bytes == offset && offset % CHUNK_BYTES && last->bytes <= DELTA_BYTES_MAX)
        last->bytes += added.bytes;
    else
        array_add(&kept, SLICE_OF(added));
    array_add(&kept, data);
    array_free(patches);
    *patches = kept;
}

void patches_apply(struct slice patches, uint64_t offset, uint8_t *to, size_t bytes)
{
    struct slice data;
    for (uint64_t at; patches_next(&patches, &at, &data);) {
        uint64_t from = larger(at, offset), end = smaller(at + data.bytes, offset + bytes);
        if (from < end)
            memcpy(to + (from - offset), (const uint8_t *)data.at + (from - at), end - from);
    }
}
