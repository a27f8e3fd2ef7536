/* The requests of one SATA disk.
 *
 * 1. Requests start in their order. Reads and writes are queued in the disk (NCQ), and any other command runs alone.
 *    That includes TRIM, because several SSDs corrupt data with its queued form.
 * 2. An error aborts the whole queue. The next commands run alone, so a bad sector fails only its own request. */
#pragma once

#include "port.h"

#include <driver/block.h>

struct sata_disk {
    struct port *port;
    struct block_hardware *unit;
    uint32_t tags;     /* a bit for each that both the disk and the controller have; 0: no NCQ */
    uint32_t unqueued; /* commands that must still run alone */
    bool has_smart;
    uint8_t slots[PORT_TAGS];         /* in flight, by tag */
    uint8_t waiting[BLOCK_SLOTS_MAX]; /* a ring of slots */
    uint32_t first, count;
};

/* Fills in the disk and its unit. `tags` are the controller's. Blocks. */
err_t sata_identify(struct sata_disk *disk, uint32_t tags);
err_t sata_submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes);
/* Reports the requests that have ended, and starts the next ones. */
void sata_complete(struct sata_disk *disk, const struct driver *driver);
