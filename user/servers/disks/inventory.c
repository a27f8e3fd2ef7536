/* Asks the supervisor for the block drivers, and each driver for its disks. */
#include "inventory.h"

#include "paths.h"

#include <base/try.h>
#include <idl/block.h>
#include <idl/supervisor.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

enum { BLOCK_SECTOR = 512, UNITS_MAX = DISKS_MAX, DRIVER_WAIT_MS = 60000 /* disks may have to spin up */ };
enum { PROBE_MS = 10000, DOUBLINGS_MAX = 6 };

struct inventory inventory;

/* The firmware of a RAID controller may take minutes to start. */
static err_t await_driver(const char *name, handle_t *driver_out)
{
    for (uint32_t left_ms;;) {
        const err_t err = os_lookup(name, os_deadline_ms(DRIVER_WAIT_MS), driver_out);
        if (err == E_OK || err == E_FULL ||
            supervisor_patience(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, name, &left_ms) || !left_ms)
            return err;
        os_log_warning("disks: still waiting for %s", name);
    }
}

static err_t open_range(const struct disk *disk, struct extent extent, handle_t *block_out)
{
    handle_t driver;
    err_t err = await_driver(disk->driver, &driver);
    if (err != E_OK)
        return err;
    const uint64_t deadline = os_deadline_ms(DRIVER_WAIT_MS);
    err =
        block_open(driver, deadline, disk->unit, extent.offset / BLOCK_SECTOR, extent.bytes / BLOCK_SECTOR, block_out);
    os_handle_close(driver);
    return err;
}

static struct disk *entry_for(const struct disk *found)
{
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (d->unit == found->unit && strcmp(d->driver, found->driver) == 0)
            return d;
    return inventory.count < DISKS_MAX ? &inventory.disks[inventory.count++] : NULL;
}

/* E_GONE: its driver has ended. E_IO: its range was revoked, or the disk removed. */
static err_t check_endpoint(const struct medium *m)
{
    uint64_t sectors;
    uint32_t read_only;
    return block_info(m->block, os_deadline_ms(DRIVER_WAIT_MS), &sectors, &read_only, NULL);
}

static bool is_current(const struct volume *v)
{
    return v->content != DISK_UNREADABLE && check_endpoint(&v->medium) == E_OK;
}

/* A restarted driver may number its disks differently, so the one that was probed must still run afterwards. */
err_t inventory_open(const struct disk *disk, struct extent extent, handle_t *block_out)
{
    err_t err = open_range(disk, extent, block_out);
    if (err != E_OK || is_current(&disk->volume))
        return err;
    os_handle_close(*block_out);
    *block_out = HANDLE_NONE;
    return E_GONE;
}

static void probe(struct disk *disk)
{
    struct volume *v = &disk->volume;
    const uint64_t deadline = v->medium.deadline = os_deadline_ms(PROBE_MS);
    volume_probe(v);
    v->medium.deadline = 0;
    if (os_clock(CLOCK_ID_MONOTONIC_NS) < deadline) {
        disk->stalls = 0;
        return;
    }
    os_log_error("disks: disk%u does not answer", (unsigned)(disk - inventory.disks));
    *v = (struct volume){.medium = v->medium, .content = DISK_UNREADABLE};
    if (disk->stalls < DOUBLINGS_MAX)
        disk->stalls++;
}

/* From the end of a refresh, so that several stalled disks do not use up each other's pause. */
static void postpone_probes(void)
{
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (d->stalls && !d->probe_after)
            d->probe_after = os_deadline_ms((uint64_t)PROBE_MS << d->stalls);
}

void inventory_probe(struct disk *disk)
{
    if (!disk->stalls && disk->volume.medium.block)
        probe(disk);
}

void inventory_await(struct disk *disk)
{
    disk->probe_after = disk->stalls = 0;
    volume_probe(&disk->volume);
}

static err_t record(handle_t driver, const struct disk *found)
{
    struct disk *disk = entry_for(found);
    if (!disk)
        return E_FULL;
    const bool is_same = strcmp(disk->serial, found->serial) == 0;
    if (!is_same && disk->leads) /* only its entry tells another path whom to fence */
        TRY(block_settled(driver, os_deadline_ms(DRIVER_WAIT_MS)));
    const uint32_t stalls = is_same ? disk->stalls : 0;
    const bool is_due = stalls ? os_clock(CLOCK_ID_MONOTONIC_NS) >= disk->probe_after : !is_current(&disk->volume);
    if (is_due) {
        struct medium *m = &disk->volume.medium;
        if (m->block)
            os_handle_close(m->block);
        struct disk renewed = *found;
        if (is_same) {
            renewed.stalls = stalls;
            renewed.first_path = disk->first_path;
            renewed.leads = disk->leads;
            memcpy(renewed.guid, disk->guid, GUID_BYTES);
        }
        *disk = renewed;
        if (open_range(disk, (struct extent){0, m->bytes}, &m->block) == E_OK)
            probe(disk);
    }
    disk->present = true;
    return E_OK;
}

