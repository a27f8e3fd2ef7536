/* A block driver as a struct disk. */
#pragma once

#include "disk.h"

struct block_disk {
    uint64_t sectors;
    bool read_only;
};

/* Uses the driver behind `endpoint` (taken over) from now on; the one before is given up. */
err_t block_disk_use(handle_t endpoint, struct block_disk *about_out, struct disk *disk_out);
/* The disk's logical sector size, if it is not SECTOR_BYTES. */
void block_disk_set_sector(uint32_t bytes);
/* The partition's key, or 0 bytes if it is not encrypted. With a key, each request must begin on a block. */
void block_disk_set_key(const uint8_t *key, uint32_t bytes);
/* Whether it was found to have ended: errors since then say nothing about the disk. */
bool block_disk_driver_ended(void);
