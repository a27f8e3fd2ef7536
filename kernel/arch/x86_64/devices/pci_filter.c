/* Configuration writes by drivers.
 *
 * A driver may change how its function works. It may not change where the function answers, where its interrupts go,
 * or whose DMA it seems to make. So the kernel keeps the BARs, the MSI registers, resets, power states, and the
 * capabilities that resize BARs, add functions or bypass the IOMMU.
 *
 * A driver can reset its chip through the chip's own registers, which may clear the configuration. Each write to the
 * command register therefore puts back the BARs, and each write to Device Control the payload size. */
#include "pci.h"

enum { HEADER_BYTES = 0x40, EXTENDED_FIRST = 0x100, EXTENDED_MAX = 480, CACHE_LINE = 0x0c };
enum { CAP_MSIX = 0x11, CAP_ADVANCED = 0x13, DEVICE_CONTROL = 8, LINK_CONTROL = 0x10 };
enum { COMMAND_FREE = 0x154 /* bus mastering, write-and-invalidate, and reporting errors */ };
enum { PAYLOAD_SIZE = 0xe0, PHANTOM_FUNCTIONS = 0x200, FUNCTION_RESET = 0x8000, LINK_POWER_SAVING = 3 };

void pci_remember(struct device *d)
{
    const uint32_t express = pci_capability(d->pci_address, PCI_CAP_EXPRESS);
    for (uint32_t n = 0; n < DEVICE_BARS; n++)
        d->assigned.bars[n] = pci_read(d->pci_address, PCI_BAR0 + 4 * n, 4);
    d->assigned.payload_size = express ? pci_read(d->pci_address, express + DEVICE_CONTROL, 2) & PAYLOAD_SIZE : 0;
}

static bool is_within(uint32_t offset, uint32_t capability, uint32_t bytes)
{
    return capability && offset - capability < bytes;
}

static bool is_kept_extended(uint32_t address, uint32_t offset)
{
    /* The lengths of access control, address translation, SR-IOV, multicast, page requests, resizable BARs, PASIDs
     * and the resizable BARs of virtual functions. */
    static const uint8_t bytes[] = {[0x0d] = 8,  [0x0f] = 8,  [0x10] = 64, [0x12] = 48,
                                    [0x13] = 16, [0x15] = 52, [0x1b] = 8,  [0x24] = 52};
    for (uint32_t at = EXTENDED_FIRST, n = 0; at >= EXTENDED_FIRST && n < EXTENDED_MAX; n++) {
        const uint32_t header = pci_read(address, at, 4), id = header & 0xffff;
        if (id < sizeof bytes && is_within(offset, at, bytes[id]))
            return true;
        at = header >> 20 & ~3u;
    }
    return false;
}

static bool is_kept(uint32_t address, uint32_t offset, uint32_t width)
{
    if (offset < HEADER_BYTES)
        return offset != PCI_STATUS && (offset < CACHE_LINE || offset + width > PCI_HEADER);
    if (offset >= EXTENDED_FIRST)
        return is_kept_extended(address, offset);
    const uint32_t msi = pci_capability(address, PCI_CAP_MSI), flags = pci_read(address, msi + 2, 2);
    return is_within(offset, msi, 12 + (flags & MSI_64_BIT ? 4 : 0) + (flags & MSI_MASKABLE ? 8 : 0)) ||
           is_within(offset, pci_capability(address, CAP_MSIX), 12) ||
           is_within(offset, pci_capability(address, PCI_CAP_POWER), 8) ||
           is_within(offset, pci_capability(address, CAP_ADVANCED), 8);
}

static void write_command(struct device *d, uint32_t value)
{
    const uint32_t address = d->pci_address;
    pci_note_use(d);
    for (uint32_t n = 0; n < DEVICE_BARS; n++)
        if (pci_read(address, PCI_BAR0 + 4 * n, 4) != d->assigned.bars[n])
            pci_write(address, PCI_BAR0 + 4 * n, 4, d->assigned.bars[n]);
    device_decode_memory(d);
    pci_keep_link_active(address);
    pci_write(address, PCI_COMMAND, 2, (pci_read(address, PCI_COMMAND, 2) & ~COMMAND_FREE) | (value & COMMAND_FREE));
}

err_t device_config_write(struct device *d, uint32_t offset, uint32_t width, uint32_t value)
{
    if (offset == PCI_COMMAND) {
        write_command(d, value);
        return E_OK;
    }
    /* A function that is being reset does not show its capabilities. */
    if (pci_read(d->pci_address, PCI_COMMAND, 4) == UINT32_MAX || is_kept(d->pci_address, offset, width))
        return E_ACCESS;
    const uint32_t express = pci_capability(d->pci_address, PCI_CAP_EXPRESS), shift = offset % 4 * 8;
    uint32_t word = value << shift;
    if (express && is_within(offset, express + DEVICE_CONTROL, 2))
        word = (word & ~(PAYLOAD_SIZE | PHANTOM_FUNCTIONS | FUNCTION_RESET)) | d->assigned.payload_size;
    if (express && offset == express + LINK_CONTROL)
        word &= ~LINK_POWER_SAVING;
    pci_write(d->pci_address, offset, width, word >> shift);
    return E_OK;
}
