/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* x86 keeps loads in order and stores in order, and Linux maps no register with write-combining. */
#pragma once

#define mb()  asm volatile("mfence" ::: "memory")
#define rmb() barrier()
#define wmb() barrier()

#include <asm-generic/barrier.h>
