#include <images/file.h>

#include <base/format.h>
#include <string.h>
#include <zlib.h>

uint32_t image_block_count(const struct image_header *header)
{
    return (uint32_t)((header->root_bytes + IMAGE_BLOCK_BYTES - 1) / IMAGE_BLOCK_BYTES);
}

size_t image_index_bytes(const struct image_header *header)
{
    return sizeof *header + header->config_bytes + image_block_count(header) * sizeof(uint64_t);
}

static err_t refuse(err_t err, const char *why, const char **why_out)
{
    *why_out = why;
    return err;
}

err_t image_header_check(const struct image_header *h, const char **why_out)
{
    if (memcmp(h->magic, IMAGE_MAGIC, sizeof h->magic) != 0)
        return refuse(E_CORRUPT, "not an image file; `tools/cluster image` makes one", why_out);
    if (h->version != IMAGE_VERSION)
        return refuse(E_NOT_SUPPORTED, "the image has a format that this release cannot read", why_out);
    if (h->machine != IMAGE_MACHINE)
        return refuse(E_BAD_IMAGE, "the image is for another architecture than x86-64", why_out);
    if (h->root_bytes > IMAGE_ROOT_BYTES_MAX)
        return refuse(E_CORRUPT, "the image is too large: the limit is 32 GiB unpacked", why_out);
    if (!h->root_bytes || h->config_bytes > IMAGE_CONFIG_BYTES_MAX || h->config_bytes % 8 ||
        h->file_bytes < image_index_bytes(h) ||
        h->file_bytes - image_index_bytes(h) > (uint64_t)image_block_count(h) * IMAGE_PACKED_BYTES_MAX)
        return refuse(E_CORRUPT, "the image is damaged: its header has impossible sizes", why_out);
    return E_OK;
}

void image_hash_text(const struct image_header *header, char hash_out[IMAGE_HASH_CHARS + 1])
{
    for (size_t i = 0; i < SHA256_BYTES; i++)
        base_format(hash_out + 2 * i, 3, "%02x", header->hash[i]);
}

static const uint64_t *block_ends(const struct image_header *index)
{
    return (const void *)(image_config(index) + index->config_bytes);
}

uint32_t image_index_crc(const struct image_header *index)
{
    return (uint32_t)crc32_z(0, (const uint8_t *)index + IMAGE_HASHED_FROM,
                             image_index_bytes(index) - IMAGE_HASHED_FROM);
}

err_t image_index_check(const struct image_header *index)
{
    uint64_t start = image_index_bytes(index);
    if (image_index_crc(index) != index->index_crc)
        return E_CORRUPT;
    if (index->config_bytes && image_config(index)[index->config_bytes - 1])
        return E_CORRUPT;
    for (uint32_t i = 0; i < image_block_count(index); start = block_ends(index)[i++])
        if (block_ends(index)[i] <= start || block_ends(index)[i] - start > IMAGE_PACKED_BYTES_MAX)
            return E_CORRUPT;
    return start == index->file_bytes ? E_OK : E_CORRUPT;
}

struct image_block image_block_at(const struct image_header *index, uint32_t number)
{
    uint64_t start = number ? block_ends(index)[number - 1] : image_index_bytes(index);
    uint64_t left = index->root_bytes - (uint64_t)number * IMAGE_BLOCK_BYTES;
    return (struct image_block){start, (uint32_t)(block_ends(index)[number] - start),
                                left < IMAGE_BLOCK_BYTES ? (uint32_t)left : IMAGE_BLOCK_BYTES};
}
