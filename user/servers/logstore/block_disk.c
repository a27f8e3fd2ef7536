#include "block_disk.h"

#include <idl/block.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/syscall.h>
#include <xts/xts.h>

#include <string.h>

enum { PART_BYTES = 65536, PATIENCE_MS = 90000 /* longer than the drivers' time-out; then it counts as failed */ };

static handle_t driver;
static struct os_memory part;
static uint32_t recovery_ms;
static bool driver_ended;
static uint32_t sector_bytes = SECTOR_BYTES;
static struct xts cipher;

void block_disk_set_key(const uint8_t *key, uint32_t bytes)
{
    xts_set_key(&cipher, key, bytes);
}

void block_disk_set_sector(uint32_t bytes)
{
    sector_bytes = bytes;
}

static err_t noted(err_t err)
{
    driver_ended |= err == E_GONE || err == E_DROPPED || err == E_UNKNOWN;
    return err;
}

bool block_disk_driver_ended(void)
{
    return driver_ended;
}

static err_t block_read_part(void *context, uint64_t offset, void *to, uint32_t bytes)
{
    uint8_t *out = to;
    while (bytes > 0) {
        uint32_t now = bytes < PART_BYTES ? bytes : PART_BYTES;
        err_t err = noted(
            block_read(driver, os_deadline_ms(PATIENCE_MS + recovery_ms), offset / SECTOR_BYTES, part.handle, 0, now));
        if (err != E_OK)
            return err;
        memcpy(out, part.at, now);
        xts_decrypt(&cipher, offset, out, now);
        out += now;
        offset += now;
        bytes -= now;
    }
    return E_OK;
}

static err_t block_write_all(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    const uint8_t *in = from;
    while (bytes > 0) {
        uint32_t now = bytes < PART_BYTES ? bytes : PART_BYTES;
        memcpy(part.at, in, now);
        xts_encrypt(&cipher, offset, part.at, now);
        err_t err =
            block_write(driver, os_deadline_ms(PATIENCE_MS + recovery_ms), offset / SECTOR_BYTES, part.handle, 0, now);
        if (err != E_OK)
            return err;
        in += now;
        offset += now;
        bytes -= now;
    }
    return E_OK;
}

static err_t block_flush_all(void *context)
{
    return noted(block_flush(driver, os_deadline_ms(PATIENCE_MS + recovery_ms)));
}

/* A commit makes its own sectors durable and no others, so what needs several parts ends with a flush. */
static err_t block_commit_all(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    if (bytes > PART_BYTES) {
        err_t err = block_write_all(context, offset, from, bytes);
        return err == E_OK ? block_flush_all(context) : err;
    }
    /* Only the mark that begins a format is shorter than a 4K sector. The rest of that sector is kept. */
    uint32_t whole = bytes < sector_bytes ? sector_bytes : bytes;
    uint64_t deadline = os_deadline_ms(PATIENCE_MS + recovery_ms);
    err_t err =
        whole > bytes ? noted(block_read(driver, deadline, offset / SECTOR_BYTES, part.handle, 0, whole)) : E_OK;
    memcpy(part.at, from, bytes);
    xts_encrypt(&cipher, offset, part.at, bytes);
    return err == E_OK ? block_commit(driver, deadline, offset / SECTOR_BYTES, part.handle, 0, whole) : err;
}

err_t block_disk_use(handle_t endpoint, struct block_disk *about_out, struct disk *disk_out)
{
    uint32_t read_only;
    err_t err = part.at ? E_OK : os_memory_create(PART_BYTES, 0, &part);
    if (err == E_OK)
        err = noted(block_info(endpoint, os_deadline_ms(PATIENCE_MS), &about_out->sectors, &read_only, NULL));
    if (err != E_OK)
        return err;
    if (driver)
        os_handle_close(driver);
    driver = endpoint;
    if (block_recovery(driver, os_deadline_ms(PATIENCE_MS), &recovery_ms) != E_OK)
        recovery_ms = 0;
    about_out->read_only = read_only != 0;
    *disk_out = (struct disk){.bytes = about_out->sectors * SECTOR_BYTES,
                              .read = block_read_part,
                              .write = block_write_all,
                              .flush = block_flush_all,
                              .commit = block_commit_all};
    return E_OK;
}
