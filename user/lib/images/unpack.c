/* Decompresses one block of an image. */
#include <images/file.h>

#include <libdeflate.h>

err_t image_block_unpack(const struct image_block *block, const void *packed, void *to)
{
    struct libdeflate_decompressor *decompressor = libdeflate_alloc_decompressor();
    if (!decompressor)
        return E_NO_MEMORY;
    size_t used;
    const enum libdeflate_result result =
        libdeflate_zlib_decompress_ex(decompressor, packed, block->packed_bytes, to, block->bytes, &used, NULL);
    libdeflate_free_decompressor(decompressor);
    return result == LIBDEFLATE_SUCCESS && used == block->packed_bytes ? E_OK : E_CORRUPT;
}
