#include "encryption.h"

#include "keyring.h"
#include "selection.h"

#include <abi/cluster.h>
#include <base/time_units.h>
#include <base/try.h>
#include <idl/cluster.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <seal/primitives.h>
#include <string.h>
#include <xts/xts.h>

#define BOOT_NS (60 * NS_PER_S) /* after which the kernel has surely read the keys in its log */

enum { PERIOD_MS = 1000 };

static bool lacks_log; /* the kernel was told to go without its log */

static enum partition_state state_of(const struct disk *disk, enum disk_role role)
{
    return disk_is_selected(disk) ? disk->volume.partitions[role].state : PARTITION_NONE;
}

static bool has_state(const struct disk *disk, enum partition_state state)
{
    return state_of(disk, DISK_ROLE_LOG) == state || state_of(disk, DISK_ROLE_DATA) == state;
}

/* NULL: nothing is wrong, or it is too early to tell. */
static const char *trouble_of(const struct disk *disk)
{
    if (has_state(disk, PARTITION_DAMAGED))
        return "has an encrypted partition whose header is damaged, or is of a later release";
    if (!has_state(disk, PARTITION_LOCKED) && !has_state(disk, PARTITION_KEYLESS))
        return NULL;
    if (!xts_is_supported())
        return "is encrypted, but this CPU has no AES instructions";
    const bool may_need_log = state_of(disk, DISK_ROLE_LOG) != PARTITION_LOCKED && os_deadline_ms(0) < BOOT_NS;
    if (keyring_has_keys() && has_state(disk, PARTITION_LOCKED) && !may_need_log)
        return "is encrypted under another cluster key; see `status`";
    return NULL;
}

static void report_trouble(struct disk *disk)
{
    const char *trouble = trouble_of(disk);
    if (trouble && trouble != disk->trouble)
        disk_report(LOG_SEVERITY_ERROR, disk, trouble);
    if (!trouble && disk->trouble && has_state(disk, PARTITION_ENCRYPTED))
        disk_report(LOG_SEVERITY_INFO, disk, "has been unlocked");
    disk->trouble = trouble;
}

/* A log that was opened by `key enter` would be locked again after a reboot. */
static void take_up_log(const struct disk *disk)
{
    if (!lacks_log || state_of(disk, DISK_ROLE_LOG) != PARTITION_ENCRYPTED ||
        !disk->volume.partitions[DISK_ROLE_LOG].is_current)
        return;
    lacks_log = false;
    if (!keyring_suits_next_boot())
        return;
    disk_report(LOG_SEVERITY_WARNING, disk, "now opens with the new cluster key; the node reboots to use its log");
    (void)cluster_power(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, 0, CLUSTER_POWER_REBOOT);
}

uint64_t encryption_update(void)
{
    const struct disk *failed = keyring_update();
    if (failed) { /* its driver may have restarted, and it is then probed anew */
        inventory_refresh();
        (void)keyring_update();
    }
    if (failed && failed->retry_keys_at > os_deadline_ms(0))
        disk_report(LOG_SEVERITY_ERROR, failed, "has an encrypted partition whose header could not be updated");
    keyring_confirm();
    EACH_DISK (d) {
        report_trouble(d);
        take_up_log(d);
    }
    return keyring_is_needed() ? os_deadline_ms(PERIOD_MS) : DEADLINE_NEVER;
}

static err_t why_closed(const struct disk *disk, enum disk_role role)
{
    const enum partition_state state = state_of(disk, role);
    if (state == PARTITION_DAMAGED)
        return E_IO;
    if (state != PARTITION_LOCKED && state != PARTITION_KEYLESS && state != PARTITION_WIPING)
        return E_OK;
    if (!xts_is_supported() || disk->has_failed_wipe)
        return E_IO;
    if (!keyring_has_keys() || state == PARTITION_WIPING)
        return E_AGAIN;
    const struct partition *p = &disk->volume.partitions[role];
    if (state == PARTITION_KEYLESS)
        return p->is_current ? E_AGAIN : E_IO;
    return p->awaits_typing ? E_AGAIN : E_ACCESS;
}

err_t encryption_why_closed(enum disk_role role)
{
    EACH_DISK (d)
        TRY(why_closed(d, role));
    return E_OK;
}

void encryption_note_refused_log(void)
{
    lacks_log = true;
}

/* ---- conversion and erasing ---- */

struct disk *encryption_next_to_wipe(void)
{
    for (uint32_t role = 0; role < DISK_ROLES; role++)
        EACH_DISK (d)
            if (state_of(d, role) == PARTITION_WIPING)
                return d;
    return NULL;
}

