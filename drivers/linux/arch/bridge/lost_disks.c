/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Removes a SCSI disk that cannot be reached, and looks for it until it is back. On Linux an operator does both, when
 * the controller sends no event or error recovery has taken the disk offline. */
#include <scsi/scsi.h>
#include <scsi/scsi_device.h>
#include <scsi/scsi_host.h>
#include <scsi/scsi_transport.h>
#include <shoal/internal.h>

enum { SEARCH_S = 5, ANSWER_S = 30, ATTEMPTS = 3 };

struct lost_disk {
    struct delayed_work work;
    struct Scsi_Host *host;
    u32 channel, target;
    u64 lun;
    bool is_on_transport; /* a RAID volume is not, so a scan of the SAS ports misses it */
};

static void search(struct work_struct *work)
{
    struct lost_disk *lost = container_of(work, struct lost_disk, work.work);
    struct Scsi_Host *host = lost->host;
    if (system_state != SYSTEM_RUNNING)
        return;
    if (lost->is_on_transport && host->transportt->user_scan)
        host->transportt->user_scan(host, lost->channel, lost->target, lost->lun);
    else
        scsi_scan_target(&host->shost_gendev, lost->channel, lost->target, lost->lun, SCSI_SCAN_MANUAL);
    struct scsi_device *found = scsi_device_lookup(host, lost->channel, lost->target, lost->lun);
    if (!found) {
        schedule_delayed_work(&lost->work, SEARCH_S * HZ);
        return;
    }
    scsi_device_put(found);
    scsi_host_put(host);
    kfree(lost);
}

static bool is_lost(struct scsi_device *device)
{
    if (device->sdev_state == SDEV_OFFLINE)
        return true;
    if (device->sdev_state != SDEV_RUNNING) /* the driver is dealing with it */
        return false;
    const int result = scsi_test_unit_ready(device, ANSWER_S * HZ, ATTEMPTS, NULL);
    return host_byte(result) == DID_NO_CONNECT || host_byte(result) == DID_BAD_TARGET;
}

bool shoal_remove_if_lost(struct scsi_device *device)
{
    if (!is_lost(device) || !scsi_host_get(device->host))
        return false;
    struct lost_disk *lost = kmalloc(sizeof *lost, GFP_KERNEL | __GFP_NOFAIL);
    *lost =
        (struct lost_disk){.host = device->host, .channel = device->channel, .target = device->id, .lun = device->lun};
    lost->is_on_transport = !scsi_is_host_device(scsi_target(device)->dev.parent);
    INIT_DELAYED_WORK(&lost->work, search);
    scsi_remove_device(device);
    schedule_delayed_work(&lost->work, SEARCH_S * HZ);
    return true;
}
