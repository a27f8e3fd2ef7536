#include "sata_disk.h"

#include <base/compare.h>
#include <os/log.h>
#include <string.h>

enum { ID_SERIAL = 10, ID_MODEL = 27, ID_COMMANDS = 83, ID_BLOCKS = 100, ID_SECTOR_FLAGS = 106, ID_SECTOR_WORDS = 117 };
enum { ID_LAST_TAG = 75, ID_SATA = 76, ID_ENABLED = 85, ID_DATASET = 169 };
enum { COMMANDS_LBA48 = 1 << 10, SECTOR_FLAGS_MASK = 0xd000, SECTOR_FLAGS_LONG = 0x5000 };
enum { SATA_NCQ = 1 << 8, ENABLED_SMART = 1, DATASET_TRIM = 1, TRIM_LIST_BYTES = 512, TRIM_COUNT_SHIFT = 48 };
enum { SMART_READ_DATA = 0xd0, SMART_STATUS = 0xda, SMART_KEY = 0xc24f00 };
enum { UNQUEUED_AFTER_ERROR = 256 };

static_assert(DISK_DISCARD_BYTES / BLOCK_SECTOR_BYTES / UINT16_MAX < TRIM_LIST_BYTES / 8, "one list holds a discard");

static struct ata_command commands[BLOCK_SLOTS_MAX];

static bool is_transfer(const struct ata_command *command)
{
    return command->code == ATA_READ || command->code == ATA_WRITE;
}

static void start_waiting(struct sata_disk *disk)
{
    struct port *port = disk->port;
    for (; disk->count > 0; disk->count--, disk->first++) {
        const uint8_t slot = disk->waiting[disk->first % BLOCK_SLOTS_MAX];
        const uint32_t free_tags = disk->tags & ~port->in_flight;
        const bool queues = free_tags && !disk->unqueued && is_transfer(&commands[slot]);
        if (port->in_flight && !(queues && port->is_queueing))
            return;
        const uint32_t tag = queues ? (uint32_t)__builtin_ctz(free_tags) : 0;
        disk->slots[tag] = slot;
        if (disk->unqueued > 0)
            disk->unqueued--;
        if (queues)
            port_queue(port, tag, &commands[slot]);
        else
            port_issue(port, &commands[slot]);
    }
}

static struct ata_command trim_command(uint64_t *list, uint64_t lba, uint64_t blocks)
{
    for (uint64_t done = 0; done < blocks; done += UINT16_MAX)
        *list++ = smaller(blocks - done, UINT16_MAX) << TRIM_COUNT_SHIFT | (lba + done);
    return (struct ata_command){ATA_MANAGE_DATASET, DATASET_TRIM, .blocks = 1, .bytes = TRIM_LIST_BYTES};
}

static struct ata_command smart_command(uint64_t page)
{
    if (page == DISK_PAGE_ATA_STATUS)
        return (struct ata_command){ATA_SMART, SMART_STATUS, .lba = SMART_KEY};
    return (struct ata_command){ATA_SMART, SMART_READ_DATA, .blocks = 1, .bytes = DISK_PAGE_BYTES, .lba = SMART_KEY};
}

err_t sata_submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    static const uint8_t codes[] = {[BLOCK_READ] = ATA_READ, [BLOCK_WRITE] = ATA_WRITE, [BLOCK_FLUSH] = ATA_FLUSH};
    struct sata_disk *disk = context;
    if (disk->unit->sectors == 0)
        return E_IO;
    const uint64_t lba = block_lba(disk->unit, sector), blocks = bytes / disk->unit->sector_bytes;
    if (kind <= BLOCK_FLUSH)
        commands[slot] = (struct ata_command){codes[kind], .blocks = (uint16_t)blocks, .bytes = bytes, .lba = lba};
    else if (kind == BLOCK_DISCARD)
        commands[slot] = trim_command(block_data(slot), lba, blocks);
    else if (kind == BLOCK_HEALTH && disk->has_smart &&
             (sector == DISK_PAGE_ATA_DATA || sector == DISK_PAGE_ATA_STATUS))
        commands[slot] = smart_command(sector);
    else
        return E_NOT_SUPPORTED;
    commands[slot].data = data;
    disk->waiting[(disk->first + disk->count++) % BLOCK_SLOTS_MAX] = (uint8_t)slot;
    start_waiting(disk);
    return E_OK;
}

static void finish(const struct sata_disk *disk, uint32_t slot, bool has_failed)
{
    if (commands[slot].features == SMART_STATUS)
        port_read_result(disk->port, block_data(slot));
    if (has_failed && is_transfer(&commands[slot])) /* a failed flush has dropped the sector that it names */
        block_retry(slot, BLOCK_TRANSIENT);
    else
        block_done(slot, has_failed ? E_IO : E_OK);
}

void sata_complete(struct sata_disk *disk, const struct driver *driver)
{
    struct port *port = disk->port;
    const uint32_t issued = port->in_flight;
    uint32_t failed;
    uint8_t slots[PORT_TAGS]; /* block_done may submit a request, which reuses a tag */
    memcpy(slots, disk->slots, sizeof slots);
    if (!port_poll(port, &failed))
        driver_restart(driver, "a SATA link failed");
    if (failed) {
        const struct ata_command *first = &commands[slots[__builtin_ctz(failed)]];
        disk->unqueued = UNQUEUED_AFTER_ERROR;
        if (failed & (failed - 1))
            os_log_error("%s: port %u: a queued command failed", driver->name, port->number);
        else
            os_log_error("%s: port %u: command 0x%x failed at sector %lu", driver->name, port->number, first->code,
                         first->lba);
    }
    for (uint32_t ended = issued & ~port->in_flight; ended; ended &= ended - 1)
        finish(disk, slots[__builtin_ctz(ended)], failed != 0);
    start_waiting(disk);
}

/* ATA strings have the bytes of each word swapped. */
static void set_text(char *to, const uint16_t *words, uint32_t count)
{
    uint16_t swapped[BLOCK_TEXT_BYTES / 2];
    for (uint32_t i = 0; i < count; i++)
        swapped[i] = __builtin_bswap16(words[i]);
    block_set_text(to, swapped, 2 * count);
}

/* Linux sends these models no TRIM either. */
static bool mishandles_trim(const char *model)
{
    static const char *const prefixes[] = {"SuperSSpeed S238", "M88V29"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (strncmp(model, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

err_t sata_identify(struct sata_disk *disk, uint32_t tags)
{
    struct block_hardware *unit = disk->unit;
    const uint16_t *id = port_identify(disk->port);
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
    if (id[ID_SATA] != UINT16_MAX && (id[ID_SATA] & SATA_NCQ))
        disk->tags = tags & port_tags_up_to(id[ID_LAST_TAG]);
    if ((id[ID_DATASET] & DATASET_TRIM) && !mishandles_trim(unit->identity))
        unit->discard_bytes = DISK_DISCARD_BYTES;
    disk->has_smart = id[ID_ENABLED] & ENABLED_SMART;
    return E_OK;
}
