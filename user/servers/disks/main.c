/* The disks server: applies the `disk` setting and hands out partitions. Their I/O goes straight to the driver. */
#include "disk_watch.h"
#include "inventory.h"

#include <base/compare.h>
#include <base/format.h>
#include <idl/disks.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/setting.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <string.h>

#define SERIAL_PREFIX "serial:"

enum { BIT_CHECK = 1, CHECK_PAUSE_MS = 2, CHECK_RETRY_MS = 10000 };
enum { SERVER_PRIORITY = 20 /* as in disks.svc */, CHECK_PRIORITY = PRIORITY_NORMAL + 1 };

static handle_t timer;
static const char *setting;

static void report(enum log_severity severity, const struct disk *disk, const char *what)
{
    static char last[120];
    char text[sizeof last];
    if (disk)
        base_format(text, sizeof text, "disk%u %s", (unsigned)(disk - inventory.disks), what);
    else
        base_format(text, sizeof text, "disk = %s: %s", setting, what);
    if (strcmp(text, last) != 0)
        os_progress_at(severity, strcpy(last, text));
}

static const char *wanted_serial(void)
{
    if (strncmp(setting, SERIAL_PREFIX, strlen(SERIAL_PREFIX)) != 0)
        return NULL;
    const char *serial = setting + strlen(SERIAL_PREFIX);
    while (*serial == ' ' || *serial == '\t')
        serial++;
    return serial;
}

static bool is_selected(const struct disk *disk)
{
    if (!disk->present || disk->read_only)
        return false;
    return wanted_serial() ? strcmp(disk->serial, wanted_serial()) == 0 : strcmp(setting, "auto") == 0;
}

static struct disk *with_partition(enum disk_role role, uint32_t index)
{
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (is_selected(d) && d->volume.gpt.partitions[role].bytes && index-- == 0)
            return d;
    return NULL;
}

static struct disk *with_content(enum disk_content content)
{
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (is_selected(d) && d->volume.content == content)
            return d;
    return NULL;
}

static bool some_unreadable(void)
{
    return inventory.incomplete || with_content(DISK_UNREADABLE);
}

static bool is_in_use(const struct disk *disk)
{
    return is_selected(disk) &&
           (disk->volume.gpt.partitions[DISK_ROLE_LOG].bytes || disk->volume.gpt.partitions[DISK_ROLE_DATA].bytes);
}

static void claim(struct disk *disk)
{
    report(LOG_SEVERITY_INFO, disk, "is being read to check that it is blank");
    err_t err = volume_claim(&disk->volume);
    if (err == E_OK) {
        report(LOG_SEVERITY_INFO, disk, "was blank and is now partitioned");
    } else if (err != E_EXISTS) {
        report(LOG_SEVERITY_ERROR, disk, "could not be partitioned: I/O error");
        disk->volume.content = DISK_UNREADABLE;
    }
}

/* An unreadable disk may hold the log, and a new log on another disk would silently replace it. */
static bool needs_log(void)
{
    return !with_partition(DISK_ROLE_LOG, 0) && !some_unreadable();
}

static void explain_missing_log(void)
{
    if (with_content(DISK_FOREIGN))
        report(LOG_SEVERITY_WARNING, with_content(DISK_FOREIGN),
               "holds other data and is not used; `disk init` erases it");
    else if (with_content(DISK_UNPARTITIONED))
        report(LOG_SEVERITY_WARNING, with_content(DISK_UNPARTITIONED), "is too small: 6 MiB are needed");
    else if (wanted_serial())
        report(LOG_SEVERITY_ERROR, NULL, "no such log disk; see `disk list`");
}

static void check_after(uint32_t ms)
{
    if (with_content(DISK_CHECKING))
        os_control(timer, OP_NOTIFICATION_TIMER, os_deadline_ms(ms), BIT_CHECK, 0, 0);
}

static void prepare_disks(void)
{
    inventory_refresh();
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count; d++)
        if (is_selected(d) && d->stalls && !with_partition(DISK_ROLE_LOG, 0))
            inventory_await(d);
    for (struct disk *d = inventory.disks; d < inventory.disks + inventory.count && needs_log(); d++)
        if (is_selected(d) && d->volume.content == DISK_UNPARTITIONED && d->volume.medium.bytes >= VOLUME_BYTES_MIN)
            claim(d);
    if (needs_log())
        explain_missing_log();
    check_after(CHECK_PAUSE_MS);
}

/* On a fast disk the check never waits, so it runs below the file server. It stays above programs, which could
 * otherwise keep this server from answering. */
static err_t check_step(struct disk *disk)
{
    os_control(os_self()->handle, OP_THREAD_PRIORITY, CHECK_PRIORITY, 0, 0, 0);
    const err_t err = volume_check_more(&disk->volume);
    os_control(os_self()->handle, OP_THREAD_PRIORITY, SERVER_PRIORITY, 0, 0, 0);
    return err;
}

