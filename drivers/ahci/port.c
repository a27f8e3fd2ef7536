/* Port registers, command structures and error recovery. */
#include "port.h"

#include <base/assert.h>
#include <driver/block.h>
#include <string.h>

enum {
    CLB = 0x00,
    FB = 0x08,
    IS = 0x10,
    IE = 0x14,
    CMD = 0x18,
    TFD = 0x20,
    SIG = 0x24,
    SSTS = 0x28,
    SCTL = 0x2c,
    SERR = 0x30,
    SACT = 0x34,
    CI = 0x38
};
enum {
    CMD_START = 1,
    CMD_SPIN_UP = 2,
    CMD_POWER = 4,
    CMD_RECEIVE = 1 << 4,
    CMD_RECEIVING = 1 << 14,
    CMD_RUNNING = 1 << 15
};
enum { IS_DONE = 1 << 3 | 3, IS_DEVICE_ERROR = 1 << 30, IS_FATAL = 7 << 27 | 1 << 24 | 1 << 6 | 1 << 4 };
enum {
    TFD_BUSY = 0x88,
    DETECT_MASK = 15,
    DETECT_PRESENT = 1,
    DETECT_LINK = 3,
    SCTL_RESET = 1,
    SCTL_NO_POWER_SAVING = 3 << 8
};
enum {
    SIGNATURE_DISK = 0x101,
    FIS_TO_DEVICE = 0x27,
    FIS_IS_COMMAND = 0x80,
    FIS_WORDS = 5,
    DEVICE_LBA = 0x40,
    HEADER_WRITE = 1 << 6
};
enum { STOP_MS = 500, LINK_MS = 5000, SPIN_UP_MS = 31000, LOG_MS = 5000 };
enum { LOG_QUEUE_ERROR = 0x10, TAG_SHIFT = 3, RECEIVED_LBA_MID = 0x45 };

struct port_memory {
    struct command_header {
        uint16_t flags, region_count;
        uint32_t transferred;
        uint64_t table, reserved[2];
    } headers[PORT_TAGS];
    uint8_t received[256];
    struct command_table {
        alignas(128) uint8_t type;
        uint8_t flags, code, features, lba_low[3], device, lba_high[3], features_high;
        uint16_t blocks;
        uint8_t reserved[114];
        uint64_t data;
        uint32_t unused, last_byte;
    } tables[PORT_TAGS];
    uint16_t answer[256];
};
static_assert(offsetof(struct port_memory, tables) == 1280 && offsetof(struct command_table, data) == 128,
              "AHCI layout");

static bool stop_commands(const struct registers *r)
{
    reg_clear(r, CMD, CMD_START);
    return reg_wait(r, CMD, CMD_RUNNING, 0, STOP_MS);
}

static void start_commands(const struct registers *r)
{
    reg_write(r, SERR, UINT32_MAX);
    reg_write(r, IS, UINT32_MAX);
    reg_set(r, CMD, CMD_START);
}

bool port_stop(struct port *port)
{
    port->in_flight = 0;
    reg_write(&port->regs, IE, 0);
    if (!stop_commands(&port->regs))
        return false;
    reg_clear(&port->regs, CMD, CMD_RECEIVE);
    return reg_wait(&port->regs, CMD, CMD_RECEIVING, 0, STOP_MS);
}

bool port_spin_up(const struct port *port)
{
    bool was_off = !(reg_read(&port->regs, CMD) & CMD_SPIN_UP);
    reg_set(&port->regs, CMD, CMD_SPIN_UP | CMD_POWER);
    return was_off;
}

/* COMRESET also aborts a command that an earlier driver left in the disk. */
static err_t reset_link(const struct registers *r)
{
    reg_set(r, SCTL, SCTL_NO_POWER_SAVING | SCTL_RESET);
    driver_sleep_us(2000);
    reg_clear(r, SCTL, DETECT_MASK);
    if (!reg_wait(r, SSTS, DETECT_MASK, DETECT_LINK, LINK_MS))
        return reg_read(r, SSTS) & DETECT_PRESENT ? E_TIMED_OUT : E_NOT_FOUND;
    reg_write(r, SERR, UINT32_MAX); /* until then the port does not take the disk's first FIS */
    return reg_wait(r, TFD, TFD_BUSY, 0, SPIN_UP_MS) ? E_OK : E_TIMED_OUT;
}

