/* The disks server: applies the `disk` setting and hands out partitions. Their I/O goes straight to the driver. */
#include "disk_watch.h"
#include "encryption.h"
#include "keyring.h"
#include "selection.h"

#include <base/compare.h>
#include <base/try.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <string.h>

enum { BIT_TICK = 1, CHECK_PAUSE_MS = 2, CHECK_RETRY_MS = 10000 };
enum { SERVER_PRIORITY = 20 /* as in disks.svc */, CHECK_PRIORITY = PRIORITY_NORMAL + 1 };

static handle_t timer;
static uint64_t step_at; /* of the next check or wipe */

static bool has_partition(const struct disk *disk, enum disk_role role)
{
    const enum partition_state state = disk->volume.partitions[role].state;
    return disk_is_selected(disk) && state != PARTITION_NONE && state != PARTITION_ERASED;
}

/* One that is there, but may not be open. The disk `except` does not count. */
static bool node_has_partition(enum disk_role role, const struct disk *except)
{
    EACH_DISK (d)
        if (has_partition(d, role) && (!except || d != except))
            return true;
    return false;
}

static bool is_open(const struct disk *disk, enum disk_role role)
{
    const enum partition_state state = disk->volume.partitions[role].state;
    return disk_is_selected(disk) && (state == PARTITION_CLEAR || state == PARTITION_ENCRYPTED);
}

static struct disk *with_open_partition(enum disk_role role, uint32_t index)
{
    EACH_DISK (d)
        if (is_open(d, role) && index-- == 0)
            return d;
    return NULL;
}

static struct disk *with_content(enum disk_content content)
{
    EACH_DISK (d)
        if (disk_is_selected(d) && d->volume.content == content)
            return d;
    return NULL;
}

/* One that is locked may be another cluster's, and is left as it is. */
static struct disk *next_to_check(void)
{
    EACH_DISK (d)
        if (d->volume.content == DISK_CHECKING && is_open(d, DISK_ROLE_LOG))
            return d;
    return NULL;
}

/* A disk that will get a data partition, other than `except`. */
static bool is_checking(const struct disk *except)
{
    EACH_DISK (d)
        if (d->volume.content == DISK_CHECKING && has_partition(d, DISK_ROLE_LOG) && (!except || d != except))
            return true;
    return false;
}

static bool some_unreadable(void)
{
    return inventory.incomplete || with_content(DISK_UNREADABLE);
}

static bool is_in_use(const struct disk *disk)
{
    return has_partition(disk, DISK_ROLE_LOG) || has_partition(disk, DISK_ROLE_DATA);
}

static void claim(struct disk *disk)
{
    disk_report(LOG_SEVERITY_INFO, disk, "is being read to check that it is blank");
    err_t err = volume_claim(&disk->volume, selection_encrypts());
    if (err == E_OK) {
        disk_report(LOG_SEVERITY_INFO, disk, "was blank and is now partitioned");
    } else if (err != E_EXISTS) {
        disk_report(LOG_SEVERITY_ERROR, disk, "could not be partitioned: I/O error");
        disk->volume.content = DISK_UNREADABLE;
    }
}

/* An unreadable disk may hold the log, and a new log on another disk would silently replace it. */
static bool needs_log(void)
{
    return !node_has_partition(DISK_ROLE_LOG, NULL) && !some_unreadable();
}

static void explain_missing_log(void)
{
    if (with_content(DISK_FOREIGN))
        disk_report(LOG_SEVERITY_WARNING, with_content(DISK_FOREIGN),
                    "holds other data and is not used; `disk init` erases it");
    else if (with_content(DISK_UNPARTITIONED))
        disk_report(LOG_SEVERITY_WARNING, with_content(DISK_UNPARTITIONED),
                    "is too small: 6 MiB are needed, or 8 MiB with encryption");
    else if (selection_serial())
        disk_report(LOG_SEVERITY_ERROR, NULL, "no such log disk; see `disk list`");
}

/* The disk that gets the next step. A node cannot start before its log is wiped, so wipes come first. */
static struct disk *with_background_work(void)
{
    struct disk *wiping = encryption_next_to_wipe();
    return wiping ? wiping : next_to_check();
}

