/* The width of the vector registers that the memory and string functions use.
 *
 * The choice is made once. It stays valid, because a task moves only between nodes with equal CPU features. */
#pragma once

#include <stdint.h>

/* 32 with AVX2, else 16, or 0 before the first long range. A program that must not use AVX defines it as 16. */
extern uint8_t shoal_vector_bytes;

__attribute__((cold)) void shoal_choose_vectors(void);

static inline __attribute__((always_inline)) uint8_t vector_bytes(void)
{
    return __atomic_load_n(&shoal_vector_bytes, __ATOMIC_RELAXED);
}
