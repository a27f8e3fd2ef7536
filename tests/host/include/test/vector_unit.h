/* Gives lib/seal the host's vector unit. */
#pragma once

#include <seal/cipher.h>

static inline bool host_vectors_begin(void)
{
    return __builtin_cpu_supports("avx2");
}

static inline void host_vectors_end(void) {}

/* Returns whether AES can be tested on this host. */
static inline bool use_host_vectors(void)
{
    static const struct seal_vector_unit unit = {host_vectors_begin, seal_chacha20_avx2, host_vectors_end};
    seal_use_vector_unit(&unit);
    return seal_has_aes();
}
