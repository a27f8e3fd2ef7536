/* One port of an AHCI controller (specification 1.3.1). It runs one ATA command, or several queued ones. */
#pragma once

#include <driver/registers.h>

enum {
    ATA_MANAGE_DATASET = 0x06,
    ATA_READ = 0x25,
    ATA_READ_LOG = 0x2f,
    ATA_WRITE = 0x35,
    ATA_READ_QUEUED = 0x60,
    ATA_WRITE_QUEUED = 0x61,
    ATA_SMART = 0xb0,
    ATA_STANDBY = 0xe0,
    ATA_FLUSH = 0xea,
    ATA_IDENTIFY = 0xec
};
enum { PORT_TAGS = 32 };

struct ata_command {
    uint8_t code, features;
    uint16_t blocks;
    uint32_t bytes;
    uint64_t lba, data;
};

struct port {
    struct registers regs;
    uint32_t number;
    struct port_memory *memory;
    uint64_t bus;
    uint32_t in_flight; /* a bit for each tag */
    bool is_queueing;   /* those are queued commands */
};

/* Only the low five bits of `last` count. */
static inline uint32_t port_tags_up_to(uint32_t last)
{
    return UINT32_MAX >> (PORT_TAGS - 1 - last % PORT_TAGS);
}

/* Ends the port's DMA. False: it does not stop. */
bool port_stop(struct port *port);

/* Powers the port. True if it was off, in which case a device needs some milliseconds to appear. */
bool port_spin_up(const struct port *port);

/* E_NOT_FOUND: nothing is attached, or it is not a disk. */
err_t port_start(struct port *port, struct driver *driver);

/* The 256 words of IDENTIFY DEVICE, or NULL. */
const uint16_t *port_identify(struct port *port);

/* The port must be idle. The command gets tag 0. */
void port_issue(struct port *port, const struct ata_command *command);
/* Issues a read or a write beside other queued ones. */
void port_queue(struct port *port, uint32_t tag, const struct ata_command *command);

/* Acknowledges the port's interrupt, and takes the commands that have ended out of `in_flight`. After an error, all
 * of them are in *failed_out, and the port is ready for more. False: the link failed or the device changed. */
bool port_poll(struct port *port, uint32_t *failed_out);
/* Polls until the port is idle. False if a command fails or the time is up. */
bool port_await(struct port *port, uint32_t limit_ms);

/* LBA Mid and LBA High, as the last command without data left them. */
void port_read_result(const struct port *port, uint8_t to[2]);
