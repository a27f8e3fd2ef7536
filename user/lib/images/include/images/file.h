/* The image file, version 1. Numbers are little-endian.
 *
 *     header | configuration | the end offset of each block, as u64 | blocks
 *
 * The root is an uncompressed EROFS file system, cut into blocks of IMAGE_BLOCK_BYTES. Each block is a zlib stream,
 * which carries its own checksum. The "index" is everything before the blocks. Pure; no input is trusted. */
#pragma once

#include <abi/types.h>
#include <base/sha256.h>

#define IMAGE_MAGIC            "SHOAL-IM"
#define IMAGE_VERSION          1u
#define IMAGE_MACHINE          62u /* x86-64, as in ELF */
#define IMAGE_HASH_CHARS       (2u * SHA256_BYTES)
#define IMAGE_BLOCK_BYTES      65536u
#define IMAGE_PACKED_BYTES_MAX (IMAGE_BLOCK_BYTES + 1024u)
#define IMAGE_ROOT_BYTES_MAX   (32ull << 30)
#define IMAGE_CONFIG_BYTES_MAX 65536u

struct image_header {
    char magic[8];
    uint32_t version;
    uint32_t index_crc;         /* CRC-32 of the index from IMAGE_HASHED_FROM on */
    uint8_t hash[SHA256_BYTES]; /* of the file from IMAGE_HASHED_FROM on; it names the image */
    uint64_t file_bytes, root_bytes;
    uint32_t config_bytes; /* a multiple of 8 */
    uint32_t machine;
};
static_assert(sizeof(struct image_header) == 72, "image_header");
#define IMAGE_HASHED_FROM offsetof(struct image_header, file_bytes)

/* The configuration is a sequence of strings, each with one of these letters in front. Readers skip other letters. */
enum image_item {
    IMAGE_VARIABLE = 'e',
    IMAGE_ENTRY_POINT = 'p', /* one word */
    IMAGE_COMMAND = 'c',     /* one word of the default arguments */
    IMAGE_DIRECTORY = 'd',
    IMAGE_USER = 'u',
    IMAGE_VOLUME = 'v',         /* a canonical path */
    IMAGE_STOP_SIGNAL = 's',    /* its name, without SIG */
    IMAGE_CHECK = 'h',          /* the command line of the health check, which has the next four */
    IMAGE_CHECK_INTERVAL = 'i', /* in ms */
    IMAGE_CHECK_TIMEOUT = 't',  /* in ms */
    IMAGE_CHECK_FAILURES = 'f', /* in a row make the task unhealthy */
    IMAGE_CHECK_START = 'w'     /* ms in which failures do not count */
};

/* These functions, and those of images/erofs.h, fail with E_CORRUPT (damaged), E_NOT_SUPPORTED (another format) or
 * E_BAD_IMAGE (another architecture). Only image_header_check sets a reason. */
err_t image_header_check(const struct image_header *header, const char **why_out);
uint32_t image_block_count(const struct image_header *header);
size_t image_index_bytes(const struct image_header *header);
void image_hash_text(const struct image_header *header, char hash_out[IMAGE_HASH_CHARS + 1]);

/* `index` is a checked header with the rest of its image_index_bytes behind it. */
uint32_t image_index_crc(const struct image_header *index);
err_t image_index_check(const struct image_header *index);

/* The rest needs a checked index. */
static inline const char *image_config(const struct image_header *index)
{
    return (const char *)(index + 1);
}

struct image_block {
    uint64_t offset; /* in the file */
    uint32_t packed_bytes, bytes;
};
struct image_block image_block_at(const struct image_header *index, uint32_t number);
/* Writes block->bytes. Can also fail with E_NO_MEMORY. */
err_t image_block_unpack(const struct image_block *block, const void *packed, void *to);
