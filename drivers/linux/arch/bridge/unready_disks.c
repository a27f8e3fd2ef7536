/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Waits for a SCSI disk that did not tell its size, and then has Linux examine it again. On Linux an operator does
 * that.
 *
 * A disk that error recovery has taken offline gets no command, since each attempt could reset the whole controller. */
#include <linux/blkdev.h>
#include <linux/unaligned.h>
#include <scsi/scsi_cmnd.h>
#include <scsi/scsi_device.h>
#include <scsi/scsi_host.h>
#include <shoal/internal.h>

enum { PAUSE_S = 5, DOUBLINGS_MAX = 8, ANSWER_S = 30, ATTEMPTS = 3 };
enum { CAPACITY_BLOCK_BYTES = 4, CAPACITY_BYTES = 8, SENSE_CODE_NOT_READY = 4, NEEDS_START_UNIT = 2 };

struct unready_disk {
    struct delayed_work work;
    struct scsi_device *device;
    struct gendisk *gendisk;
    u32 doublings;
};

/* Returns the block size, or 0. */
static u32 read_capacity(struct scsi_device *device, struct scsi_sense_hdr *sense)
{
    static const u8 cdb[MAX_COMMAND_SIZE] = {READ_CAPACITY};
    u8 *answer = kzalloc(CAPACITY_BYTES, GFP_KERNEL | __GFP_NOFAIL);
    const int result = scsi_execute_cmd(device, cdb, REQ_OP_DRV_IN, answer, CAPACITY_BYTES, ANSWER_S * HZ, ATTEMPTS,
                                        &(struct scsi_exec_args){.sshdr = sense});
    const u32 block_bytes = result == 0 ? get_unaligned_be32(answer + CAPACITY_BLOCK_BYTES) : 0;
    kfree(answer);
    return block_bytes;
}

u32 shoal_ask_block_bytes(struct scsi_device *device)
{
    const u32 block_bytes = scsi_device_online(device) ? read_capacity(device, NULL) : 0;
    return block_bytes ? block_bytes : SECTOR_SIZE;
}

/* A rescan fills the log, so a quiet command comes first. The rescan also starts a disk's motor. */
static bool is_worth_a_rescan(struct scsi_device *device)
{
    struct scsi_sense_hdr sense = {0};
    return read_capacity(device, &sense) ||
           (sense.sense_key == NOT_READY && sense.asc == SENSE_CODE_NOT_READY && sense.ascq == NEEDS_START_UNIT);
}

static void ask_again(struct work_struct *work)
{
    struct unready_disk *disk = container_of(work, struct unready_disk, work.work);
    if (system_state != SYSTEM_RUNNING || !disk_live(disk->gendisk) || get_capacity(disk->gendisk)) {
        put_disk(disk->gendisk);
        put_device(&disk->device->sdev_gendev);
        kfree(disk);
        return;
    }
    if (disk->device->sdev_state == SDEV_RUNNING && is_worth_a_rescan(disk->device)) {
        scsi_rescan_device(disk->device);
        if (disk->doublings < DOUBLINGS_MAX)
            disk->doublings++;
    }
    queue_delayed_work(system_unbound_wq, &disk->work, PAUSE_S * HZ << disk->doublings);
}

void shoal_await_size(struct scsi_device *device, struct gendisk *gendisk)
{
    struct unready_disk *disk = kmalloc(sizeof *disk, GFP_KERNEL | __GFP_NOFAIL);
    *disk = (struct unready_disk){.device = device, .gendisk = gendisk};
    get_device(&device->sdev_gendev);
    get_device(disk_to_dev(gendisk));
    INIT_DELAYED_WORK(&disk->work, ask_again);
    queue_delayed_work(system_unbound_wq, &disk->work, PAUSE_S * HZ);
}