/* After anything that may have probed or changed a disk. */
static void update_and_schedule(void)
{
    uint64_t due = encryption_update();
    if (with_background_work())
        due = smaller(due, larger(step_at, os_deadline_ms(CHECK_PAUSE_MS)));
    if (due != DEADLINE_NEVER)
        os_control(timer, OP_NOTIFICATION_TIMER, due, BIT_TICK, 0, 0);
}

static void prepare_disks(void)
{
    inventory_refresh();
    EACH_DISK (d)
        if (disk_is_selected(d) && d->stalls && !node_has_partition(DISK_ROLE_LOG, NULL))
            inventory_await(d);
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count && needs_log(); d++)
        if (disk_is_selected(d) && d->volume.content == DISK_UNPARTITIONED &&
            d->volume.medium.bytes >= volume_bytes_min(true, selection_encrypts()))
            claim(d);
    if (needs_log())
        explain_missing_log();
    update_and_schedule();
}

static err_t check_more(struct disk *disk)
{
    const err_t err = volume_check_more(&disk->volume);
    if (err == E_EXISTS) {
        disk_report(LOG_SEVERITY_WARNING, disk,
                    "holds other data after the log partition, so it gets no data partition");
    } else if (err != E_OK) {
        disk_report(LOG_SEVERITY_ERROR, disk, "could not be checked: I/O error");
    } else if (disk->volume.content == DISK_CHECKING) {
        disk_report(LOG_SEVERITY_INFO, disk,
                    "gets its data partition once it has read as blank; `disk init` skips the check");
    } else {
        disk_report(LOG_SEVERITY_INFO, disk, "was blank and is now partitioned");
    }
    return err;
}

/* A step leaves programs twice the CPU time that it took. */
static uint32_t pause_ms_after(uint64_t used_ns)
{
    return (uint32_t)larger(CHECK_PAUSE_MS, 2 * used_ns / 1000000);
}

/* On a fast disk a step never waits, so it runs below the file server. It stays above programs, which could otherwise
 * keep this server from answering. */
static void take_step(struct disk *disk)
{
    const uint64_t used_before = os_clock(CLOCK_ID_THREAD_NS);
    os_control(os_self()->handle, OP_THREAD_PRIORITY, CHECK_PRIORITY, 0, 0, 0);
    err_t err;
    if (disk == encryption_next_to_wipe())
        err = encryption_wipe_more(disk);
    else
        err = check_more(disk);
    os_control(os_self()->handle, OP_THREAD_PRIORITY, SERVER_PRIORITY, 0, 0, 0);
    if (err != E_OK && err != E_EXISTS)
        inventory_refresh();
    step_at = os_deadline_ms(err == E_OK ? pause_ms_after(os_clock(CLOCK_ID_THREAD_NS) - used_before) : CHECK_RETRY_MS);
}

static void tick(struct server *server, uint64_t bits)
{
    if (!inventory.count) /* after a restart, when the partitions' users may never call */
        inventory_refresh();
    struct disk *disk = with_background_work();
    if (disk && os_deadline_ms(0) >= step_at)
        take_step(disk);
    update_and_schedule();
}

static err_t open_contents(const struct disk *disk, enum disk_role role, handle_t *block_out)
{
    return inventory_open(disk, volume_contents(&disk->volume, role), block_out) == E_OK ? E_OK : E_IO;
}

static uint32_t key_bytes(const struct partition *p)
{
    return p->state == PARTITION_ENCRYPTED ? sizeof p->key : 0;
}

static err_t find_partition(uint32_t role, uint32_t index, const struct disk **disk_out)
{
    if (role >= DISK_ROLES || strcmp(selection_setting(), "none") == 0)
        return E_NOT_FOUND;
    if (index == 0)
        prepare_disks();
    *disk_out = with_open_partition(role, index);
    if (*disk_out)
        return E_OK;
    if (role == DISK_ROLE_DATA && is_checking(NULL))
        return E_AGAIN;
    TRY(encryption_why_closed(role));
    return some_unreadable() ? E_IO : E_NOT_FOUND;
}

