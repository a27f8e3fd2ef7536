/* Firmware's memory ranges, which may overlap and come in any order. Pure. */
#pragma once

#include <abi/boot_info.h>

/* Writes them sorted, disjoint and merged. Where ranges overlap, the kind that allows the least wins. No range may wrap
 * around. Returns the count, which is below 2 * `count`; what exceeds `room` is left out. */
uint32_t memory_ranges_resolve(const struct boot_memory *ranges, uint32_t count, struct boot_memory *out,
                               uint32_t room);
