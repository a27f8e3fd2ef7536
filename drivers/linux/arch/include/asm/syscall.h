/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Nothing makes system calls, and the link drops the code that would. */
#pragma once

#include <asm-generic/syscall.h>
