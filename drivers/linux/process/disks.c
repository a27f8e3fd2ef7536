/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Serves Linux's disks through the block library. Linux retries requests and resets the controller by itself. The
 * process restarts only when that has failed, or takes too long. */
#include "linux_process.h"

#include "../slow_requests.h"

#include <abi/hardware.h>
#include <driver/block.h>
#include <os/log.h>
#include <os/service.h>
#include <string.h>

/* megaraid_sas gives a request 90 seconds, its firmware another 180, and then resets the controller. */
#define REQUEST_LIMIT_MS 420000u

_Static_assert(LINUX_SLOTS == BLOCK_SLOTS_MAX, "the slots have the same numbers");

static struct block_hardware units[BLOCK_HOT_PLUG_UNITS_MAX];
static uint32_t unit_count;
static uint64_t limit_ns[LINUX_SLOTS]; /* 0: the slot is free; DEADLINE_NEVER: no tick has seen its request yet */

static err_t submit(void *disk, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    static const enum linux_request requests[] = {[BLOCK_READ] = LINUX_READ,
                                                  [BLOCK_WRITE] = LINUX_WRITE,
                                                  [BLOCK_FLUSH] = LINUX_FLUSH,
                                                  [BLOCK_DISCARD] = LINUX_DISCARD,
                                                  [BLOCK_HEALTH] = LINUX_SCSI_LOG};
    const bool is_nvme_page = kind == BLOCK_HEALTH && sector == DISK_PAGE_NVME;
    if (kind == BLOCK_HEALTH && !is_nvme_page && sector > DISK_PAGE_SCSI_LAST)
        return E_NOT_SUPPORTED;
    loop_enter(0);
    limit_ns[slot] = DEADLINE_NEVER;
    linux_disk_submit(disk, slot, is_nvme_page ? LINUX_NVME_HEALTH : requests[kind], sector, data, bytes);
    return E_OK;
}

static void end_requests(void)
{
    uint64_t failed;
    for (uint64_t ended = linux_disks_take_ended(&failed); ended; ended &= ended - 1) {
        const uint32_t slot = (uint32_t)__builtin_ctzll(ended);
        limit_ns[slot] = 0;
        block_done(slot, failed >> slot & 1 ? E_IO : E_OK);
    }
}

static void check_recovery(void)
{
    const uint64_t now_ns = host_now_ns();
    if (linux_disks_are_offline())
        loop_fail("Linux has given up on every disk");
    for (uint32_t slot = 0; slot < LINUX_SLOTS; slot++) {
        if (limit_ns[slot] == DEADLINE_NEVER)
            limit_ns[slot] = now_ns + REQUEST_LIMIT_MS * 1000000ull;
        else if (limit_ns[slot] && now_ns > limit_ns[slot])
            loop_fail("a request timed out");
    }
}

/* A disk that returns gets its old number. Another takes the first free one. */
static struct block_hardware *place_for(const char *serial)
{
    struct block_hardware *free_unit = NULL;
    for (struct block_hardware *unit = units; unit < units + unit_count; unit++) {
        if (unit->is_absent && strcmp(unit->serial, serial) == 0)
            return unit;
        if (unit->is_absent && !free_unit)
            free_unit = unit;
    }
    return free_unit || unit_count == BLOCK_HOT_PLUG_UNITS_MAX ? free_unit : &units[unit_count++];
}

static void plug(struct linux_disk *disk, const struct linux_disk_info *info)
{
    struct block_hardware found = units[0]; /* with what all disks share */
    found.context = disk;
    found.is_absent = false;
    found.transfer_bytes = info->transfer_bytes;
    found.read_only = info->read_only;
    block_set_text(found.identity, info->model, sizeof info->model);
    block_set_text(found.serial, info->serial, sizeof info->serial);
    if (!block_set_size(&found, info->blocks ? info->blocks : 1, info->block_bytes))
        return;
    if (!info->blocks) {
        os_log_warning("%s: the disk %s is not ready", the_driver->name, found.serial);
        found.sectors = 0;
    }
    struct block_hardware *unit = place_for(found.serial);
    if (unit)
        *unit = found;
    else
        os_log_warning("%s: the disk %s is not used, since %u others are", the_driver->name, found.serial, unit_count);
}

static void unplug(const struct linux_disk *disk)
{
    for (struct block_hardware *unit = units; unit < units + unit_count; unit++) {
        if (unit->is_absent || unit->context != disk)
            continue;
        if (unit->sectors)
            os_log_warning("%s: the disk %s was removed", the_driver->name, unit->serial);
        unit->is_absent = true;
    }
}

static void follow_changes(void)
{
    const struct linux_disk_info *info;
    for (struct linux_disk *disk = linux_disks_next_change(&info); disk; disk = linux_disks_next_change(&info)) {
        if (info && unit_count == 0 && the_driver->before_wait)
            os_progress("a disk was attached");
        if (info)
            plug(disk, info);
        else
            unplug(disk);
        block_units_changed(unit_count);
    }
}

static void interrupt(void *context, uint64_t bits)
{
    loop_enter(bits);
    end_requests();
    follow_changes();
    if (bits & DRIVER_TIMER_BIT)
        check_recovery();
}

err_t serve_disks(void)
{
    units[0] = (struct block_hardware){.slots = LINUX_SLOTS,
                                       .hot_plug = true,
                                       .discard_bytes = DISK_DISCARD_BYTES,
                                       .is_absent = true,
                                       .recovery_ms = REQUEST_LIMIT_MS - BLOCK_TIMEOUT_MS,
                                       .submit = submit,
                                       .interrupt = interrupt};
    if (!linux_disks_start())
        loop_fail("Linux's driver found no working controller; `log` has its messages");
    follow_changes();
    loop_begin(linux_disks_have_news);
    if (unit_count == 0)
        os_progress(DRIVER_NO_DISK);
    return block_run_units(the_driver, units, unit_count);
}