static err_t read_unit(handle_t driver, struct disk *found)
{
    struct medium *m = &found->volume.medium;
    uint64_t sectors;
    err_t err = block_describe(driver, os_deadline_ms(DRIVER_WAIT_MS), found->unit, &sectors, &m->sector_bytes,
                               &found->read_only, found->serial, found->model);
    if (err != E_OK)
        return err == E_NO_ENTRY ? E_OK : err;
    m->recovery_ms = 0;
    (void)block_recovery(driver, os_deadline_ms(DRIVER_WAIT_MS), &m->recovery_ms);
    m->bytes = sectors * BLOCK_SECTOR;
    if (m->sector_bytes < BLOCK_SECTOR || SECTOR_MAX % m->sector_bytes != 0)
        return E_BAD_MESSAGE;
    return record(driver, found);
}

static err_t read_driver(struct disk *found)
{
    handle_t driver = HANDLE_NONE;
    err_t err = await_driver(found->driver, &driver);
    for (found->unit = 0; err == E_OK && found->unit < UNITS_MAX; found->unit++)
        err = read_unit(driver, found);
    if (driver)
        os_handle_close(driver);
    return err == E_NOT_FOUND ? E_OK : err;
}

static bool has_log_disk(void)
{
    for (const struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (d->present && d->volume.gpt.partitions[DISK_ROLE_LOG].bytes)
            return true;
    return false;
}

void inventory_refresh(void)
{
    static bool log_is_missing;
    handle_t supervisor = os_startup_handle(STARTUP_SUPERVISOR);
    struct disk found = {0};
    inventory.incomplete = false;
    const bool had_log = has_log_disk();
    for (uint32_t i = 0; i < inventory.count; i++)
        inventory.disks[i].present = false;
    for (uint32_t n = 0; supervisor_driver(supervisor, DEADLINE_NEVER, "block", n, found.driver) == E_OK; n++) {
        err_t err = read_driver(&found);
        if (err != E_OK) {
            os_log_error("disks: %s does not list its disks: %s", found.driver, os_error_text(err));
            inventory.incomplete = true;
        }
    }
    paths_update();
    /* Neither a spare disk nor one in the same bay may get a second log meanwhile. */
    log_is_missing = (log_is_missing || had_log) && !has_log_disk();
    inventory.incomplete |= log_is_missing;
    postpone_probes();
}

/* Opens the disk again through the same handle, since a restarted driver may number its disks differently. */
static err_t revoke_ranges(handle_t driver, struct disk *disk)
{
    struct medium *m = &disk->volume.medium;
    TRY(block_revoke(driver, os_deadline_ms(DRIVER_WAIT_MS), disk->unit));
    if (m->block)
        os_handle_close(m->block);
    m->block = HANDLE_NONE;
    return block_open(driver, os_deadline_ms(DRIVER_WAIT_MS), disk->unit, 0, m->bytes / BLOCK_SECTOR, &m->block);
}

static err_t fence_at(handle_t driver, struct disk *disk)
{
    const struct medium *m = &disk->volume.medium;
    const err_t state = disk->present || !m->block ? E_IO : check_endpoint(m);
    if (disk->present || state == E_OK)
        TRY(revoke_ranges(driver, disk));
    else if (state != E_IO && state != E_GONE)
        return state;
    return block_settled(driver, os_deadline_ms(DRIVER_WAIT_MS));
}

/* The kernel stops the device of a driver that has ended. */
err_t inventory_fence(struct disk *disk)
{
    const struct medium *m = &disk->volume.medium;
    handle_t driver;
    err_t err = os_lookup(disk->driver, os_deadline_ms(PROBE_MS), &driver);
    if (err != E_OK) {
        const bool has_ended = m->block ? check_endpoint(m) == E_GONE : err == E_NOT_FOUND;
        return has_ended ? E_OK : err;
    }
    err = fence_at(driver, disk);
    os_handle_close(driver);
    return err;
}

err_t inventory_revoke(struct disk *disk)
{
    handle_t driver;
    TRY(await_driver(disk->driver, &driver));
    err_t err = E_GONE;
    if (is_current(&disk->volume))
        err = revoke_ranges(driver, disk);
    os_handle_close(driver);
    TRY(err);
    (void)medium_flush(&disk->volume.medium); /* a disk whose cache fails must still lose its keys */
    volume_probe(&disk->volume);
    disk->retry_keys_at = 0;
    return E_OK;
}
