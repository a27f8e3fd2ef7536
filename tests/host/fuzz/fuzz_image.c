/* Image files: any bytes are refused, or have blocks that lie within the file. The index's checksum is repaired, so
 * that what it protects is reached. */
#include <images/file.h>
#include <zlib.h>

#include "fuzz.h"

static void unpack_all(const struct image_header *index, const uint8_t *file)
{
    for (uint32_t i = 0; i < image_block_count(index); i++) {
        const struct image_block block = image_block_at(index, i);
        MUST(block.bytes && block.bytes <= IMAGE_BLOCK_BYTES && block.packed_bytes <= IMAGE_PACKED_BYTES_MAX &&
             block.offset + block.packed_bytes <= index->file_bytes);
        uint8_t *bytes = malloc(block.bytes);
        (void)image_block_unpack(&block, file + block.offset, bytes);
        free(bytes);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct image_header header;
    const char *why = NULL;
    if (bytes < sizeof header)
        return 0;
    memcpy(&header, data, sizeof header);
    if (image_header_check(&header, &why) != E_OK) {
        MUST(why);
        return 0;
    }
    if (header.file_bytes > bytes)
        return 0;
    const size_t index_bytes = image_index_bytes(&header);
    struct image_header *index = memcpy(malloc(index_bytes), data, index_bytes);
    index->index_crc = (uint32_t)crc32_z(0, data + IMAGE_HASHED_FROM, index_bytes - IMAGE_HASHED_FROM);
    if (image_index_check(index) == E_OK)
        unpack_all(index, data);
    free(index);
    return 0;
}
