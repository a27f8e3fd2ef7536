/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#include <asm-generic/nommu_context.h>
