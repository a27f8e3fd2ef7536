/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Offers the disks of Linux's block layer to the process.
 *
 * - A survey runs every second. It finds the disks that have come or gone.
 * - A SCSI disk that does not tell its size, or cannot be opened, may hold the log. So it is offered with no blocks.
 *   Once it works, it goes and comes again in one step.
 * - A disk is freed only after the process has heard that it is gone, and its last request has ended.
 * - A request that would wait, as during a controller's reset, is submitted again by a worker. So one stalled disk does
 *   not stop the process.
 * - Only a flush makes data durable. Some devices, such as QEMU's NVMe, accept forced unit access and ignore it.
 * - Linux retries a failed read or write, but no failed flush: the disk may have dropped the data, and the second flush
 * would succeed without it.
 * - disk_errors.c ends the process when a disk in use may have lost its cache. */
#include <linux/blkdev.h>
#include <linux/delay.h>
#include <linux/sched/signal.h>
#include <scsi/scsi_cmnd.h>
#include <scsi/scsi_device.h>
#include <shoal/internal.h>

#include <drivers/nvme/host/nvme.h>

#include "../../slow_requests.h"

enum { VPD_SERIAL = 0x80, VPD_HEADER = 4, SCSI_MODEL_BYTES = 16 };
enum { LOG_CUMULATIVE = 0x40, LOG_ANSWER_S = 30, LOG_RETRIES = 3 };
enum { QUIET_MS = 200, QUIET_WITHOUT_DISKS_MS = 3000, DISCOVERY_MAX_S = 120 };
enum { EMPTY_SURVEYS_MAX = 30 }; /* the driver of a dead controller may only remove its disks */

struct linux_disk {
    struct list_head node;
    struct gendisk *gendisk;
    struct device *parent; /* its SCSI device or NVMe controller */
    struct file *file;     /* NULL: it is offered with no blocks */
    struct linux_disk_info info;
    enum { DISK_NEW, DISK_IN_USE, DISK_GONE, DISK_RELEASED } state;
    unsigned int in_flight;
    bool is_suspect; /* a request has failed, or another disk was lost */
};

static struct slot {
    struct linux_disk *disk; /* NULL: free */
    u32 request;
    blk_opf_t operation;
    u64 sector, bus;
    u32 bytes;
    struct bio bio;
    struct bio_vec vector;
    struct work_struct work, slow_work;
} slots[LINUX_SLOTS];

static LIST_HEAD(disks); /* the oldest first, so that a disk goes before its replacement comes */
static u64 ended, failed;
static bool has_changes, all_offline, has_had_disk;
static unsigned int empty_surveys; /* since the last disk went */

/* ---- requests ---- */

static void end_slot(struct slot *slot, bool has_failed)
{
    slot->disk->in_flight--;
    slot->disk = NULL;
    ended |= BIT_ULL(slot - slots);
    if (has_failed)
        failed |= BIT_ULL(slot - slots);
}

static void end_request(struct bio *bio)
{
    struct slot *slot = container_of(bio, struct slot, bio);
    if (bio->bi_status == BLK_STS_AGAIN && (slot->operation & REQ_NOWAIT)) {
        slot->operation &= ~REQ_NOWAIT;
        queue_work(system_unbound_wq, &slot->work);
        return;
    }
    slot->disk->is_suspect |= bio->bi_status != BLK_STS_OK;
    end_slot(slot, bio->bi_status != BLK_STS_OK);
}

static void start_request(struct work_struct *work)
{
    struct slot *slot = container_of(work, struct slot, work);
    bio_init(&slot->bio, file_bdev(slot->disk->file), &slot->vector, 1, slot->operation);
    slot->bio.bi_iter.bi_sector = slot->sector;
    slot->bio.bi_end_io = end_request;
    if (slot->bytes)
        __bio_add_page(&slot->bio, pfn_to_page(PFN_DOWN(slot->bus)), slot->bytes, offset_in_page(slot->bus));
    submit_bio(&slot->bio);
}