/* A step leaves programs twice the CPU time that it took. */
static uint32_t pause_ms_after(uint64_t used_ns)
{
    return (uint32_t)larger(CHECK_PAUSE_MS, 2 * used_ns / 1000000);
}

static void check_more(struct server *server, uint64_t bits)
{
    struct disk *disk = with_content(DISK_CHECKING);
    if (!disk || !(bits & BIT_CHECK))
        return;
    const uint64_t used_before = os_clock(CLOCK_ID_THREAD_NS);
    err_t err = check_step(disk);
    if (err == E_EXISTS) {
        report(LOG_SEVERITY_WARNING, disk, "holds other data after the log partition, so it gets no data partition");
    } else if (err != E_OK) {
        report(LOG_SEVERITY_ERROR, disk, "could not be checked: I/O error");
        inventory_refresh();
    } else if (disk->volume.content == DISK_CHECKING) {
        report(LOG_SEVERITY_INFO, disk,
               "gets its data partition once it has read as blank; `disk init` skips the check");
    } else {
        report(LOG_SEVERITY_INFO, disk, "was blank and is now partitioned");
    }
    check_after(err == E_OK ? pause_ms_after(os_clock(CLOCK_ID_THREAD_NS) - used_before) : CHECK_RETRY_MS);
}

static err_t handle_open(struct request *r, const struct disks_open_in *in, struct disks_open_out *out)
{
    if (in->role >= DISK_ROLES || strcmp(setting, "none") == 0)
        return E_NOT_FOUND;
    if (in->index == 0)
        prepare_disks();
    const struct disk *disk = with_partition(in->role, in->index);
    if (!disk && in->role == DISK_ROLE_DATA && with_content(DISK_CHECKING))
        return E_AGAIN;
    if (!disk)
        return some_unreadable() ? E_IO : E_NOT_FOUND;
    if (inventory_open(disk, disk->volume.gpt.partitions[in->role], &out->block) != E_OK)
        return E_IO;
    out->block_give = true;
    out->sector_bytes = disk->volume.medium.sector_bytes;
    return E_OK;
}

static err_t handle_open_data(struct request *r, const struct disks_open_data_in *in, struct disks_open_data_out *out)
{
    const struct disk *disk = in->index < inventory.count ? &inventory.disks[in->index] : NULL;
    if (!disk || !is_selected(disk) || !disk->volume.gpt.partitions[DISK_ROLE_DATA].bytes)
        return E_IO;
    out->block_give = true;
    return inventory_open(disk, disk->volume.gpt.partitions[DISK_ROLE_DATA], &out->block) ? E_IO : E_OK;
}

static err_t handle_list(struct request *r, const struct disks_list_in *in, struct disks_list_out *out)
{
    static struct disk_row row;
    if (in->index == 0)
        inventory_refresh();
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

static err_t initialise(struct disk *disk, bool adds)
{
    if (disk->read_only)
        return E_READ_ONLY;
    if (is_in_use(disk)) {
        if (disk->volume.content != DISK_CHECKING)
            return E_BUSY;
        return volume_add_data(&disk->volume);
    }
    bool has_log = is_selected(disk) && with_partition(DISK_ROLE_LOG, 0);
    if (has_log && !adds && (with_partition(DISK_ROLE_DATA, 0) || with_content(DISK_CHECKING)))
        return E_EXISTS; /* a second data partition could be mistaken for the first */
    return volume_erase(&disk->volume, !has_log && !adds);
}

static err_t initialise_named(uint32_t index, const char *serial, bool adds)
{
    inventory_refresh();
    struct disk *disk = index < inventory.count ? &inventory.disks[index] : NULL;
    if (!disk || !disk->present || strcmp(disk->serial, serial) != 0)
        return E_NOT_FOUND;
    err_t err = initialise(disk, adds);
    if (err == E_OK)
        report(LOG_SEVERITY_INFO, disk, "was initialised by the operator");
    return err;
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
                                                 .open_data = handle_open_data,
                                                 .add = handle_add,
                                                 .health = handle_health};
    static const struct service service = DISKS_SERVED_BY(&handlers);
    struct server server = {.services = &service, .service_count = 1, .notified = check_more};
    setting = os_setting("disk") ? os_setting("disk") : "auto";
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    if (err == E_OK)
        err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &timer);
    if (err == E_OK)
        err = os_server_bind(&server, timer);
    if (err == E_OK)
        err = os_publish("disks", server.endpoint);
    if (err == E_OK)
        err = os_serve(&server);
    os_panic("disks: %s", os_error_text(err));
}
