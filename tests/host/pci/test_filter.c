/* What a driver can change in a function whose every configuration bit is writable. */
#include "pci.h"

#include <test/check.h>

enum { POWER = 0x40, MSI = 0x58, VENDOR = 0x68, MSIX = 0xa0, EXPRESS = 0xac, ERRORS = 0x100, SR_IOV = 0x180 };

static const uint32_t firmware[1024] = {[PCI_COMMAND / 4] = PCI_COMMAND_NO_INTX | PCI_COMMAND_MEMORY,
                                        [PCI_BAR0 / 4] = 0xe0000000,
                                        [MSI / 4] = MSI_64_BIT << 16,
                                        [EXPRESS / 4 + 2] = 0x20,
                                        [ERRORS / 4] = SR_IOV << 20 | 1,
                                        [SR_IOV / 4] = 0x10};
static uint8_t space[sizeof firmware];
static struct device device;

uint32_t pci_read(uint32_t address, uint32_t offset, uint32_t width)
{
    uint32_t value = 0;
    memcpy(&value, space + offset, width);
    return value;
}

void pci_write(uint32_t address, uint32_t offset, uint32_t width, uint32_t value)
{
    memcpy(space + offset, &value, width);
}

uint32_t pci_capability(uint32_t address, uint8_t id)
{
    static const uint8_t offsets[256] = {
        [PCI_CAP_POWER] = POWER, [PCI_CAP_MSI] = MSI, [0x11] = MSIX, [PCI_CAP_EXPRESS] = EXPRESS};
    return offsets[id];
}

void device_decode_memory(struct device *d)
{
    space[PCI_COMMAND] |= PCI_COMMAND_MEMORY;
}

void pci_note_use(struct device *d) {}
void pci_keep_link_active(uint32_t address) {}

/* The bits of a 32-bit register that some write changes. */
static uint32_t changeable(uint32_t offset)
{
    uint32_t changed = 0;
    for (uint32_t width = 1; width <= 4; width *= 2) {
        for (uint32_t at = offset; at < offset + 4; at += width) {
            device_config_write(&device, at, width, ~pci_read(0, at, width));
            changed |= pci_read(0, offset, 4) ^ firmware[offset / 4];
            memcpy(space, firmware, sizeof space);
        }
    }
    return changed;
}

static void test_the_kernel_keeps_addresses_interrupts_and_resets(void)
{
    static const uint32_t kept[][2] = {{PCI_BAR0, POWER + 8}, {MSI, VENDOR}, {MSIX, EXPRESS}, {SR_IOV, SR_IOV + 64}};
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        for (uint32_t offset = kept[i][0]; offset < kept[i][1]; offset += 4)
            CHECK_EQUAL(changeable(offset), 0);
    CHECK_EQUAL(changeable(PCI_COMMAND), 0xffff0154);
    CHECK_EQUAL(changeable(0x0c), 0xffff);
    CHECK_EQUAL(changeable(EXPRESS + 8), ~0x82e0u);
    CHECK_EQUAL(changeable(EXPRESS + 0x10), ~3u);
}

static void test_a_driver_has_the_rest(void)
{
    CHECK_EQUAL(changeable(VENDOR) & changeable(EXPRESS + 0x28) & changeable(ERRORS + 4) & changeable(0x70c), ~0u);
}

static void test_what_a_chip_reset_cleared_comes_back(void)
{
    memset(space, 0, sizeof space);
    CHECK_EQUAL(device_config_write(&device, PCI_COMMAND, 2, PCI_COMMAND_MASTER), E_OK);
    CHECK_EQUAL(device_config_write(&device, EXPRESS + 8, 2, 0), E_OK);
    CHECK_EQUAL(pci_read(0, PCI_COMMAND, 2), PCI_COMMAND_MASTER | PCI_COMMAND_MEMORY);
    CHECK_EQUAL(pci_read(0, PCI_BAR0, 4), 0xe0000000);
    CHECK_EQUAL(pci_read(0, EXPRESS + 8, 2), 0x20);
}

int main(void)
{
    memcpy(space, firmware, sizeof space);
    pci_remember(&device);
    RUN(test_the_kernel_keeps_addresses_interrupts_and_resets);
    RUN(test_a_driver_has_the_rest);
    RUN(test_what_a_chip_reset_cleared_comes_back);
    return 0;
}
