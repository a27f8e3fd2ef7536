/* A whole disk, as the partitioning code sees it. The server implements it on a block driver, host tests in memory. */
#pragma once

#include <abi/hardware.h>

#define MEDIUM_IO_MAX 65536u
#define SECTOR_MAX    4096u
#define MIB           (1ull << 20)

struct medium {
    handle_t block;
    uint64_t bytes;
    uint32_t sector_bytes; /* a power of two from 512 to SECTOR_MAX */
    uint32_t recovery_ms;  /* see block.recovery */
    uint64_t deadline;     /* for all requests together; 0: each has its own */
};

/* Offsets and lengths are in bytes and are multiples of the sector size. Lengths are at most MEDIUM_IO_MAX. */
err_t medium_read(const struct medium *m, uint64_t offset, void *to, uint32_t bytes);
err_t medium_write(const struct medium *m, uint64_t offset, const void *from, uint32_t bytes);
err_t medium_flush(const struct medium *m);

/* As block.health_page. */
err_t medium_health_page(const struct medium *m, uint32_t page, uint8_t to[DISK_PAGE_BYTES]);

/* Random bytes for GUIDs. */
void medium_random(void *to, uint32_t bytes);