err_t port_start(struct port *port, struct driver *driver)
{
    const struct registers *r = &port->regs;
    struct os_memory memory;
    if (!(reg_read(r, SSTS) & DETECT_PRESENT))
        return E_NOT_FOUND;
    err_t err =
        driver_dma(driver, (sizeof *port->memory + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES, &memory, &port->bus);
    if (err != E_OK)
        return err;
    port->memory = memory.at;
    reg_write64(r, CLB, port->bus);
    reg_write64(r, FB, port->bus + offsetof(struct port_memory, received));
    reg_set(r, CMD, CMD_RECEIVE);
    err = reset_link(r);
    if (err != E_OK)
        return err;
    if (reg_read(r, SIG) != SIGNATURE_DISK)
        return E_NOT_FOUND;
    start_commands(r);
    reg_write(r, IE, IS_DONE | IS_DEVICE_ERROR | IS_FATAL);
    return E_OK;
}

static struct command_table *prepare(struct port *port, uint32_t tag, const struct ata_command *command)
{
    const bool writes = command->code == ATA_WRITE || command->code == ATA_MANAGE_DATASET;
    struct command_table *table = &port->memory->tables[tag];
    *table = (struct command_table){.type = FIS_TO_DEVICE,
                                    .flags = FIS_IS_COMMAND,
                                    .code = command->code,
                                    .features = command->features,
                                    .device = DEVICE_LBA,
                                    .blocks = command->blocks,
                                    .data = command->data,
                                    .last_byte = command->bytes ? command->bytes - 1 : 0};
    memcpy(table->lba_low, &command->lba, 3);
    memcpy(table->lba_high, (const uint8_t *)&command->lba + 3, 3);
    port->memory->headers[tag] =
        (struct command_header){.flags = FIS_WORDS | (writes ? HEADER_WRITE : 0),
                                .region_count = command->bytes > 0,
                                .table = port->bus + offsetof(struct port_memory, tables[tag])};
    port->in_flight |= 1u << tag;
    return table;
}

void port_issue(struct port *port, const struct ata_command *command)
{
    ASSERT(!port->in_flight);
    prepare(port, 0, command);
    port->is_queueing = false;
    reg_write(&port->regs, CI, 1);
}

void port_queue(struct port *port, uint32_t tag, const struct ata_command *command)
{
    ASSERT(!port->in_flight || (port->is_queueing && !(port->in_flight >> tag & 1)));
    struct command_table *table = prepare(port, tag, command);
    table->code = command->code == ATA_READ ? ATA_READ_QUEUED : ATA_WRITE_QUEUED;
    table->features = (uint8_t)command->blocks;
    table->features_high = (uint8_t)(command->blocks >> 8);
    table->blocks = (uint16_t)(tag << TAG_SHIFT);
    port->is_queueing = true;
    reg_write(&port->regs, SACT, 1u << tag);
    reg_write(&port->regs, CI, 1u << tag);
}

/* Runs a command that reads one sector into `answer`. */
static bool ask(struct port *port, struct ata_command command, uint32_t limit_ms)
{
    command.bytes = sizeof port->memory->answer;
    command.data = port->bus + offsetof(struct port_memory, answer);
    port_issue(port, &command);
    return port_await(port, limit_ms);
}

/* After a queued command has failed, a disk takes no other until its error log is read or its link is reset. Either
 * aborts the rest of the queue, and keeps the cache. */
static bool abort_queue(struct port *port)
{
    if (ask(port, (struct ata_command){.code = ATA_READ_LOG, .blocks = 1, .lba = LOG_QUEUE_ERROR}, LOG_MS))
        return true;
    if (port->in_flight || !stop_commands(&port->regs) || reset_link(&port->regs) != E_OK)
        return false;
    start_commands(&port->regs);
    return true;
}

bool port_poll(struct port *port, uint32_t *failed_out)
{
    const struct registers *r = &port->regs;
    uint32_t causes = reg_read(r, IS);
    reg_write(r, IS, causes);
    const uint32_t unfinished = port->in_flight & reg_read(r, port->is_queueing ? SACT : CI);
    if (unfinished != port->in_flight)
        causes |= reg_read(r, IS); /* one may have failed since the first look */
    *failed_out = 0;
    if (causes & IS_FATAL)
        return false;
    if (!(causes & IS_DEVICE_ERROR)) {
        port->in_flight = unfinished;
        return true;
    }
    if (!stop_commands(r) || (reg_read(r, TFD) & TFD_BUSY))
        return false;
    start_commands(r);
    *failed_out = port->in_flight;
    port->in_flight = 0;
    return !port->is_queueing || abort_queue(port);
}

bool port_await(struct port *port, uint32_t limit_ms)
{
    for (uint32_t ms = 0, failed; ms < limit_ms && port_poll(port, &failed) && !failed; ms++) {
        if (!port->in_flight)
            return true;
        driver_sleep_us(1000);
    }
    return false;
}

void port_read_result(const struct port *port, uint8_t to[2])
{
    memcpy(to, port->memory->received + RECEIVED_LBA_MID, 2);
}

const uint16_t *port_identify(struct port *port)
{
    return ask(port, (struct ata_command){.code = ATA_IDENTIFY}, BLOCK_TIMEOUT_MS) ? port->memory->answer : NULL;
}