static err_t handle_open(struct request *r, const struct disks_open_in *in, struct disks_open_out *out)
{
    const struct disk *disk;
    const err_t err = find_partition(in->role, in->index, &disk);
    TRY(err == E_ACCESS ? E_AGAIN : err);
    TRY(open_contents(disk, in->role, &out->block));
    out->block_give = true;
    out->sector_bytes = disk->volume.medium.sector_bytes;
    return E_OK;
}

static err_t handle_open_log(struct request *r, const struct disks_open_log_in *in, struct disks_open_log_out *out)
{
    const struct disk *disk;
    const err_t err = find_partition(DISK_ROLE_LOG, in->index, &disk);
    if (err == E_ACCESS && in->index == 0)
        encryption_note_refused_log();
    if (err == E_AGAIN && in->index > 0 && keyring_has_keys()) /* an earlier one may be the node's log */
        return E_ACCESS;
    TRY(err);
    TRY(open_contents(disk, DISK_ROLE_LOG, &out->block));
    out->block_give = true;
    out->sector_bytes = disk->volume.medium.sector_bytes;
    out->key = disk->volume.partitions[DISK_ROLE_LOG].key;
    out->key_length = key_bytes(&disk->volume.partitions[DISK_ROLE_LOG]);
    return E_OK;
}

static err_t handle_open_store(struct request *r, const struct disks_open_store_in *in,
                               struct disks_open_store_out *out)
{
    if (in->index >= inventory.count || !has_partition(&inventory.disks[in->index], DISK_ROLE_DATA))
        return E_IO;
    const struct disk *disk = &inventory.disks[in->index];
    const struct partition *p = &disk->volume.partitions[DISK_ROLE_DATA];
    if (!is_open(disk, DISK_ROLE_DATA))
        return p->state == PARTITION_WIPING || p->state == PARTITION_KEYLESS ? E_AGAIN : E_IO;
    out->block_give = true;
    out->key = p->key;
    out->key_length = key_bytes(p);
    return open_contents(disk, DISK_ROLE_DATA, &out->block);
}

static err_t handle_list(struct request *r, const struct disks_list_in *in, struct disks_list_out *out)
{
    static struct disk_row row;
    if (in->index == 0) {
        inventory_refresh();
        update_and_schedule();
    }
    if (in->index >= inventory.count)
        return E_NOT_FOUND;
    const struct disk *disk = &inventory.disks[in->index];
    const struct volume *v = &disk->volume;
    row = (struct disk_row){.bytes = v->medium.bytes,
                            .checked_bytes = v->checked,
                            .sector_bytes = v->medium.sector_bytes,
                            .content = disk->present ? v->content : DISK_UNREADABLE,
                            .read_only = disk->read_only,
                            .in_use = is_in_use(disk)};
    for (uint32_t role = 0; role < DISK_ROLES; role++)
        row.partition_bytes[role] = v->gpt.partitions[role].bytes;
    strcpy(row.driver, disk->driver);
    strcpy(row.serial, disk->serial);
    strcpy(row.model, disk->model);
    out->row = &row;
    out->row_length = sizeof row;
    return E_OK;
}

static err_t handle_health(struct request *r, const struct disks_health_in *in, struct disks_health_out *out)
{
    static struct disk_health row;
    if (in->index >= inventory.count)
        return E_NOT_FOUND;
    watch_read(&inventory.disks[in->index], &row);
    out->row = &row;
    out->row_length = sizeof row;
    return E_OK;
}

/* A disk of which nothing can be opened has no user, and may be erased. */
static bool has_users(const struct disk *disk)
{
    for (uint32_t role = 0; role < DISK_ROLES; role++) {
        const enum partition_state state = disk->volume.partitions[role].state;
        if (has_partition(disk, role) && state != PARTITION_LOCKED && state != PARTITION_DAMAGED)
            return true;
    }
    return false;
}

static err_t initialise(struct disk *disk, bool adds)
{
    if (disk->read_only)
        return E_READ_ONLY;
    if (has_users(disk)) {
        if (disk->volume.content != DISK_CHECKING)
            return E_BUSY;
        return volume_add_data(&disk->volume);
    }
    bool has_log = disk_is_selected(disk) && node_has_partition(DISK_ROLE_LOG, disk);
    if (has_log && !adds && (node_has_partition(DISK_ROLE_DATA, disk) || is_checking(disk)))
        return E_EXISTS; /* a second data partition could be mistaken for the first */
    return volume_erase(&disk->volume, !has_log && !adds, selection_encrypts());
}

