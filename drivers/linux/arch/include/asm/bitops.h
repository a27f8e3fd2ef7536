/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Bit searches use the processor's instructions. */
#pragma once

#include <asm/barrier.h>
#include <linux/irqflags.h>

#include <asm-generic/bitops/builtin-__ffs.h>
#include <asm-generic/bitops/builtin-__fls.h>
#include <asm-generic/bitops/builtin-ffs.h>
#include <asm-generic/bitops/builtin-fls.h>
#include <asm-generic/bitops/ffz.h>
#include <asm-generic/bitops/fls64.h>
#include <asm-generic/bitops/hweight.h>
#include <asm-generic/bitops/sched.h>

#include <asm-generic/bitops/atomic.h>
#include <asm-generic/bitops/lock.h>
#include <asm-generic/bitops/non-atomic.h>

#include <asm-generic/bitops/ext2-atomic.h>
#include <asm-generic/bitops/le.h>
