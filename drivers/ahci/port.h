/* One port of an AHCI controller (specification 1.3.1). It runs one ATA command at a time. */
#pragma once

#include <driver/registers.h>

enum { ATA_READ = 0x25, ATA_WRITE = 0x35, ATA_FLUSH = 0xea, ATA_IDENTIFY = 0xec };

struct ata_command {
    uint8_t code;
    uint16_t blocks;
    uint32_t bytes;
    uint64_t lba, data;
};

struct port {
    struct registers regs;
    uint32_t number;
    struct port_memory *memory;
    uint64_t bus;
};

/* Ends the port's DMA. False: it does not stop. */
bool port_stop(const struct port *port);

/* Powers the port. True if it was off, in which case a device needs some milliseconds to appear. */
bool port_spin_up(const struct port *port);

/* E_NOT_FOUND: nothing is attached, or it is not a disk. */
err_t port_start(struct port *port, struct driver *driver);

/* The 256 words of IDENTIFY DEVICE, or NULL. */
const uint16_t *port_identify(struct port *port);

void port_issue(struct port *port, const struct ata_command *command);

/* Acknowledges the port's interrupt. E_AGAIN: the command is in flight. E_IO: it failed, and the port is ready for the
 * next. E_GONE: the link failed or the device changed. */
err_t port_poll(struct port *port);
