/* Checksums, hashes, ciphers and decompression. */
#include <err.h>
#include <images/file.h>
#include <libdeflate.h>
#include <openssl/evp.h>
#include <seal/cipher.h>
#include <stdio.h>
#include <string.h>
#include <xts/xts.h>
#include <xxhash.h>

#include "contest.h"

enum { LINK_FRAME_BYTES = 1200, FRAME_BYTES = 1400, BULK_BYTES = 65536 };

/* Each routine takes a length, and returns a word of its result. */
static uint64_t repeat(void *routine, size_t bytes, size_t count)
{
    uint64_t result = 0;
    while (count--)
        result = ((uint64_t (*)(size_t))routine)(bytes);
    return result;
}

static void compare(const char *name, uint64_t (*ours)(size_t), const char *peer, uint64_t (*theirs)(size_t),
                    double target)
{
    measure(&(struct contest){name, peer, repeat, ours, theirs, NO_TARGET}, FRAME_BYTES);
    measure(&(struct contest){name, peer, repeat, ours, theirs, target}, BULK_BYTES);
}

static uint64_t word_at(const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return word;
}

static bool begin_vectors(void)
{
    return true;
}

static void end_vectors(void) {}

static struct seal_key key;
static EVP_CIPHER_CTX *openssl_key;

/* The same routines, as they are compiled for user space and for the kernel. */
#define SHIPPED(side)                                                                                                  \
    uint32_t side##_crc32c(uint32_t, const void *, size_t);                                                            \
    __typeof__(seal_sha256) side##_seal_sha256;                                                                        \
    __typeof__(seal_key_encrypt) side##_seal_key_encrypt;                                                              \
    __typeof__(seal_use_vector_unit) side##_seal_use_vector_unit;                                                      \
    __typeof__(seal_chacha20_avx2) side##_seal_chacha20_avx2;                                                          \
    static const struct seal_vector_unit side##_unit = {begin_vectors, side##_seal_chacha20_avx2, end_vectors};        \
    static uint64_t crc_of_##side(size_t bytes)                                                                        \
    {                                                                                                                  \
        return side##_crc32c(0, source, bytes);                                                                        \
    }                                                                                                                  \
    static uint64_t sha_of_##side(size_t bytes)                                                                        \
    {                                                                                                                  \
        side##_seal_sha256(source, bytes, "", 0, destination);                                                         \
        return word_at(destination);                                                                                   \
    }                                                                                                                  \
    static uint64_t tag_of_##side(size_t bytes)                                                                        \
    {                                                                                                                  \
        side##_seal_key_encrypt(&key, 0, source, 16, destination, bytes);                                              \
        side##_seal_key_encrypt(&key, 0, source, 16, destination, bytes);                                              \
        return word_at(destination + bytes);                                                                           \
    }
SHIPPED(user)
SHIPPED(kernel)

__typeof__(seal_key_set) user_seal_key_set;
__typeof__(image_block_unpack) user_image_block_unpack;
uint64_t user_checksum(const void *at, size_t bytes, uint64_t seed); /* the first two are a struct slice */

__attribute__((target("sse4.2"))) static uint64_t crc_of_instruction(size_t bytes)
{
    uint64_t sum = UINT32_MAX;
    for (size_t i = 0; i < bytes; i += 8)
        sum = __builtin_ia32_crc32di(sum, word_at(source + i));
    return sum ^ UINT32_MAX;
}

static uint64_t sha_of_openssl(size_t bytes)
{
    EVP_Digest(source, bytes, destination, NULL, EVP_sha256(), NULL);
    return word_at(destination);
}

static uint64_t xxh_of_file_server(size_t bytes)
{
    return user_checksum(source, bytes, 0);
}

static uint64_t xxh_of_library(size_t bytes)
{
    return XXH64(source, bytes, 0);
}

void measure_hashes(void)
{
    if (!__builtin_cpu_supports("sse4.2"))
        errx(1, "the part `hashes` needs a processor with SSE4.2");
    compare("CRC-32C", crc_of_user, "the instruction", crc_of_instruction, 1.2);
    compare("kernel CRC-32C", crc_of_kernel, "the instruction", crc_of_instruction, 1.2);
    compare("SHA-256", sha_of_user, "OpenSSL", sha_of_openssl, NO_TARGET);
    compare("kernel SHA-256", sha_of_kernel, "OpenSSL", sha_of_openssl, NO_TARGET);
    compare("XXH64", xxh_of_file_server, "xxHash", xxh_of_library, NO_TARGET);
}

/* Both sides encrypt twice with one nonce, which restores the text. */
static uint64_t tag_of_openssl(size_t bytes)
{
    static const uint8_t nonce[12];
    for (int pass = 0, length; pass < 2; pass++) {
        EVP_EncryptInit_ex(openssl_key, NULL, NULL, NULL, nonce);
        EVP_EncryptUpdate(openssl_key, NULL, &length, source, 16);
        EVP_EncryptUpdate(openssl_key, destination, &length, destination, (int)bytes);
        EVP_EncryptFinal_ex(openssl_key, destination + bytes, &length);
        EVP_CIPHER_CTX_ctrl(openssl_key, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_BYTES, destination + bytes);
    }
    return word_at(destination + bytes);
}

