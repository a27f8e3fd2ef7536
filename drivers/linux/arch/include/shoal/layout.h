/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
#pragma once

/* The process maps the heap at this distance from its bus address, so that both addresses are aligned alike. */
#define LINUX_HEAP_OFFSET 0x200000000000ul
