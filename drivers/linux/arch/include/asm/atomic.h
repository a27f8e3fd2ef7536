/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Nothing interrupts a thread between two polls (irqflags.h), so plain C is atomic. */
#pragma once

#include <asm/barrier.h>
#include <asm/cmpxchg.h>
#include <linux/types.h>

#define shoal_fetch_op(v, op, i)                                                                                       \
    ({                                                                                                                 \
        __auto_type __counter = &(v)->counter;                                                                         \
        arch_xchg(__counter, READ_ONCE(*__counter) op(i));                                                             \
    })
#define shoal_op_return(v, op, i)                                                                                      \
    ({                                                                                                                 \
        __auto_type __operand = (i);                                                                                   \
        shoal_fetch_op(v, op, __operand) op __operand;                                                                 \
    })

#define arch_atomic_read(v)          READ_ONCE((v)->counter)
#define arch_atomic_set(v, i)        WRITE_ONCE((v)->counter, i)
#define arch_atomic_add_return(i, v) shoal_op_return(v, +, i)
#define arch_atomic_sub_return(i, v) shoal_op_return(v, -, i)
#define arch_atomic_fetch_add(i, v)  shoal_fetch_op(v, +, i)
#define arch_atomic_fetch_sub(i, v)  shoal_fetch_op(v, -, i)
#define arch_atomic_fetch_and(i, v)  shoal_fetch_op(v, &, i)
#define arch_atomic_fetch_or(i, v)   shoal_fetch_op(v, |, i)
#define arch_atomic_fetch_xor(i, v)  shoal_fetch_op(v, ^, i)
#define arch_atomic_add              arch_atomic_fetch_add
#define arch_atomic_sub              arch_atomic_fetch_sub
#define arch_atomic_and              arch_atomic_fetch_and
#define arch_atomic_or               arch_atomic_fetch_or
#define arch_atomic_xor              arch_atomic_fetch_xor

#define ATOMIC64_INIT            ATOMIC_INIT
#define arch_atomic64_read       arch_atomic_read
#define arch_atomic64_set        arch_atomic_set
#define arch_atomic64_add_return arch_atomic_add_return
#define arch_atomic64_sub_return arch_atomic_sub_return
#define arch_atomic64_fetch_add  arch_atomic_fetch_add
#define arch_atomic64_fetch_sub  arch_atomic_fetch_sub
#define arch_atomic64_fetch_and  arch_atomic_fetch_and
#define arch_atomic64_fetch_or   arch_atomic_fetch_or
#define arch_atomic64_fetch_xor  arch_atomic_fetch_xor
#define arch_atomic64_add        arch_atomic_add
#define arch_atomic64_sub        arch_atomic_sub
#define arch_atomic64_and        arch_atomic_and
#define arch_atomic64_or         arch_atomic_or
#define arch_atomic64_xor        arch_atomic_xor