void linux_disk_submit(struct linux_disk *disk, u32 number, enum linux_request request, u64 sector, u64 bus, u32 bytes)
{
    static const blk_opf_t operations[] = {[LINUX_READ] = REQ_OP_READ,
                                           [LINUX_WRITE] = REQ_OP_WRITE,
                                           [LINUX_FLUSH] = REQ_OP_WRITE | REQ_PREFLUSH | REQ_FAILFAST_DEV};
    struct slot *slot = &slots[number];
    BUG_ON(number >= LINUX_SLOTS || slot->disk || disk->state == DISK_RELEASED);
    disk->in_flight++;
    slot->disk = disk;
    slot->request = request;
    slot->sector = sector;
    slot->bus = bus;
    slot->bytes = bytes;
    if (!disk->file) {
        end_slot(slot, true);
        return;
    }
    if (request > LINUX_FLUSH) {
        queue_work(system_unbound_wq, &slot->slow_work);
        return;
    }
    slot->operation = operations[request] | REQ_SYNC | REQ_NOMERGE | REQ_NOWAIT;
    start_request(&slot->work);
}

u64 linux_disks_take_ended(u64 *failed_out)
{
    *failed_out = xchg(&failed, 0);
    return xchg(&ended, 0);
}

/* ---- disks ---- */

static struct scsi_device *scsi_device_of(struct gendisk *gendisk)
{
    struct device *parent = disk_to_dev(gendisk)->parent;
    return parent && scsi_is_sdev_device(parent) ? to_scsi_device(parent) : NULL;
}

static struct nvme_ctrl *nvme_controller_of(const struct gendisk *gendisk)
{
    return gendisk->fops == &nvme_bdev_ops ? ((struct nvme_ns *)gendisk->private_data)->ctrl : NULL;
}

static int read_scsi_log(struct scsi_device *device, u8 page, void *data, u16 bytes)
{
    const u8 cdb[MAX_COMMAND_SIZE] = {LOG_SENSE, 0, LOG_CUMULATIVE | page, [7] = bytes >> 8, bytes & U8_MAX};
    struct scsi_failure repeated[] = {{.result = SAM_STAT_CHECK_CONDITION,
                                       .sense_key = UNIT_ATTENTION,
                                       .asc = SCMD_FAILURE_ASC_ANY,
                                       .ascq = SCMD_FAILURE_ASCQ_ANY,
                                       .allowed = LOG_RETRIES},
                                      {0}};
    struct scsi_failures failures = {.failure_definitions = repeated};
    return scsi_execute_cmd(device, cdb, REQ_OP_DRV_IN, data, bytes, LOG_ANSWER_S * HZ, 0,
                            &(struct scsi_exec_args){.failures = &failures});
}

/* Returns 0 on success. */
static int run_slow_request(const struct slot *slot)
{
    struct gendisk *gendisk = slot->disk->gendisk;
    void *data = page_address(pfn_to_page(PFN_DOWN(slot->bus))) + offset_in_page(slot->bus);
    if (!disk_live(gendisk))
        return -ENODEV;
    if (slot->request == LINUX_DISCARD && bdev_max_discard_sectors(gendisk->part0))
        return blkdev_issue_discard(gendisk->part0, slot->sector, slot->bytes >> SECTOR_SHIFT, GFP_KERNEL);
    if (slot->request == LINUX_NVME_HEALTH && nvme_controller_of(gendisk))
        return nvme_get_log(nvme_controller_of(gendisk), NVME_NSID_ALL, NVME_LOG_SMART, 0, NVME_CSI_NVM, data,
                            slot->bytes, 0);
    if (slot->request == LINUX_SCSI_LOG && scsi_device_of(gendisk))
        return read_scsi_log(scsi_device_of(gendisk), slot->sector, data, slot->bytes);
    return -EOPNOTSUPP;
}

static void serve_slow_request(struct work_struct *work)
{
    struct slot *slot = container_of(work, struct slot, slow_work);
    end_slot(slot, run_slow_request(slot) != 0);
}

bool shoal_is_in_use(const struct device *parent)
{
    const struct linux_disk *disk;
    list_for_each_entry(disk, &disks, node)
    {
        if (disk->state == DISK_IN_USE && disk->file && disk_live(disk->gendisk) && disk->parent == parent)
            return system_state == SYSTEM_RUNNING;
    }
    return false;
}

