/* A disk: the library checks requests, copies through slots of DMA memory and keeps the callers; the hardware's
 * callbacks start requests and report their ends. */
#pragma once

#include <abi/hardware.h>
#include <driver/driver.h>

#define BLOCK_SECTOR_BYTES   512u
#define BLOCK_SLOTS          8u         /* requests in flight, for each disk */
#define BLOCK_SLOTS_DEEP     32u        /* the same on a node with enough memory */
#define BLOCK_SLOTS_MAX      64u        /* and for all disks of a controller */
#define BLOCK_SLOT_BYTES     65536u     /* data of one */
#define BLOCK_TRANSFER_BYTES (1u << 20) /* the most */
#define BLOCK_UNITS_MAX      32u        /* disks of one controller */
#define BLOCK_TIMEOUT_MS     60000u     /* clients wait longer than this */
#define BLOCK_RETRIES        5u
#define BLOCK_PAUSE_MS       100u /* before a request is submitted again */
#define BLOCK_TEXT_BYTES     41u

#define BLOCK_HOT_PLUG_UNITS_MAX 128u

enum block_kind {
    BLOCK_READ = 1,
    BLOCK_WRITE = 2,
    BLOCK_FLUSH = 3,
    BLOCK_COMMIT = 4,  /* a write that is durable when it has ended */
    BLOCK_DISCARD = 5, /* `data` is a page of zeros, for the command's list of ranges */
    BLOCK_HEALTH = 6,  /* `sector` is an enum disk_page. A disk without that page gives E_NOT_SUPPORTED */
};

struct block_hardware {
    void *context;
    uint64_t sectors;        /* of BLOCK_SECTOR_BYTES, like every sector number here */
    uint32_t sector_bytes;   /* the disk's logical sector size; 0 means 512 */
    uint32_t slots;          /* requests that the controller takes at once; 0 means BLOCK_SLOTS */
    uint64_t transfer_bytes; /* that the disk takes at once; 0 means BLOCK_SLOT_BYTES */
    uint64_t discard_bytes;  /* that it discards at once; 0: it cannot */
    bool times_out;          /* a request that takes BLOCK_TIMEOUT_MS restarts the driver */
    uint32_t recovery_ms;    /* by which the driver's own time-out exceeds that */
    bool hot_plug;           /* disks come and go; see block_units_changed */
    bool is_absent;
    bool read_only;
    bool commits; /* BLOCK_COMMIT may be submitted; otherwise a write and a flush are */
    char identity[BLOCK_TEXT_BYTES], serial[BLOCK_TEXT_BYTES]; /* identity: the model */
    /* Starts request `slot`: its data lies, or goes, at bus address `data`. Its end is told with
     * block_done. An error: it was not started. */
    err_t (*submit)(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes);
    /* Interrupts `bits` came: call block_done for what ended. */
    void (*interrupt)(void *context, uint64_t bits);
};

/* Where the driver reaches the `data` of a request. */
void *block_data(uint32_t slot);

/* The request in `slot` ended with E_OK, E_IO or E_NOT_SUPPORTED. Called from within `interrupt`. */
void block_done(uint32_t slot, err_t err);

/* In place of block_done: the BLOCK_COMMIT in `slot` was written, but perhaps only to a cache. A flush follows. */
void block_done_in_cache(uint32_t slot);

/* In place of block_done: the request failed, and earlier writes may have been lost from the cache. */
void block_failed_with_cache(uint32_t slot);

enum block_failure {
    BLOCK_TRANSIENT, /* an error that may pass: BLOCK_RETRIES more attempts */
    BLOCK_BUSY       /* the disk did not run the request: attempts until BLOCK_TIMEOUT_MS */
};

/* In place of block_done: the request is submitted again after a pause, or ends with E_IO. Never for a flush that the
 * medium failed: the disk may have dropped the data, and the next flush would succeed without it. */
void block_retry(uint32_t slot, enum block_failure failure);

/* All requests in flight end with E_IO, and every later one: the device is lost. */
void block_lost(void);

/* Serves the disk for ever; returns only an error. */
err_t block_run(struct driver *driver, const struct block_hardware *hardware);

/* The same for a controller with several disks. They share the slots and the first one's `interrupt`. */
err_t block_run_units(struct driver *driver, const struct block_hardware *units, uint32_t count);

/* With `hot_plug`, the driver calls this after it has added a unit or marked one as absent, and before it reuses that
 * one. Requests of an absent disk fail, and its endpoints never reach the disk that replaces it. */
void block_units_changed(uint32_t count);

/* Sets the size from the disk's own numbers. False, with a log line, for an unsupported sector size. */
bool block_set_size(struct block_hardware *unit, uint64_t blocks, uint64_t block_bytes);

/* Copies a text field of the device without its padding. Unprintable bytes become '?'. */
void block_set_text(char to[BLOCK_TEXT_BYTES], const void *field, uint32_t bytes);

/* The disk's own number for a sector. */
static inline uint64_t block_lba(const struct block_hardware *unit, uint64_t sector)
{
    return sector / (unit->sector_bytes / BLOCK_SECTOR_BYTES);
}