err_t encryption_wipe_more(struct disk *disk)
{
    const err_t err = volume_wipe_more(&disk->volume);
    disk->has_failed_wipe = err != E_OK;
    if (err != E_OK)
        disk_report(LOG_SEVERITY_ERROR, disk, "could not be overwritten: I/O error");
    else if (has_state(disk, PARTITION_WIPING))
        disk_report(LOG_SEVERITY_INFO, disk, "is being overwritten before it is encrypted");
    else
        disk_report(LOG_SEVERITY_INFO, disk, "has been overwritten");
    return err;
}

err_t encryption_convert(struct disk *disk, bool only_checks)
{
    if (!xts_is_supported())
        return E_NOT_SUPPORTED;
    TRY(volume_can_encrypt(&disk->volume));
    if (state_of(disk, DISK_ROLE_LOG) != PARTITION_NONE && !keyring_has_only_boot_key())
        return E_CONFLICT;
    if (only_checks)
        return E_OK;
    if (inventory_revoke(disk) != E_OK || volume_encrypt(&disk->volume) != E_OK)
        return E_IO;
    return E_OK;
}

static err_t check_erasable(const struct disk *disk)
{
    const struct volume *v = &disk->volume;
    if (v->content == DISK_UNREADABLE)
        return E_IO;
    const enum partition_state log = v->partitions[DISK_ROLE_LOG].state, data = v->partitions[DISK_ROLE_DATA].state;
    if ((log == PARTITION_NONE && data == PARTITION_NONE) || log == PARTITION_CLEAR || data == PARTITION_CLEAR)
        return E_NOT_SUPPORTED;
    if (log == PARTITION_WIPING || data == PARTITION_WIPING) /* it still holds what it held in the clear */
        return E_NOT_SUPPORTED;
    return disk->read_only ? E_READ_ONLY : E_OK;
}

err_t encryption_erase(struct disk *disk)
{
    TRY(check_erasable(disk));
    if (inventory_revoke(disk) != E_OK)
        return E_IO;
    TRY(check_erasable(disk));
    if (volume_destroy_keys(&disk->volume) != E_OK)
        return E_IO;
    disk_report(LOG_SEVERITY_WARNING, disk, "was erased by the operator");
    return E_OK;
}

/* ---- rows ---- */

static uint64_t fingerprint_of(const struct partition *p)
{
    static const char purpose[] = "shoal fingerprint";
    uint64_t hash[4];
    seal_sha256(purpose, sizeof purpose, p->key, sizeof p->key, (uint8_t *)hash);
    return (uint32_t)hash[0];
}

static struct disk_encryption row_of(const struct disk *disk)
{
    struct disk_encryption row = {.is_selected = disk_is_selected(disk), .is_wanted = selection_encrypts()};
    strcpy(row.serial, disk->serial);
    if (disk->first_path) /* that row tells about the disk */
        return row;
    const bool is_silent = !disk->present && inventory.incomplete;
    if (is_silent || (disk->present && disk->volume.medium.bytes && disk->volume.content == DISK_UNREADABLE))
        row.faults |= DISK_FAULT_UNREADABLE;
    if (disk->has_failed_wipe)
        row.faults |= DISK_FAULT_WIPE;
    for (uint32_t role = 0; disk->present && role < DISK_ROLES; role++) {
        const struct partition *p = &disk->volume.partitions[role];
        row.states[role] = p->state;
        if (p->state == PARTITION_WIPING)
            row.wiped_percent = (uint32_t)(p->wiped * 100 / disk->volume.gpt.partitions[role].bytes);
        if (p->state == PARTITION_ENCRYPTED)
            row.fingerprint |= fingerprint_of(p) << 32 * role;
        if (p->state == PARTITION_ENCRYPTED && !p->is_current)
            row.faults |= DISK_FAULT_HEADER;
    }
    return row;
}

err_t encryption_handle_rows(struct request *r, const struct disks_encryption_in *in, struct disks_encryption_out *out)
{
    static struct disk_encryption rows[DISKS_ENCRYPTION_ROWS_MAX / sizeof(struct disk_encryption)];
    uint32_t count = 0;
    for (uint32_t index = in->first; index < inventory.count && count < sizeof rows / sizeof *rows; index++)
        rows[count++] = row_of(&inventory.disks[index]);
    out->rows = rows;
    out->rows_length = count * sizeof *rows;
    return E_OK;
}