/* The volumes of a Smart Array all report their controller's serial number, so they go by their own identifier. */
static void name_scsi_disk(struct scsi_device *device, struct linux_disk_info *info)
{
    u8 *page = kzalloc(U8_MAX + 1, GFP_KERNEL | __GFP_NOFAIL);
    memcpy(info->model, device->model, SCSI_MODEL_BYTES);
    if (!strstarts(info->model, "LOGICAL VOLUME") && scsi_get_vpd_page(device, VPD_SERIAL, page, U8_MAX) == 0) {
        page[min(VPD_HEADER + page[3], U8_MAX)] = 0;
        strscpy(info->serial, strim(page + VPD_HEADER));
    }
    if (!info->serial[0])
        scsi_vpd_lun_id(device, info->serial, sizeof info->serial);
    kfree(page);
}

static void describe(const struct linux_disk *disk, struct linux_disk_info *info)
{
    struct gendisk *gendisk = disk->gendisk;
    struct block_device *device = gendisk->part0;
    info->block_bytes = disk->file ? bdev_logical_block_size(device) : shoal_ask_block_bytes(scsi_device_of(gendisk));
    info->blocks = disk->file ? bdev_nr_bytes(device) / info->block_bytes : 0;
    info->transfer_bytes = queue_max_bytes(gendisk->queue);
    info->read_only = disk->file && bdev_read_only(device);
    if (scsi_device_of(gendisk)) {
        name_scsi_disk(scsi_device_of(gendisk), info);
    } else if (nvme_controller_of(gendisk)) {
        const struct nvme_subsystem *subsystem = nvme_controller_of(gendisk)->subsys;
        memcpy(info->model, subsystem->model, sizeof subsystem->model);
        memcpy(info->serial, subsystem->serial, sizeof subsystem->serial);
    }
}

static bool is_offered(const struct linux_disk *disk)
{
    return disk->state == DISK_NEW || disk->state == DISK_IN_USE;
}

static struct linux_disk *offer_of(const struct gendisk *gendisk)
{
    struct linux_disk *disk;
    list_for_each_entry(disk, &disks, node)
    {
        if (disk->gendisk == gendisk && is_offered(disk))
            return disk;
    }
    return NULL;
}

static void withdraw(struct linux_disk *disk)
{
    BUG_ON(!is_offered(disk));
    disk->state = disk->state == DISK_NEW ? DISK_RELEASED : DISK_GONE;
    has_changes = true;
}

static struct file *open_if_usable(struct gendisk *gendisk)
{
    if (!get_capacity(gendisk))
        return NULL;
    struct file *file = bdev_file_open_by_dev(disk_devt(gendisk), BLK_OPEN_READ, NULL, NULL);
    return IS_ERR(file) ? NULL : file;
}

static int add_if_new(struct device *device, void *added)
{
    if (device->type != &disk_type || !disk_live(dev_to_disk(device)))
        return 0;
    struct gendisk *gendisk = dev_to_disk(device);
    struct scsi_device *scsi = scsi_device_of(gendisk);
    struct linux_disk *earlier = offer_of(gendisk);
    /* A rescan holds the lock. It sets the size before the block size and the cache's mode. */
    if (earlier && (earlier->file || mutex_is_locked(&scsi->sdev_gendev.mutex)))
        return 0;
    struct file *file = open_if_usable(gendisk);
    if (!file && (earlier || !scsi))
        return 0;
    if (file && scsi)
        shoal_settle_cache(scsi, gendisk);
    struct linux_disk *disk = kzalloc(sizeof *disk, GFP_KERNEL | __GFP_NOFAIL);
    disk->gendisk = dev_to_disk(get_device(device));
    disk->parent = get_device(device->parent);
    disk->file = file;
    if (scsi) /* an earlier reset has lost no write of ours */
        scsi->was_reset = false;
    describe(disk, &disk->info);
    if (!file)
        shoal_await_size(scsi, gendisk);
    if (earlier)
        withdraw(earlier);
    list_add_tail(&disk->node, &disks);
    has_had_disk |= file != NULL;
    *(bool *)added = has_changes = true;
    return 0;
}

