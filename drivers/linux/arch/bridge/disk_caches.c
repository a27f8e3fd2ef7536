/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Decides whether a SCSI disk that does not describe its cache gets flushes.
 *
 * Linux assumes that such a disk has no write cache, and acknowledges each flush unsent. Here it has one, unless it
 * also refuses the command that would flush it. Linux goes on believing a disk that does describe its cache. */
#include <linux/blkdev.h>
#include <scsi/scsi_cmnd.h>
#include <scsi/scsi_device.h>
#include <scsi/scsi_host.h>
#include <shoal/internal.h>

#include <drivers/scsi/scsi_priv.h>

enum { ANSWER_S = 60, ATTEMPTS = 3 };

static int assume_cache(struct notifier_block *block, unsigned long event, void *device)
{
    if (event == BUS_NOTIFY_ADD_DEVICE && scsi_is_sdev_device(device))
        to_scsi_device((struct device *)device)->wce_default_on = true;
    return NOTIFY_DONE;
}

static int __init watch_for_disks(void)
{
    static struct notifier_block block = {.notifier_call = assume_cache};
    return bus_register_notifier(&scsi_bus_type, &block);
}
device_initcall(watch_for_disks);

static bool refuses_flush(struct scsi_device *device)
{
    const u8 cdb[MAX_COMMAND_SIZE] = {device->use_16_for_sync ? SYNCHRONIZE_CACHE_16 : SYNCHRONIZE_CACHE};
    struct scsi_sense_hdr sense = {0};
    const int result = scsi_execute_cmd(device, cdb, REQ_OP_DRV_IN, NULL, 0, ANSWER_S * HZ, ATTEMPTS,
                                        &(struct scsi_exec_args){.sshdr = &sense});
    return result > 0 && sense.sense_key == ILLEGAL_REQUEST;
}

void shoal_settle_cache(struct scsi_device *device, struct gendisk *gendisk)
{
    if (!bdev_write_cache(gendisk->part0) || !refuses_flush(device))
        return;
    sdev_printk(KERN_WARNING, device, "the disk refuses to flush its cache\n");
    device->wce_default_on = false;
    scsi_rescan_device(device);
}
