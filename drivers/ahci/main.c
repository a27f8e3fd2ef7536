/* SATA disks on an AHCI controller. Each disk works through its requests in order. */
#include "port.h"

#include <driver/block.h>
#include <os/log.h>
#include <string.h>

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
enum { ID_SERIAL = 10, ID_MODEL = 27, ID_COMMANDS = 83, ID_BLOCKS = 100, ID_SECTOR_FLAGS = 106, ID_SECTOR_WORDS = 117 };
enum { COMMANDS_LBA48 = 1 << 10, SECTOR_FLAGS_MASK = 0xd000, SECTOR_FLAGS_LONG = 0x5000 };
enum { PORTS_MAX = 32, HANDOFF_MS = 2000, RESET_MS = 1000, DETECT_US = 50000 };
enum { TRANSFER_BYTES = 512 << 10 }; /* some SSDs fail with more than 1,024 sectors */

#define GHC_AHCI   (1u << 31)
#define CAP_64_BIT (1u << 31)

struct sata_disk {
    struct port *port;
    uint32_t queue[BLOCK_SLOTS_MAX]; /* slots; the first is in flight */
    uint32_t first, count;
};

static struct driver *self;
static struct registers regs;
static struct port ports[PORTS_MAX];
static struct sata_disk disks[PORTS_MAX];
static struct block_hardware units[PORTS_MAX];
static struct ata_command commands[BLOCK_SLOTS_MAX];
static uint32_t port_count, disk_count;

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    struct sata_disk *disk = context;
    const struct block_hardware *unit = &units[disk - disks];
    if (unit->sectors == 0)
        return E_IO;
    uint8_t code = ATA_WRITE;
    if (kind == BLOCK_READ)
        code = ATA_READ;
    else if (kind == BLOCK_FLUSH)
        code = ATA_FLUSH;
    commands[slot] =
        (struct ata_command){code, (uint16_t)(bytes / unit->sector_bytes), bytes, block_lba(unit, sector), data};
    disk->queue[(disk->first + disk->count++) % BLOCK_SLOTS_MAX] = slot;
    if (disk->count == 1)
        port_issue(disk->port, &commands[slot]);
    return E_OK;
}

static void complete(struct sata_disk *disk)
{
    err_t err = port_poll(disk->port);
    if (err == E_GONE)
        driver_restart(self, "a SATA link failed");
    if (err == E_AGAIN || disk->count == 0)
        return;
    uint32_t slot = disk->queue[disk->first++ % BLOCK_SLOTS_MAX];
    if (err != E_OK)
        os_log("%s: port %u: command 0x%x failed at sector %lu", self->name, disk->port->number, commands[slot].code,
               commands[slot].lba);
    if (--disk->count > 0)
        port_issue(disk->port, &commands[disk->queue[disk->first % BLOCK_SLOTS_MAX]]);
    if (err != E_OK && commands[slot].code != ATA_FLUSH) /* a failed flush has dropped the sector that it names */
        block_retry(slot, BLOCK_TRANSIENT);
    else
        block_done(slot, err);
}

/* A port's causes are cleared before its bit in IS. One that came in between sets the bit again. */
static void interrupt(void *context, uint64_t bits)
{
    uint32_t pending = reg_read(&regs, IS);
    for (struct sata_disk *disk = disks; disk < disks + disk_count; disk++)
        if (disk->count > 0 || (pending >> disk->port->number & 1))
            complete(disk);
    reg_write(&regs, IS, pending);
}

/* ATA strings have the bytes of each word swapped. */
static void set_text(char *to, const uint16_t *words, uint32_t count)
{
    uint16_t swapped[BLOCK_TEXT_BYTES / 2];
    for (uint32_t i = 0; i < count; i++)
        swapped[i] = __builtin_bswap16(words[i]);
    block_set_text(to, swapped, 2 * count);
}

static struct block_hardware *next_unit(void)
{
    units[disk_count] = (struct block_hardware){.context = &disks[disk_count],
                                                .slots = BLOCK_SLOTS_MAX,
                                                .transfer_bytes = TRANSFER_BYTES,
                                                .times_out = true,
                                                .submit = submit,
                                                .interrupt = interrupt};
    return &units[disk_count];
}

static err_t add_disk(struct port *port)
{
    struct block_hardware *unit = next_unit();
    const uint16_t *id = port_identify(port);
    uint32_t sector_words = BLOCK_SECTOR_BYTES / 2;
    uint64_t blocks;
    if (!id)
        return E_IO;
    set_text(unit->serial, id + ID_SERIAL, 10);
    set_text(unit->identity, id + ID_MODEL, 20);
    memcpy(&blocks, id + ID_BLOCKS, sizeof blocks);
    if ((id[ID_SECTOR_FLAGS] & SECTOR_FLAGS_MASK) == SECTOR_FLAGS_LONG)
        memcpy(&sector_words, id + ID_SECTOR_WORDS, sizeof sector_words);
    if (!(id[ID_COMMANDS] & COMMANDS_LBA48) || !block_set_size(unit, blocks, 2ull * sector_words))
        return E_NOT_SUPPORTED;
    disks[disk_count++].port = port;
    return E_OK;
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
        err_t err = port_start(port, self);
        if (err == E_OK)
            err = add_disk(port);
        if (err == E_OK || err == E_NOT_FOUND)
            continue;
        os_log("%s: the disk on port %u is not used: %s", self->name, port->number, os_error_text(err));
        port_stop(port);
        if (err != E_NOT_SUPPORTED) {
            next_unit();
            disks[disk_count++].port = port;
        }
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
    err_t err = registers_map(driver, ABAR, &regs);
    if (err != E_OK)
        return err;
    take_from_firmware();
    stop_ports();
    err = driver_enable(driver);
    if (err == E_OK)
        find_disks();
    if (err == E_OK && disk_count > 0)
        err = start_interrupts();
    return err == E_OK ? block_run_units(driver, units, disk_count) : err;
}
