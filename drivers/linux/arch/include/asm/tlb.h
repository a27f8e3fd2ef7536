/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#include <linux/pagemap.h>

#include <asm-generic/tlb.h>
