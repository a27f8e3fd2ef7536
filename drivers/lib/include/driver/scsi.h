/* SCSI disks behind a host adapter. The library finds the disks, builds their commands and judges the results; the
 * adapter's callbacks carry them. */
#pragma once

#include <driver/block.h>

enum { SCSI_CDB_BYTES = 16, SCSI_SENSE_BYTES = 96 };

struct scsi_command {
    uint8_t target;
    uint8_t lun[2]; /* as REPORT LUNS gives it */
    uint8_t cdb[SCSI_CDB_BYTES];
    bool reads;    /* the device writes the data */
    uint64_t data; /* bus address */
    uint32_t bytes;
};

enum scsi_delivery {
    SCSI_DELIVERED, /* the disk answered with `status` */
    SCSI_ADAPTER_BUSY,
    SCSI_WAS_RESET,
    SCSI_UNDELIVERED
};

struct scsi_result {
    enum scsi_delivery delivery;
    uint32_t adapter_code; /* for the log */
    uint8_t status;
    bool is_short;        /* not all of the data was transferred */
    const uint8_t *sense; /* SCSI_SENSE_BYTES, zeroed before the command */
};

struct scsi_adapter {
    uint32_t targets;        /* numbered from 0; at most 256 are scanned */
    uint32_t slots;          /* as in struct block_hardware */
    uint64_t transfer_bytes; /* the same */
    /* Starts the command of a slot below BLOCK_SLOTS_MAX. */
    err_t (*send)(uint32_t slot, const struct scsi_command *command);
    /* Calls scsi_done for each command that has ended. */
    void (*collect)(void);
};

void scsi_done(uint32_t slot, const struct scsi_result *result);

/* Scans the targets, which blocks, and then serves their disks. Returns only an error. */
err_t scsi_run(struct driver *driver, const struct scsi_adapter *adapter);
