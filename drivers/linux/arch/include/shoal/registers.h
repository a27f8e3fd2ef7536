/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* The part of host.h that nearly every file of Linux includes, so that a change to the rest recompiles little. */
#pragma once

/* One access of 1, 2, 4 or 8 bytes to an address from host_bar_map(), or to Linux's copy of the MSI-X table. */
uint64_t host_register_read(const volatile void *address, uint32_t width);
void host_register_write(volatile void *address, uint32_t width, uint64_t value);