/* Its first path. NULL: there is no such disk any more. */
static struct disk *find_named(uint32_t index, const char *serial)
{
    inventory_refresh();
    update_and_schedule();
    struct disk *disk = index < inventory.count ? &inventory.disks[index] : NULL;
    if (!disk || !disk->present || strcmp(disk->serial, serial) != 0)
        return NULL;
    return disk->first_path ? disk->first_path : disk;
}

static err_t initialise_named(uint32_t index, const char *serial, bool adds)
{
    struct disk *disk = find_named(index, serial);
    if (!disk)
        return E_NOT_FOUND;
    err_t err = initialise(disk, adds);
    disk->retry_keys_at = 0;
    if (err == E_OK)
        disk_report(LOG_SEVERITY_INFO, disk, "was initialised by the operator");
    update_and_schedule();
    return err;
}

static err_t handle_encrypt(struct request *r, const struct disks_encrypt_in *in, struct disks_encrypt_out *out)
{
    struct disk *disk = find_named(in->index, in->serial);
    if (!disk || !disk_is_selected(disk))
        return E_NOT_FOUND;
    const err_t err = encryption_convert(disk, in->only_checks);
    update_and_schedule();
    return err;
}

static err_t handle_erase(struct request *r, const struct disks_erase_in *in, struct disks_erase_out *out)
{
    struct disk *disk = find_named(in->index, in->serial);
    if (!disk)
        return E_NOT_FOUND;
    return encryption_erase(disk);
}

static err_t handle_init(struct request *r, const struct disks_init_in *in, struct disks_init_out *out)
{
    return initialise_named(in->index, in->serial, false);
}

static err_t handle_add(struct request *r, const struct disks_add_in *in, struct disks_add_out *out)
{
    return initialise_named(in->index, in->serial, true);
}

static err_t handle_exercise(struct request *r, const struct disks_exercise_in *in, struct disks_exercise_out *out)
{
    static uint8_t data[MEDIUM_IO_MAX];
    if (in->index >= inventory.count || !inventory.disks[in->index].present)
        return E_NOT_FOUND;
    const struct disk *disk = &inventory.disks[in->index];
    const struct medium *m = &disk->volume.medium;
    if (in->thousandths > 1000)
        return E_RANGE;
    if (m->bytes == 0)
        return E_IO;
    const uint32_t bytes = m->bytes < sizeof data ? (uint32_t)m->bytes : sizeof data;
    const uint64_t sector = (m->bytes - bytes) / m->sector_bytes * in->thousandths / 1000;
    const uint64_t start_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    err_t err = medium_read(m, sector * m->sector_bytes, data, bytes);
    out->read_ns = os_clock(CLOCK_ID_MONOTONIC_NS) - start_ns;
    if (err == E_OK && !disk->read_only)
        out->flush_error = medium_flush(m);
    out->flush_ns = os_clock(CLOCK_ID_MONOTONIC_NS) - start_ns - out->read_ns;
    return err;
}

_Noreturn void os_main(const struct startup *startup)
{
    static const struct disks_server handlers = {.open = handle_open,
                                                 .list = handle_list,
                                                 .init = handle_init,
                                                 .exercise = handle_exercise,
                                                 .add = handle_add,
                                                 .health = handle_health,
                                                 .open_log = handle_open_log,
                                                 .open_store = handle_open_store,
                                                 .encryption = encryption_handle_rows,
                                                 .encrypt = handle_encrypt,
                                                 .erase = handle_erase};
    static const struct service service = DISKS_SERVED_BY(&handlers);
    struct server server = {.services = &service, .service_count = 1, .notified = tick};
    const bool has_restarted = os_setting("restarts") && strcmp(os_setting("restarts"), "0") != 0;
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    if (err == E_OK)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &timer);
    if (err == E_OK)
        err = os_server_bind(&server, timer);
    if (err == E_OK && has_restarted)
        err = os_signal(timer, BIT_TICK);
    if (err == E_OK)
        err = os_publish("disks", server.endpoint);
    if (err == E_OK)
        err = os_serve(&server);
    os_panic("disks: %s", os_error_text(err));
}
