/* Functions that the libraries expect from the platform: entropy for Mbed TLS and X25519 for libssh. */
#include "credentials/certificate.h"

#include <bearssl.h>
#include <mbedtls/entropy.h>
#include <psa/crypto.h>
#include <string.h>

enum { X25519_BYTES = 32 };

int mbedtls_hardware_poll(void *context, unsigned char *to, size_t bytes, size_t *bytes_out);
int crypto_scalarmult(unsigned char *product, const unsigned char *scalar, const unsigned char *point);
int crypto_scalarmult_base(unsigned char *product, const unsigned char *scalar);

int mbedtls_hardware_poll(void *context, unsigned char *to, size_t bytes, size_t *bytes_out)
{
    *bytes_out = bytes;
    return random_bytes(NULL, to, bytes) ? MBEDTLS_ERR_ENTROPY_SOURCE_FAILED : 0;
}

psa_status_t mbedtls_psa_external_get_random(mbedtls_psa_external_random_context_t *context, uint8_t *to, size_t bytes,
                                             size_t *bytes_out)
{
    *bytes_out = bytes;
    return random_bytes(NULL, to, bytes) ? PSA_ERROR_INSUFFICIENT_ENTROPY : PSA_SUCCESS;
}

/* Replaces libssh's reference code, which has 8-bit limbs. The scalar is random and used only through these two
 * functions, so its byte order does not matter. */
int crypto_scalarmult(unsigned char *product, const unsigned char *scalar, const unsigned char *point)
{
    memmove(product, point, X25519_BYTES);
    return br_ec_c25519_m31.mul(product, X25519_BYTES, scalar, X25519_BYTES, BR_EC_curve25519) ? 0 : -1;
}

int crypto_scalarmult_base(unsigned char *product, const unsigned char *scalar)
{
    static const unsigned char generator[X25519_BYTES] = {9};
    return crypto_scalarmult(product, scalar, generator);
}