static void set_keys(enum seal_cipher ours, const EVP_CIPHER *theirs)
{
    user_seal_key_set(&key, ours, source);
    if (!openssl_key || !EVP_EncryptInit(openssl_key, theirs, source, NULL))
        errx(1, "OpenSSL cannot make a key");
}

__typeof__(xts_set_key) user_xts_set_key;
__typeof__(xts_encrypt) user_xts_encrypt, user_xts_decrypt;
static struct xts partition_key;
static EVP_CIPHER_CTX *openssl_xts[2]; /* to decrypt, and to encrypt */

static uint64_t xts_of_file_server(size_t bytes)
{
    user_xts_encrypt(&partition_key, 0, destination, bytes);
    const uint64_t word = word_at(destination + bytes - sizeof word);
    user_xts_decrypt(&partition_key, 0, destination, bytes);
    return word;
}

static void run_openssl_xts(bool encrypts, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += XTS_UNIT_BYTES) {
        const uint64_t tweak[2] = {at / XTS_UNIT_BYTES};
        int length;
        EVP_CipherInit_ex(openssl_xts[encrypts], NULL, NULL, NULL, (const uint8_t *)tweak, encrypts);
        EVP_CipherUpdate(openssl_xts[encrypts], destination + at, &length, destination + at, XTS_UNIT_BYTES);
    }
}

static uint64_t xts_of_openssl(size_t bytes)
{
    run_openssl_xts(true, bytes);
    const uint64_t word = word_at(destination + bytes - sizeof word);
    run_openssl_xts(false, bytes);
    return word;
}

static void measure_partition_cipher(void)
{
    user_xts_set_key(&partition_key, source, PARTITION_KEY_BYTES);
    for (int encrypts = 0; encrypts <= 1; encrypts++) {
        openssl_xts[encrypts] = EVP_CIPHER_CTX_new();
        if (!openssl_xts[encrypts] || !EVP_CipherInit(openssl_xts[encrypts], EVP_aes_256_xts(), source, NULL, encrypts))
            errx(1, "OpenSSL cannot make a key");
    }
    measure(&(struct contest){"AES-256-XTS, both ways", "OpenSSL", repeat, xts_of_file_server, xts_of_openssl, 1.2},
            65536);
    EVP_CIPHER_CTX_free(openssl_xts[0]);
    EVP_CIPHER_CTX_free(openssl_xts[1]);
}

void measure_ciphers(void)
{
    if (!__builtin_cpu_supports("avx2") || !__builtin_cpu_supports("aes") || !__builtin_cpu_supports("pclmul"))
        errx(1, "the part `ciphers` needs a processor with AVX2, AES-NI and PCLMULQDQ");
    user_seal_use_vector_unit(&user_unit);
    kernel_seal_use_vector_unit(&kernel_unit);
    openssl_key = EVP_CIPHER_CTX_new();
    set_keys(SEAL_AES, EVP_aes_256_gcm());
    compare("AES-256-GCM, twice", tag_of_user, "OpenSSL", tag_of_openssl, 1.5);
    measure(&(struct contest){"kernel AES-256-GCM, twice", "OpenSSL", repeat, tag_of_kernel, tag_of_openssl, 0.68},
            LINK_FRAME_BYTES);
    compare("kernel AES-256-GCM, twice", tag_of_kernel, "OpenSSL", tag_of_openssl, 1.5);
    set_keys(SEAL_CHACHA, EVP_chacha20_poly1305());
    compare("ChaCha20-Poly1305, twice", tag_of_user, "OpenSSL", tag_of_openssl, NO_TARGET);
    compare("kernel ChaCha20-Poly1305, twice", tag_of_kernel, "OpenSSL", tag_of_openssl, NO_TARGET);
    EVP_CIPHER_CTX_free(openssl_key);
    measure_partition_cipher();
}

static uint8_t packed[IMAGE_PACKED_BYTES_MAX];
static struct image_block block = {.bytes = IMAGE_BLOCK_BYTES};
static struct libdeflate_decompressor *decompressor;

static uint64_t unpack_as_image_server(size_t bytes)
{
    return user_image_block_unpack(&block, packed, destination) == E_OK;
}

static uint64_t unpack_with_library(size_t bytes)
{
    return libdeflate_zlib_decompress(decompressor, packed, block.packed_bytes, destination, bytes, NULL) ==
           LIBDEFLATE_SUCCESS;
}

/* Images consist mostly of programs, so the block is a part of this one. */
void measure_images(void)
{
    FILE *program = fopen("/proc/self/exe", "rb");
    struct libdeflate_compressor *compressor = libdeflate_alloc_compressor(6);
    decompressor = libdeflate_alloc_decompressor();
    if (!program || !compressor || !decompressor || fread(destination, block.bytes, 1, program) != 1)
        err(1, "cannot make a block of an image");
    fclose(program);
    block.packed_bytes =
        (uint32_t)libdeflate_zlib_compress(compressor, destination, block.bytes, packed, sizeof packed);
    measure(&(struct contest){"a block of an image", "libdeflate", repeat, unpack_as_image_server, unpack_with_library,
                              NO_TARGET},
            block.bytes);
    libdeflate_free_compressor(compressor);
    libdeflate_free_decompressor(decompressor);
}
