/* What the headers with the NICs' registers and commands expect of Linux's headers. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef uint8_t u8;
typedef int8_t s8;
typedef uint16_t u16, __le16, __be16;
typedef uint32_t u32, __le32, __be32;
typedef uint64_t u64, __le64;

#define __packed        __attribute__((packed))
#define __aligned(unit) __attribute__((aligned(unit)))
#define __counted_by(field)
#define __counted_by_le(field)
#define static_assert(condition, ...) _Static_assert(condition, #condition)

#define ETH_ALEN 6
