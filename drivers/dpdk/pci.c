/* DPDK's PCI bus, with the one device of this process on it. */
#include "adapter.h"

#include <bus_pci_driver.h>
#include <errno.h>
#include <os/log.h>
#include <os/syscall.h>
#include <string.h>

enum { CONFIG_BYTES = 4096, EXTENDED_CAPABILITIES = 0x100, CONFIG_BARS = 0x10, BAR_PREFETCHABLE = 8 };

static TAILQ_HEAD(, rte_pci_driver) drivers = TAILQ_HEAD_INITIALIZER(drivers);

void rte_pci_register(struct rte_pci_driver *driver)
{
    TAILQ_INSERT_TAIL(&drivers, driver, next);
}

/* The manifests match by vendor and device alone, and manifest.py checks that the tables ask for no more. */
static struct rte_pci_driver *driver_for(const struct rte_pci_id *wanted)
{
    for (struct rte_pci_driver *driver = TAILQ_FIRST(&drivers); driver; driver = TAILQ_NEXT(driver, next))
        for (const struct rte_pci_id *id = driver->id_table; id->vendor_id; id++)
            if (id->vendor_id == wanted->vendor_id && id->device_id == wanted->device_id)
                return driver;
    return NULL;
}

int rte_pci_map_device(struct rte_pci_device *device)
{
    for (uint32_t bar = 0; bar < DEVICE_BARS; bar++) {
        struct os_memory memory;
        if (dpdk_driver->info.bar_bytes[bar] == 0 || device->mem_resource[bar].addr)
            continue;
        const bool combines = (device->driver->drv_flags & RTE_PCI_DRV_WC_ACTIVATE) &&
                              (driver_config(dpdk_driver, CONFIG_BARS + 4 * bar, 4) & BAR_PREFETCHABLE);
        err_t err = (combines ? driver_bar_combining : driver_bar)(dpdk_driver, bar, &memory);
        if (err != E_OK) {
            os_log_error("%s: cannot map BAR %u: %s", dpdk_driver->name, bar, os_error_text(err));
            return -EIO;
        }
        device->mem_resource[bar] = (struct rte_mem_resource){.addr = memory.at, .len = memory.bytes};
    }
    return 0;
}

/* The mappings end with the process. */
void rte_pci_unmap_device(struct rte_pci_device *device) {}

/* The kernel offers the ports of BAR 0 only. */
int rte_pci_ioport_map(struct rte_pci_device *device, int bar, struct rte_pci_ioport *ports)
{
    *ports = (struct rte_pci_ioport){.dev = device};
    return bar == 0 && dpdk_driver->info.port_count > 0 ? 0 : -1;
}

int rte_pci_ioport_unmap(struct rte_pci_ioport *ports)
{
    return 0;
}

static size_t port_width(size_t bytes_left)
{
    if (bytes_left >= 4)
        return 4;
    return bytes_left >= 2 ? 2 : 1;
}

static uint32_t access_port(uint64_t operation, size_t port, size_t width, uint32_t value)
{
    struct sys_result result = os_control(dpdk_driver->device, operation, port, width, value, 0);
    if (result.err != E_OK)
        dpdk_unsupported("an I/O port that the device does not have");
    return (uint32_t)result.value;
}

void rte_pci_ioport_read(struct rte_pci_ioport *ports, void *data, size_t bytes, off_t offset)
{
    for (size_t at = 0, width; at < bytes; at += width) {
        width = port_width(bytes - at);
        const uint32_t value = access_port(OP_DEVICE_PORT_READ, (size_t)offset + at, width, 0);
        memcpy((uint8_t *)data + at, &value, width);
    }
}

void rte_pci_ioport_write(struct rte_pci_ioport *ports, const void *data, size_t bytes, off_t offset)
{
    for (size_t at = 0, width; at < bytes; at += width) {
        uint32_t value = 0;
        width = port_width(bytes - at);
        memcpy(&value, (const uint8_t *)data + at, width);
        access_port(OP_DEVICE_PORT_WRITE, (size_t)offset + at, width, value);
    }
}

int rte_pci_read_config(const struct rte_pci_device *device, void *buffer, size_t bytes, off_t offset)
{
    if (offset < 0 || bytes > CONFIG_BYTES || (size_t)offset > CONFIG_BYTES - bytes)
        return -1;
    for (size_t i = 0; i < bytes; i++) {
        uint32_t at = (uint32_t)(offset + i);
        ((uint8_t *)buffer)[i] = (uint8_t)(driver_config(dpdk_driver, at & ~3u, 4) >> at % 4 * 8);
    }
    return (int)bytes;
}

/* Configuration space belongs to the kernel. The drivers go on without the write. */
int rte_pci_write_config(const struct rte_pci_device *device, const void *buffer, size_t bytes, off_t offset)
{
    os_log_warning("%s: unsupported request: a write to PCI configuration space at 0x%x", dpdk_driver->name,
                   (unsigned)offset);
    return -1;
}

off_t rte_pci_find_ext_capability(struct rte_pci_device *device, uint32_t wanted)
{
    uint32_t at = EXTENDED_CAPABILITIES;
    for (uint32_t n = 0; at >= EXTENDED_CAPABILITIES && n < CONFIG_BYTES / 8; n++) {
        uint32_t header = driver_config(dpdk_driver, at, 4);
        if (header == 0 || header == UINT32_MAX)
            break;
        if (RTE_PCI_EXT_CAP_ID(header) == wanted)
            return at;
        at = RTE_PCI_EXT_CAP_NEXT(header);
    }
    return 0;
}

void dpdk_pci_allow_dma(void)
{
    static bool allowed;
    if (!allowed && driver_enable(dpdk_driver) != E_OK)
        driver_restart(dpdk_driver, "bus mastering cannot be enabled");
    allowed = true;
}

static void describe(struct rte_pci_device *device, const struct device_info *info)
{
    *device = (struct rte_pci_device){
        .device = {.name = device->name},
        .addr = {info->location >> 16, info->location >> 8 & 0xff, info->location >> 3 & 0x1f, info->location & 7},
        .id = {(uint32_t)(info->class_code << 16 | info->subclass << 8 | info->interface), info->vendor, info->device,
               info->subsystem_vendor, info->subsystem_device},
        .kdrv = RTE_PCI_KDRV_VFIO};
    snprintf(device->name, sizeof device->name, PCI_PRI_FMT, device->addr.domain, device->addr.bus, device->addr.devid,
             device->addr.function);
}

int dpdk_pci_probe(void)
{
    static struct rte_pci_device device;
    describe(&device, &dpdk_driver->info);
    device.driver = driver_for(&device.id);
    if (!device.driver)
        driver_unused(LOG_SEVERITY_WARNING, "the driver does not list this device");
    int error = rte_pci_map_device(&device);
    if (error != 0)
        return error;
    err_t err = dpdk_control_start(&device);
    if (err != E_OK) {
        os_log_error("%s: cannot set up interrupts: %s", dpdk_driver->name, os_error_text(err));
        return -EIO;
    }
    error = device.driver->probe(device.driver, &device);
    if (error == 0)
        device.device.driver = &device.driver->driver;
    return error;
}
