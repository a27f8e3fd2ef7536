/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* x86 keeps loads in order and stores in order, except for stores to registers that are mapped with write-combining. */
#pragma once

#define mb()  asm volatile("mfence" ::: "memory")
#define rmb() barrier()
#define wmb() asm volatile("sfence" ::: "memory")

#define dma_wmb() barrier()

#include <asm-generic/barrier.h>
