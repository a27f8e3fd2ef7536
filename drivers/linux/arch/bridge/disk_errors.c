/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Watches Linux's handling of disk errors, through functions that the link redirects here.
 *
 * The process ends when a disk in use has been reset or reports a deferred error. Its clients then trust no unflushed
 * write, and identify each disk again. Linux would only repeat the command, even on another disk in the same bay.
 *
 * Linux repeats no flush, as disks.c asks. One that the disk has not even begun is repeated here. */
#include <scsi/scsi_cmnd.h>
#include <scsi/scsi_device.h>
#include <scsi/scsi_eh.h>
#include <scsi/scsi_host.h>
#include <shoal/internal.h>

#include <drivers/nvme/host/nvme.h>
#include <drivers/scsi/scsi_priv.h>

enum { SENSE_CODE_NOT_READY = 0x04, SENSE_CODE_NEW_MEDIUM = 0x28, SENSE_CODE_RESET = 0x29 };
enum { BECOMING_READY = 0x01, OPERATION_IN_PROGRESS = 0x07, AWAITS_SPIN_UP = 0x11 };

typeof(scsi_decide_disposition) __wrap_scsi_decide_disposition, __real_scsi_decide_disposition;
typeof(scsi_eh_done) __wrap_scsi_eh_done, __real_scsi_eh_done;
typeof(scsi_host_complete_all_commands) __wrap_scsi_host_complete_all_commands, __real_scsi_host_complete_all_commands;
typeof(nvme_cancel_tagset) __wrap_nvme_cancel_tagset, __real_nvme_cancel_tagset;

/* Says why the disk may have lost a write that it had acknowledged, or returns NULL. A RAID volume need not report its
 * reset, so the word of the error handler or of the controller is enough. */
static const char *possible_loss(const struct scsi_cmnd *command)
{
    struct scsi_sense_hdr sense;
    if (command->device->was_reset || host_byte(command->result) == DID_RESET)
        return "a disk was reset after an error, and may have lost its cache";
    if (!scsi_command_normalize_sense(command, &sense))
        return NULL;
    if (sense.sense_key == UNIT_ATTENTION && sense.asc == SENSE_CODE_RESET)
        return "a disk was reset or replaced, and may have lost its cache";
    if (scsi_sense_is_deferred(&sense) && sense.sense_key > RECOVERED_ERROR)
        return "a disk has lost an earlier write";
    return NULL;
}

static void check_for_loss(const struct scsi_cmnd *command)
{
    const char *loss = possible_loss(command);
    if (loss && shoal_is_in_use(&command->device->sdev_gendev))
        host_panic(loss);
}

/* True if the disk has reported an event or a passing state in place of running the command. */
static bool was_put_off(const struct scsi_cmnd *command)
{
    struct scsi_sense_hdr sense;
    if (!scsi_status_is_check_condition(command->result) || !scsi_command_normalize_sense(command, &sense))
        return false;
    if (scsi_sense_is_deferred(&sense))
        return sense.sense_key <= RECOVERED_ERROR;
    if (sense.sense_key == UNIT_ATTENTION)
        return sense.asc != SENSE_CODE_RESET && !(command->device->removable && sense.asc == SENSE_CODE_NEW_MEDIUM);
    return sense.sense_key == NOT_READY && sense.asc == SENSE_CODE_NOT_READY &&
           (sense.ascq == BECOMING_READY || sense.ascq == OPERATION_IN_PROGRESS || sense.ascq == AWAITS_SPIN_UP);
}

/* Each ordinary SCSI command ends here, before Linux can repeat it. Linux limits the time that all attempts take. */
enum scsi_disposition __wrap_scsi_decide_disposition(struct scsi_cmnd *command)
{
    check_for_loss(command);
    const enum scsi_disposition disposition = __real_scsi_decide_disposition(command);
    if (disposition == SUCCESS && req_op(scsi_cmd_to_rq(command)) == REQ_OP_FLUSH && was_put_off(command))
        return ADD_TO_MLQUEUE;
    return disposition;
}

/* The error handler's own commands end here. The one that follows a reset consumes the disk's only report of it. */
void __wrap_scsi_eh_done(struct scsi_cmnd *command)
{
    check_for_loss(command);
    __real_scsi_eh_done(command);
}

/* aacraid has reset its controller. It does so by itself when the firmware fails, even with no command in flight. */
void __wrap_scsi_host_complete_all_commands(struct Scsi_Host *host, enum scsi_host_status status)
{
    struct scsi_device *device;
    shost_for_each_device(device, host)
    {
        if (status == DID_RESET && shoal_is_in_use(&device->sdev_gendev))
            host_panic("the controller was reset, and may have lost its cache");
    }
    __real_scsi_host_complete_all_commands(host, status);
}

/* The NVMe driver has disabled its controller, and is about to queue the open requests again. */
void __wrap_nvme_cancel_tagset(struct nvme_ctrl *controller)
{
    if (shoal_is_in_use(controller->device))
        host_panic("the controller was reset, and may have lost its cache");
    __real_nvme_cancel_tagset(controller);
}
