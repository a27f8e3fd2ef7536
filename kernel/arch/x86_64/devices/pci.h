/* PCI functions: configuration space, finding them, their MSI-X tables. An address is segment << 16 | bus << 8 |
 * device << 3 | function. */
#pragma once

#include <kernel/device.h>

enum {
    PCI_VENDOR = 0x00,
    PCI_DEVICE = 0x02,
    PCI_COMMAND = 0x04,
    PCI_STATUS = 0x06,
    PCI_REVISION = 0x08,
    PCI_INTERFACE = 0x09,
    PCI_SUBCLASS = 0x0a,
    PCI_CLASS = 0x0b,
    PCI_HEADER = 0x0e,
    PCI_BAR0 = 0x10,
    PCI_SECONDARY_BUS = 0x19,
    PCI_SUBORDINATE_BUS = 0x1a,
    PCI_SUBSYSTEM_VENDOR = 0x2c,
    PCI_SUBSYSTEM = 0x2e,
    PCI_CAPABILITIES = 0x34,
    PCI_INTERRUPT_LINE = 0x3c,
    PCI_INTERRUPT_PIN = 0x3d
};
enum { PCI_CAP_POWER = 1, PCI_CAP_MSI = 5, PCI_CAP_EXPRESS = 0x10 };

#define PCI_COMMAND_IO          0x001u
#define PCI_COMMAND_MEMORY      0x002u
#define PCI_COMMAND_MASTER      0x004u
#define PCI_COMMAND_NO_INTX     0x400u
#define PCI_STATUS_INTERRUPT    0x08u
#define PCI_STATUS_CAPABILITIES 0x10u
#define MSI_ENABLE              1u
#define MSI_64_BIT              0x80u
#define MSI_MASKABLE            0x100u
#define MSIX_ENABLE             0x8000u
#define MSI_ADDRESS             0xfee00000u

uint32_t pci_read(uint32_t address, uint32_t offset, uint32_t width);
void pci_write(uint32_t address, uint32_t offset, uint32_t width, uint32_t value);
/* Sets or clears bits of a 16-bit register. */
void pci_change(uint32_t address, uint32_t offset, uint32_t bits, bool set);
/* Offset of a capability; 0: it has none. */
uint32_t pci_capability(uint32_t address, uint8_t id);
/* Turns link power management (ASPM) off. Several NICs and NVMe drives hang with it. */
void pci_keep_link_active(uint32_t address);

/* Calls found() for every endpoint of every bus and segment, with its struct device's alias_bridge and the bridge
 * directly above it. Bridges are opened for memory, I/O and bus masters below them. */
typedef void pci_found(uint32_t address, uint32_t alias_bridge, uint32_t bridge);
void pci_scan(pci_found *found);
/* At boot: notes what a reset needs. `bridge` is the one directly above the function; 0: none. */
void pci_reset_prepare(struct device *d, uint32_t bridge);
/* Wakes the function for a driver, and makes it due for a reset when that ends. No reset may be in progress. */
void pci_note_use(struct device *d);
/* Begins a reset, if the function was used and has one. device_reset_advance() completes it. */
void pci_reset_begin(struct device *d);
/* Notes the settings of the firmware that device_config_write() restores. */
void pci_remember(struct device *d);
/* Fills in what a Device says about a function. */
void pci_describe(uint32_t address, struct device *d);
