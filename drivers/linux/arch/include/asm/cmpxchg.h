/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* See atomic.h. */
#pragma once

#include <linux/compiler.h>
#include <linux/irqflags.h>

#define arch_xchg(pointer, value)                                                                                      \
    ({                                                                                                                 \
        __auto_type __place = (pointer);                                                                               \
        typeof(*__place) __stored = (value);                                                                           \
        barrier();                                                                                                     \
        typeof(*__place) __found = *__place;                                                                           \
        *__place = __stored;                                                                                           \
        barrier();                                                                                                     \
        __found;                                                                                                       \
    })

#define arch_cmpxchg(pointer, expected, value)                                                                         \
    ({                                                                                                                 \
        __auto_type __place = (pointer);                                                                               \
        typeof(*__place) __expected = (expected), __stored = (value);                                                  \
        barrier();                                                                                                     \
        typeof(*__place) __found = *__place;                                                                           \
        if (__found == __expected)                                                                                     \
            *__place = __stored;                                                                                       \
        barrier();                                                                                                     \
        __found;                                                                                                       \
    })

#define arch_cmpxchg_local   arch_cmpxchg
#define arch_cmpxchg64       arch_cmpxchg
#define arch_cmpxchg64_local arch_cmpxchg
