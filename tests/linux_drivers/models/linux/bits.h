/* See types.h. */
#pragma once

#define BIT(n)             (1u << (n))
#define BIT_ULL(n)         (1ull << (n))
#define GENMASK(high, low) ((~0u << (low)) & (~0u >> (31 - (high))))
#define ICE_M(mask, shift) ((mask##U) << (shift))
