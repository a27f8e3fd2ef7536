/* Writes an image file (images/file.h) from the pieces of its file system. */
#include "saving.h"

#include <base/assert.h>
#include <libdeflate.h>
#include <sys/param.h>

#define COMPRESSION_LEVEL 4
#define BUFFER_BYTES      (4 * (size_t)IMAGE_BLOCK_BYTES)

/* `*next` is the first piece that has not been read to its end. */
static void fill_block(handle_t root, const struct layout *layout, size_t *next, uint64_t start, uint8_t *block)
{
    const uint64_t end = start + IMAGE_BLOCK_BYTES;
    memset(block, 0, IMAGE_BLOCK_BYTES);
    for (; *next < layout->count && layout->pieces[*next].position < end; ++*next) {
        const struct piece *p = &layout->pieces[*next];
        const uint64_t from = MAX(p->position, start), bytes = MIN(p->position + p->bytes, end) - from;
        if (p->metadata)
            memcpy(block + (from - start), (const uint8_t *)p->metadata + (from - p->position), bytes);
        else
            scan_read(root, p, from - p->position, block + (from - start), bytes);
        if (p->position + p->bytes > end)
            return;
    }
}

/* Fills in the index's offsets and file_bytes. */
static void write_blocks(handle_t root, const struct layout *layout, struct image_header *index, int out)
{
    uint64_t *ends = (void *)((char *)(index + 1) + index->config_bytes);
    uint8_t *block = build_allocate(IMAGE_BLOCK_BYTES), *packed = build_allocate(BUFFER_BYTES + IMAGE_PACKED_BYTES_MAX);
    struct libdeflate_compressor *compressor = libdeflate_alloc_compressor(COMPRESSION_LEVEL);
    size_t next = 0, used = 0;
    if (!compressor)
        adding_refuse("out of memory");
    index->file_bytes = image_index_bytes(index);
    for (uint64_t start = 0; start < layout->bytes; start += IMAGE_BLOCK_BYTES) {
        fill_block(root, layout, &next, start, block);
        const size_t bytes = libdeflate_zlib_compress(compressor, block, MIN(layout->bytes - start, IMAGE_BLOCK_BYTES),
                                                      packed + used, IMAGE_PACKED_BYTES_MAX);
        ASSERT(bytes > 0);
        used += bytes;
        *ends++ = index->file_bytes += bytes;
        if (used >= BUFFER_BYTES) {
            adding_write(out, packed, used);
            used = 0;
        }
    }
    ASSERT(next == layout->count);
    adding_write(out, packed, used);
    libdeflate_free_compressor(compressor);
    free(packed);
    free(block);
}

/* The hash begins with the index, which is known last. So the blocks are read back. */
static void compute_hash(struct image_header *index, int out)
{
    struct sha256 state;
    uint8_t *buffer = build_allocate(BUFFER_BYTES);
    sha256_begin(&state);
    sha256_add(&state, (const uint8_t *)index + IMAGE_HASHED_FROM, image_index_bytes(index) - IMAGE_HASHED_FROM);
    for (uint64_t at = image_index_bytes(index), part; at < index->file_bytes; at += part) {
        part = MIN(index->file_bytes - at, BUFFER_BYTES - at % BUFFER_BYTES);
        adding_check(image_read_at(out, at, buffer, part));
        sha256_add(&state, buffer, part);
    }
    sha256_end(&state, index->hash);
    free(buffer);
}

struct image_header pack_image(handle_t root, const struct layout *layout, const struct image_settings *settings,
                               int out)
{
    struct image_header header = {.version = IMAGE_VERSION,
                                  .root_bytes = layout->bytes,
                                  .config_bytes = (settings->bytes + 7) & ~7u,
                                  .machine = IMAGE_MACHINE};
    memcpy(header.magic, IMAGE_MAGIC, sizeof header.magic);
    struct image_header *index = build_allocate_zeroed(1, image_index_bytes(&header));
    *index = header;
    memcpy(index + 1, settings->text, settings->bytes);
    adding_write(out, index, image_index_bytes(index));
    write_blocks(root, layout, index, out);
    index->index_crc = image_index_crc(index);
    ASSERT(image_index_check(index) == E_OK);
    compute_hash(index, out);
    adding_check(lseek(out, 0, SEEK_SET) < 0 ? errno : 0);
    adding_write(out, index, image_index_bytes(index));
    header = *index;
    free(index);
    return header;
}
