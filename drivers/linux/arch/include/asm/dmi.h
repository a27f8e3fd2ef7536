/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux reads a copy of the machine's SMBIOS table (kernel/firmware.c), at virtual addresses. */
#pragma once

#include <linux/io.h>
#include <linux/slab.h>

extern u8 shoal_smbios_entry[];

#define SMBIOS_ENTRY_POINT_SCAN_START   shoal_smbios_entry
#define dmi_remap(address, bytes)       ((void *)(address))
#define dmi_early_remap                 dmi_remap
#define dmi_unmap(address)              ((void)0)
#define dmi_early_unmap(address, bytes) ((void)(bytes))
#define dmi_alloc(bytes)                kzalloc(bytes, GFP_KERNEL)