static void free_disk(struct linux_disk *disk)
{
    list_del(&disk->node);
    if (disk->file)
        fput(disk->file);
    put_disk(disk->gendisk);
    put_device(disk->parent);
    kfree(disk);
}

/* Returns true if a disk has come. */
static bool survey(void)
{
    struct linux_disk *disk, *next;
    unsigned int live = 0, offline = 0;
    bool added = false;
    list_for_each_entry_safe(disk, next, &disks, node)
    {
        if (disk->state == DISK_RELEASED && disk->in_flight == 0) {
            free_disk(disk);
        } else if (is_offered(disk) && !disk_live(disk->gendisk)) {
            withdraw(disk);
        } else if (is_offered(disk) && disk->file) {
            const struct scsi_device *device = scsi_device_of(disk->gendisk);
            live++;
            if (device && device->sdev_state == SDEV_OFFLINE)
                offline++;
        }
    }
    all_offline = live > 0 && offline == live;
    if (live > 0)
        empty_surveys = 0;
    else if (has_had_disk)
        empty_surveys++;
    class_for_each_device(&block_class, NULL, &added, add_if_new);
    return added;
}

static void suspect_all(void)
{
    struct linux_disk *disk;
    list_for_each_entry(disk, &disks, node)
    {
        disk->is_suspect = true;
    }
}

static void survey_again(struct work_struct *work)
{
    struct linux_disk *disk;
    if (system_state != SYSTEM_RUNNING)
        return;
    survey();
    list_for_each_entry(disk, &disks, node)
    {
        struct gendisk *gendisk = disk->gendisk;
        if (xchg(&disk->is_suspect, false) && disk->file && !all_offline && disk_live(gendisk) &&
            scsi_device_of(gendisk) && shoal_remove_if_lost(scsi_device_of(gendisk)))
            suspect_all();
    }
    schedule_delayed_work(to_delayed_work(work), HZ);
}

/* A thread that waits for a disk's answer sleeps uninterruptibly, and an idle one does not. */
static bool another_thread_waits(void)
{
    struct task_struct *task;
    for_each_process(task)
    {
        if (!is_global_init(task) && task_state_to_char(task) == 'D')
            return true;
    }
    return false;
}

static long start(void *unused)
{
    static DECLARE_DELAYED_WORK(next_survey, survey_again);
    if (!device_find_any_child(&shoal_function->dev))
        return false;
    for (struct slot *slot = slots; slot < slots + LINUX_SLOTS; slot++) {
        INIT_WORK(&slot->work, start_request);
        INIT_WORK(&slot->slow_work, serve_slow_request);
    }
    survey();
    const unsigned long limit = jiffies + DISCOVERY_MAX_S * HZ;
    do { /* mpt3sas and mpi3mr add their disks from events, one by one, after the probe */
        msleep(list_empty(&disks) ? QUIET_WITHOUT_DISKS_MS : QUIET_MS);
        wait_for_device_probe();
    } while (survey() || (another_thread_waits() && time_before(jiffies, limit)));
    schedule_delayed_work(&next_survey, HZ);
    return true;
}

bool linux_disks_start(void)
{
    return shoal_call(start, NULL);
}

bool linux_disks_have_news(void)
{
    return ended || has_changes;
}

bool linux_disks_are_offline(void)
{
    return all_offline || empty_surveys > EMPTY_SURVEYS_MAX;
}

struct linux_disk *linux_disks_next_change(const struct linux_disk_info **info_out)
{
    struct linux_disk *disk;
    if (!has_changes)
        return NULL;
    list_for_each_entry(disk, &disks, node)
    {
        if (disk->state != DISK_NEW && disk->state != DISK_GONE)
            continue;
        *info_out = disk->state == DISK_NEW ? &disk->info : NULL;
        disk->state = disk->state == DISK_NEW ? DISK_IN_USE : DISK_RELEASED;
        return disk;
    }
    has_changes = false;
    return NULL;
}
