/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Device registers. */
#pragma once

#include <asm/irqflags.h>
#include <linux/types.h>

#include <shoal/registers.h>

#define SHOAL_REGISTER_ACCESS(suffix, type)                                                                            \
    static inline type __raw_read##suffix(const volatile void __iomem *address)                                        \
    {                                                                                                                  \
        shoal_poll();                                                                                                  \
        return host_register_read(address, sizeof(type));                                                              \
    }                                                                                                                  \
    static inline void __raw_write##suffix(type value, volatile void __iomem *address)                                 \
    {                                                                                                                  \
        host_register_write(address, sizeof(type), value);                                                             \
    }

SHOAL_REGISTER_ACCESS(b, u8)
SHOAL_REGISTER_ACCESS(w, u16)
SHOAL_REGISTER_ACCESS(l, u32)
SHOAL_REGISTER_ACCESS(q, u64)

u32 shoal_port_read(unsigned long port, u32 width);
void shoal_port_write(unsigned long port, u32 width, u32 value);
void __iomem *ioremap(phys_addr_t address, size_t bytes);
void __iomem *ioremap_wc(phys_addr_t address, size_t bytes);
void memcpy_fromio(void *to, const volatile void __iomem *from, size_t bytes);
void memcpy_toio(volatile void __iomem *to, const void *from, size_t bytes);
void memset_io(volatile void __iomem *to, int value, size_t bytes);

#define __raw_readb   __raw_readb
#define __raw_readw   __raw_readw
#define __raw_readl   __raw_readl
#define __raw_readq   __raw_readq
#define __raw_writeb  __raw_writeb
#define __raw_writew  __raw_writew
#define __raw_writel  __raw_writel
#define __raw_writeq  __raw_writeq
#define ioremap       ioremap
#define ioremap_wc    ioremap_wc
#define memcpy_fromio memcpy_fromio
#define memcpy_toio   memcpy_toio
#define memset_io     memset_io

#define __io_bw() barrier() /* a write to an uncached register follows all earlier stores */

#define inb(port)         ((u8)shoal_port_read(port, 1))
#define inw(port)         ((u16)shoal_port_read(port, 2))
#define inl(port)         shoal_port_read(port, 4)
#define outb(value, port) shoal_port_write(port, 1, value)
#define outw(value, port) shoal_port_write(port, 2, value)
#define outl(value, port) shoal_port_write(port, 4, value)

/* String accesses to ports are not supported: a driver that makes one fails the link. */
extern char shoal_has_no_string_io[];
#define PCI_IOBASE ((void __iomem *)shoal_has_no_string_io)

#include <asm-generic/io.h>
