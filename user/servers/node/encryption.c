/* Lets other nodes see how this node's disks are encrypted, and lets admins convert them.
 *
 * A node cannot work once its log is gone. The disk with the log is therefore converted as the last step of a reboot.
 */
#include "server.h"

#include <base/assert.h>
#include <base/levels.h>
#include <base/try.h>
#include <control/cluster.h>
#include <idl/disks.h>
#include <idl/fs.h>
#include <shoal/fd.h>

#define ROWS_MS       500u /* for which other callers of this server may have to wait */
#define CONVERT_MS    60000u
#define UNDRAIN_TRIES 20u
#define UNDRAIN_US    250000

static struct {
    _Atomic bool is_due;
    bool undrains;
    uint32_t index;
    char serial[NODE_ENCRYPT_SERIAL_MAX + 1];
} log_disk;

static err_t read_rows(uint32_t first, uint32_t ms, const void **rows_out, uint32_t *bytes_out)
{
    static struct disk_encryption rows[DISKS_ENCRYPTION_ROWS_MAX / sizeof(struct disk_encryption)];
    handle_t server;
    if (os_lookup("disks", os_deadline_ms(ms), &server))
        return E_TIMED_OUT;
    const err_t err = disks_encryption(server, os_deadline_ms(ms), first, rows, sizeof rows, bytes_out);
    os_handle_close(server);
    *rows_out = rows;
    return err ? E_TIMED_OUT : E_OK;
}

err_t encryption_handle_rows(struct request *r, const struct node_encryption_in *in, struct node_encryption_out *out)
{
    return read_rows(in->first, ROWS_MS, &out->rows, &out->rows_length);
}

static err_t convert(uint32_t index, bool only_checks, const char *serial)
{
    handle_t server;
    TRY(os_lookup("disks", os_deadline_ms(CONVERT_MS), &server));
    const err_t err = disks_encrypt(server, os_deadline_ms(CONVERT_MS), index, only_checks, serial);
    os_handle_close(server);
    return err;
}

/* An idle store would count as a replica for another minute. */
static err_t convert_data_disk(uint32_t index, const char *serial)
{
    handle_t files;
    const err_t err = convert(index, false, serial);
    if (shoal_data_service(&files) == E_OK) {
        (void)fs_scan(files, os_deadline_ms(ANSWER_MS));
        os_handle_close(files);
    }
    return err;
}

err_t encryption_handle_convert(struct request *r, const struct node_encrypt_in *in, struct node_encrypt_out *out)
{
    const void *rows;
    uint32_t level, bytes;
    if (r->badge != BADGE_ADMIN || control_level_read(shoal_cluster(), &level) || level < LEVEL_PREVIOUS_RELEASE)
        return E_NO_RIGHT;
    if (log_disk.is_due || shutdown_has_begun())
        return E_BUSY;
    TRY(convert(in->index, true, in->serial));
    if (in->only_checks)
        return E_OK;
    TRY(read_rows(in->index, CONVERT_MS, &rows, &bytes));
    if (bytes == 0)
        return E_NOT_FOUND;
    if (((const struct disk_encryption *)rows)->states[DISK_ROLE_LOG] == PARTITION_NONE)
        return convert_data_disk(in->index, in->serial);
    log_disk.index = in->index;
    log_disk.undrains = in->undrains;
    strcpy(log_disk.serial, in->serial);
    log_disk.is_due = true;
    const err_t err = cluster_power(shoal_cluster(), DEADLINE_NEVER, 0, CLUSTER_POWER_REBOOT);
    log_disk.is_due = !err;
    return err;
}

/* The leader makes one change at a time. */
static void undrain(uint32_t node)
{
    char words[CLUSTER_MEMBERS_WORDS_MAX + 1];
    uint32_t refused = E_BUSY;
    for (uint32_t tries = 0; tries < UNDRAIN_TRIES && refused; tries++)
        if (cluster_members(shoal_cluster(), os_deadline_ms(ANSWER_MS), CLUSTER_MEMBERS_ADD, node, &refused, words) ||
            refused)
            usleep(UNDRAIN_US);
    if (refused)
        os_log_error("node: this node stays drained; run `nodes undrain %u` after its reboot", node);
}

void encryption_convert_log_disk(uint32_t own_node)
{
    if (!log_disk.is_due)
        return;
    ASSERT(shutdown_has_begun()); /* the node cannot work without its log */
    if (log_disk.undrains)
        undrain(own_node);
    shutdown_renew();
    const err_t err = convert(log_disk.index, false, log_disk.serial);
    if (err)
        os_log_error("node: disk%u could not be converted: %s", log_disk.index, os_error_text(err));
}
