/* SATA disks on an AHCI controller. */
#include "sata_disk.h"

#include <base/try.h>
#include <driver/power.h>
#include <os/log.h>

enum {
    ABAR = 5,
    CAP = 0x00,
    GHC = 0x04,
    IS = 0x08,
    PI = 0x0c,
    CAP2 = 0x24,
    BOHC = 0x28,
    PORTS = 0x100,
    PORT_BYTES = 0x80
};
enum { GHC_RESET = 1, GHC_INTERRUPTS = 2, CAP2_HANDOFF = 1, BOHC_FIRMWARE = 1, BOHC_OS = 2 };
enum { CAP_NCQ = 1 << 30, CAP_LAST_TAG_SHIFT = 8, CONFIG_VENDOR = 0, VENDOR_ATI = 0x1002 };
enum { PORTS_MAX = 32, HANDOFF_MS = 2000, RESET_MS = 1000, DETECT_US = 50000, STANDBY_MS = 30000 };
enum { TRANSFER_BYTES = 512 << 10 }; /* some SSDs fail with more than 1,024 sectors */

#define GHC_AHCI   (1u << 31)
#define CAP_64_BIT (1u << 31)

static struct driver *self;
static struct registers regs;
static struct port ports[PORTS_MAX];
static struct sata_disk disks[PORTS_MAX];
static struct block_hardware units[PORTS_MAX];
static uint32_t port_count, disk_count;

/* Without STANDBY IMMEDIATE a hard disk retracts its heads in an emergency, and an SSD counts a power loss. */
static void stop_disks(void)
{
    for (struct sata_disk *disk = disks; disk < disks + disk_count; disk++) {
        if (!disk->unit->sectors)
            continue;
        port_await(disk->port, POWER_NOTICE_MS);
        if (!disk->port->in_flight)
            port_issue(disk->port, &(struct ata_command){.code = ATA_STANDBY});
    }
    for (struct sata_disk *disk = disks; disk < disks + disk_count; disk++)
        if (disk->unit->sectors)
            port_await(disk->port, STANDBY_MS);
}

/* A port's causes are cleared before its bit in IS. One that came in between sets the bit again. */
static void interrupt(void *context, uint64_t bits)
{
    if (bits & DRIVER_POWER_BIT) {
        if (!(bits & DRIVER_RESTART_BIT))
            stop_disks();
        driver_power_ready(self);
    }
    uint32_t pending = reg_read(&regs, IS);
    for (struct sata_disk *disk = disks; disk < disks + disk_count; disk++)
        if (disk->port->in_flight || (pending >> disk->port->number & 1))
            sata_complete(disk, self);
    reg_write(&regs, IS, pending);
}

static struct sata_disk *next_disk(struct port *port)
{
    units[disk_count] = (struct block_hardware){.context = &disks[disk_count],
                                                .slots = BLOCK_SLOTS_MAX,
                                                .transfer_bytes = TRANSFER_BYTES,
                                                .times_out = true,
                                                .submit = sata_submit,
                                                .interrupt = interrupt};
    disks[disk_count] = (struct sata_disk){.port = port, .unit = &units[disk_count]};
    return &disks[disk_count];
}

/* Common SSDs fail with NCQ on ATI's controllers. */
static uint32_t usable_tags(void)
{
    const uint32_t capabilities = reg_read(&regs, CAP);
    if (!(capabilities & CAP_NCQ) || driver_config(self, CONFIG_VENDOR, 2) == VENDOR_ATI)
        return 0;
    return port_tags_up_to(capabilities >> CAP_LAST_TAG_SHIFT);
}

static void take_from_firmware(void)
{
    if (reg_read(&regs, CAP2) & CAP2_HANDOFF) {
        reg_set(&regs, BOHC, BOHC_OS);
        reg_wait(&regs, BOHC, BOHC_FIRMWARE, 0, HANDOFF_MS);
    }
    reg_write(&regs, GHC, GHC_AHCI);
    self->dma_below_4g = !(reg_read(&regs, CAP) & CAP_64_BIT);
    uint32_t implemented = reg_read(&regs, PI);
    for (size_t n = 0; n < PORTS_MAX && PORTS + (n + 1) * PORT_BYTES <= regs.bytes; n++)
        if (implemented >> n & 1)
            ports[port_count++] =
                (struct port){.regs = {regs.base + PORTS + n * PORT_BYTES, PORT_BYTES}, .number = (uint32_t)n};
}

static void stop_ports(void)
{
    bool woken = false;
    for (struct port *port = ports; port < ports + port_count; port++) {
        if (!port_stop(port)) {
            reg_set(&regs, GHC, GHC_RESET);
            reg_wait(&regs, GHC, GHC_RESET, 0, RESET_MS);
            driver_restart(self, "a port does not stop");
        }
        woken |= port_spin_up(port);
    }
    if (woken)
        driver_sleep_us(DETECT_US);
}

/* A disk that does not answer may hold the log, so it is listed, with no sectors. */
static void find_disks(void)
{
    for (struct port *port = ports; port < ports + port_count; port++) {
        struct sata_disk *disk = next_disk(port);
        err_t err = port_start(port, self);
        if (err == E_OK)
            err = sata_identify(disk, usable_tags());
        if (err != E_NOT_FOUND && err != E_NOT_SUPPORTED)
            disk_count++;
        if (err == E_OK || err == E_NOT_FOUND)
            continue;
        os_log_warning("%s: the disk on port %u is not used: %s", self->name, port->number, os_error_text(err));
        port_stop(port);
    }
    reg_write(&regs, IS, UINT32_MAX);
}

/* With MSI-X, a controller may give each port the vector of its number. */
static err_t start_interrupts(void)
{
    err_t err = E_OK;
    for (uint32_t n = 0; n < self->info.irqs && n < DRIVER_IRQS_MAX && err == E_OK; n++)
        err = driver_irq(self, n);
    reg_set(&regs, GHC, GHC_INTERRUPTS);
    return err;
}

const char driver_name[] = "ahci";

err_t driver_main(struct driver *driver)
{
    self = driver;
    TRY(registers_map(driver, ABAR, &regs));
    take_from_firmware();
    stop_ports();
    err_t err = driver_enable(driver);
    if (err == E_OK)
        find_disks();
    if (err == E_OK && disk_count > 0)
        err = start_interrupts();
    if (err == E_OK && disk_count > 0)
        err = driver_power_watch(driver, STANDBY_MS);
    if (err != E_OK)
        return err;
    return block_run_units(driver, units, disk_count);
}
