/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Maps and reaches the function's registers. */
#include <linux/unaligned.h>
#include <shoal/internal.h>

static bool is_msix_table(phys_addr_t address, size_t bytes)
{
    u32 table;
    if (!shoal_function->msix_cap || bytes > HOST_VECTORS * PCI_MSIX_ENTRY_SIZE)
        return false;
    pci_read_config_dword(shoal_function, shoal_function->msix_cap + PCI_MSIX_TABLE, &table);
    return address == pci_resource_start(shoal_function, table & PCI_MSIX_TABLE_BIR) + (table & PCI_MSIX_TABLE_OFFSET);
}

/* A mapping lasts as long as the process. Shoal's kernel owns the MSI-X table, so Linux gets one in memory. */
static void __iomem *map(phys_addr_t address, size_t bytes, bool combines_writes)
{
    static u8 msix_table[HOST_VECTORS * PCI_MSIX_ENTRY_SIZE] __aligned(8);
    static void *mapped[PCI_STD_NUM_BARS];
    struct resource wanted = DEFINE_RES_MEM(address, bytes);
    if (!shoal_function)
        return NULL;
    if (is_msix_table(address, bytes))
        return msix_table;
    for (int bar = 0; bar < PCI_STD_NUM_BARS; bar++) {
        struct resource *range = pci_resource_n(shoal_function, bar);
        if (!resource_contains(range, &wanted))
            continue;
        /* A BAR has one kind of mapping, so writes are combined only if the driver asks that for all of it. */
        if (!mapped[bar])
            mapped[bar] = host_bar_map(bar, combines_writes && bytes == resource_size(range) &&
                                                (range->flags & IORESOURCE_PREFETCH));
        return mapped[bar] ? mapped[bar] + (address - (range->start & PAGE_MASK)) : NULL;
    }
    return NULL;
}

void __iomem *ioremap(phys_addr_t address, size_t bytes)
{
    return map(address, bytes, false);
}

void __iomem *ioremap_wc(phys_addr_t address, size_t bytes)
{
    return map(address, bytes, true);
}

u32 shoal_port_read(unsigned long port, u32 width)
{
    shoal_poll();
    return host_port_read(port - pci_resource_start(shoal_function, 0), width);
}

void shoal_port_write(unsigned long port, u32 width, u32 value)
{
    host_port_write(port - pci_resource_start(shoal_function, 0), width, value);
}

/* Many devices take only aligned 32-bit accesses, which memcpy does not promise. */
static size_t width_at(const volatile void __iomem *address, size_t bytes)
{
    return bytes >= 4 && IS_ALIGNED((long)address, 4) ? 4 : 1;
}

void memcpy_fromio(void *to, const volatile void __iomem *from, size_t bytes)
{
    for (size_t at = 0, width; at < bytes; at += width) {
        width = width_at(from + at, bytes - at);
        if (width == 4)
            put_unaligned_le32(readl(from + at), (u8 *)to + at);
        else
            ((u8 *)to)[at] = readb(from + at);
    }
}

void memcpy_toio(volatile void __iomem *to, const void *from, size_t bytes)
{
    for (size_t at = 0, width; at < bytes; at += width) {
        width = width_at(to + at, bytes - at);
        if (width == 4)
            writel(get_unaligned_le32((const u8 *)from + at), to + at);
        else
            writeb(((const u8 *)from)[at], to + at);
    }
}

void memset_io(volatile void __iomem *to, int value, size_t bytes)
{
    const u32 pattern = (u8)value * 0x01010101u;
    for (size_t at = 0, width; at < bytes; at += width) {
        width = width_at(to + at, bytes - at);
        memcpy_toio(to + at, &pattern, width);
    }
}
