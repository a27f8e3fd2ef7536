/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* A PCI bus with one function on it. The function keeps its real address, since drivers use its number.
 *
 * Configuration accesses go to the device, with two exceptions. Sizing a BAR is emulated, and the MSI-X table seems to
 * have at most HOST_VECTORS entries. */
#include <linux/dma-direct.h>
#include <linux/memblock.h>
#include <shoal/internal.h>

struct pci_dev *shoal_function;

static u16 location;
static unsigned long being_sized; /* the BARs to which Linux has last written all ones */

static bool is_bar(int offset)
{
    return offset >= PCI_BASE_ADDRESS_0 && offset <= PCI_BASE_ADDRESS_5;
}

static u32 read_bar(int offset)
{
    const u32 bar = (offset - PCI_BASE_ADDRESS_0) / 4, value = host_config_read(offset, 4);
    const u32 type = PCI_BASE_ADDRESS_SPACE | PCI_BASE_ADDRESS_MEM_TYPE_MASK;
    if (bar > 0 && host_bar_bytes(bar - 1) && (host_config_read(offset - 4, 4) & type) == PCI_BASE_ADDRESS_MEM_TYPE_64)
        return test_bit(bar, &being_sized) ? upper_32_bits(-host_bar_bytes(bar - 1)) : value;
    if (!host_bar_bytes(bar))
        return 0;
    return test_bit(bar, &being_sized) ? value | lower_32_bits(-host_bar_bytes(bar)) : value;
}

static bool is_control_of(int capability, int offset)
{
    return capability && offset == capability + PCI_CAP_FLAGS;
}

static int read_config(struct pci_bus *bus, unsigned int devfn, int offset, int width, u32 *value)
{
    if (PCI_DEVID(bus->number, devfn) != location)
        return PCIBIOS_DEVICE_NOT_FOUND;
    shoal_poll();
    if (is_bar(offset) && width == 4)
        *value = read_bar(offset);
    else
        *value = offset == PCI_ROM_ADDRESS ? 0 : host_config_read(offset, width);
    if (shoal_function && is_control_of(shoal_function->msix_cap, offset) &&
        (*value & PCI_MSIX_FLAGS_QSIZE) >= HOST_VECTORS)
        *value = (*value & ~PCI_MSIX_FLAGS_QSIZE) | (HOST_VECTORS - 1);
    return PCIBIOS_SUCCESSFUL;
}

static bool enables_messages(int offset, u32 value)
{
    if (is_control_of(shoal_function->msix_cap, offset))
        return value & PCI_MSIX_FLAGS_ENABLE;
    return is_control_of(shoal_function->msi_cap, offset) && (value & PCI_MSI_FLAGS_ENABLE);
}

static int write_config(struct pci_bus *bus, unsigned int devfn, int offset, int width, u32 value)
{
    if (PCI_DEVID(bus->number, devfn) != location)
        return PCIBIOS_DEVICE_NOT_FOUND;
    if (is_bar(offset))
        __assign_bit((offset - PCI_BASE_ADDRESS_0) / 4, &being_sized, value == U32_MAX);
    if (shoal_function && enables_messages(offset, value))
        shoal_reroute_messages();
    else
        host_config_write(offset, width, value);
    return PCIBIOS_SUCCESSFUL;
}

/* The link redirects this function here. Linux's own accepts every 32-bit mask, since it expects memory below 4 GiB. A
 * driver that is refused may switch its device to longer addresses, as megaraid_sas does. */
typeof(dma_direct_supported) __wrap_dma_direct_supported;

int __wrap_dma_direct_supported(struct device *device, u64 mask)
{
    return mask >= PFN_PHYS(max_pfn) - 1;
}

/* The link redirects this function too. Linux has SR-IOV so that its drivers serve a virtual function that a hypervisor
 * passes in. It must create none, and Shoal's kernel keeps that capability's registers. */
int __wrap_pci_iov_init(struct pci_dev *function);

int __wrap_pci_iov_init(struct pci_dev *function)
{
    return -ENODEV;
}

/* The parameter `new_id=DRIVER,VENDOR:DEVICE` names a model that a driver handles, but has left out of its table. */
static char new_id[64];

static int __init take_new_id(char *value)
{
    strscpy(new_id, value);
    return true;
}
__setup("new_id=", take_new_id);

static int knows_function(struct device_driver *driver, void *unused)
{
    const u16 vendor = shoal_function->vendor, device = shoal_function->device;
    char id[sizeof new_id];
    snprintf(id, sizeof id, "%s,%04x:%04x", driver->name, vendor, device);
    if (strcmp(id, new_id) == 0)
        return pci_add_dynid(to_pci_driver(driver), vendor, device, PCI_ANY_ID, PCI_ANY_ID, 0, 0, 0) == 0;
    return pci_match_id(to_pci_driver(driver)->id_table, shoal_function) != NULL;
}

static long probe(void *unused)
{
    static struct pci_ops operations = {.read = read_config, .write = write_config};
    LIST_HEAD(windows);
    pci_add_resource(&windows, &ioport_resource);
    pci_add_resource(&windows, &iomem_resource);
    struct pci_bus *bus = pci_create_root_bus(NULL, PCI_BUS_NUM(location), &operations, NULL, &windows);
    shoal_function = bus ? pci_scan_single_device(bus, location & 0xff) : NULL;
    if (!shoal_function)
        return LINUX_PROBE_FAILED;
    if (!bus_for_each_drv(&pci_bus_type, NULL, NULL, knows_function))
        return LINUX_UNKNOWN_DEVICE;
    shoal_function->irq = SHOAL_PIN_IRQ;
    shoal_function->dev_flags |= PCI_DEV_FLAGS_NO_D3 | PCI_DEV_FLAGS_NO_FLR_RESET | PCI_DEV_FLAGS_NO_PM_RESET;
    pci_bus_claim_resources(bus);
    console_loglevel = LOGLEVEL_INFO + 1; /* what follows is about the device */
    pci_bus_add_devices(bus);
    wait_for_device_probe();
    return shoal_function->driver ? LINUX_BOUND : LINUX_PROBE_FAILED;
}

enum linux_probe linux_probe(u16 where)
{
    location = where;
    return shoal_call(probe, NULL);
}
