/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Each access to a register is one plain move, which every hypervisor can emulate. The models of NICs in
 * tests/linux_drivers replace this file. */
#include "linux_process.h"

#define READ(type)                                                                                                     \
    ({                                                                                                                 \
        type result;                                                                                                   \
        __asm__ volatile("mov %1, %0" : "=r"(result) : "m"(*(const volatile type *)address));                          \
        result;                                                                                                        \
    })
#define WRITE(type) __asm__ volatile("mov %1, %0" : "=m"(*(volatile type *)address) : "r"((type)value))

uint64_t host_register_read(const volatile void *address, uint32_t width)
{
    if (width == 4)
        return READ(uint32_t);
    if (width == 8)
        return READ(uint64_t);
    return width == 2 ? READ(uint16_t) : READ(uint8_t);
}

void host_register_write(volatile void *address, uint32_t width, uint64_t value)
{
    if (width == 4)
        WRITE(uint32_t);
    else if (width == 8)
        WRITE(uint64_t);
    else if (width == 2)
        WRITE(uint16_t);
    else
        WRITE(uint8_t);
}
