/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Nothing makes system calls, but the build checks that they have numbers. */
#define __ARCH_WANT_NEW_STAT
#define __ARCH_WANT_SYS_CLONE3

#include <asm-generic/unistd.h>
