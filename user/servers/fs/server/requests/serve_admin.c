/* fs.msg. */
#include "files/order/permits.h"
#include "heal/sweep.h"
#include "quorum/lease.h"
#include "server/server.h"
#include "store/drives.h"

#include <abi/cluster.h>

static err_t on_holders(struct request *r, const struct fs_holders_in *in, struct fs_holders_out *out)
{
    struct inode inode;
    struct array rows = {0};
    TRY(request_look_up(r, in->path, &inode));
    err_t err = E_SYMLINK;
    if (inode.fields.header.type != FILE_SYMLINK)
        err = inspect_holders(&the_fs, &inode, &rows);
    value_drop(inode.value);
    out->rows = request_output(r, &rows, &out->rows_length);
    return err;
}

static err_t on_status(struct request *r, const struct fs_status_in *in, struct fs_status_out *out)
{
    struct fs_status status;
    struct array report = {0};
    err_t err = inspect_status(&the_fs, &status, &report);
    array_insert(&report, 0, SLICE_OF(status));
    if (!err)
        err = lent_write(r->reply, 0, report.at, smaller(report.bytes, in->report_length));
    array_free(&report);
    return err;
}

static err_t on_disks(struct request *r, const struct fs_disks_in *in, struct fs_disks_out *out)
{
    struct fs_status status;
    struct array rows = {0};
    err_t err = inspect_disks(&the_fs, &status, &rows);
    struct buffer *report =
        buffer_join(SLICE_OF(status), slice_from(array_slice(&rows), in->first * sizeof(struct fs_disk_row)));
    if (!err)
        err = lent_write(r->reply, 0, report->data, smaller(report->bytes, in->report_length));
    buffer_drop(report);
    array_free(&rows);
    return err;
}

/* A server that has not yet opened its disks will find them all. */
static err_t on_scan(struct request *r, const struct fs_scan_in *in, struct fs_scan_out *out)
{
    const struct store *first = the_fs.drives[0].replica.store;
    if (!first)
        return E_OK;
    drives_test(&the_fs);
    err_t err = E_BUSY;
    if (!first->in_memory)
        err = drives_scan(&the_fs);
    return err == E_AGAIN ? E_OK : err;
}

static err_t on_drain(struct request *r, const struct fs_drain_in *in, struct fs_drain_out *out)
{
    char disk[FS_DISK_NAME_BYTES] = "";
    strncpy(disk, in->disk, sizeof disk - 1);
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return departure_drain_disk(&the_fs, in->node, disk, in->undo);
}

static err_t on_medium(struct request *r, const struct fs_medium_in *in, struct fs_medium_out *out)
{
    out->in_memory = the_fs.roster && the_fs.roster->in_memory;
    return E_OK;
}

static err_t on_counters(struct request *r, const struct fs_counters_in *in, struct fs_counters_out *out)
{
    out->permit_requests = the_fs.order->requests;
    return E_OK;
}

static err_t on_sync(struct request *r, const struct fs_sync_in *in, struct fs_sync_out *out)
{
    return files_commit_all(&the_fs, 0);
}

static err_t on_scrub(struct request *r, const struct fs_scrub_in *in, struct fs_scrub_out *out)
{
    if (badge_user(r->badge) != OWNER_ADMIN)
        return E_ACCESS;
    TRY(volume_open(&the_fs));
    return sweep_everywhere(&the_fs, FS_SCRUB);
}

static err_t on_scrubbing(struct request *r, const struct fs_scrubbing_in *in, struct fs_scrubbing_out *out)
{
    return audit_find_scrub(&the_fs, &out->is_scrubbing);
}

static err_t on_abandon(struct request *r, const struct fs_abandon_in *in, struct fs_abandon_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return volume_abandon(&the_fs, in->node);
}

static err_t on_fence(struct request *r, const struct fs_fence_in *in, struct fs_fence_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_SERVE));
    return lease_fence_others(&the_fs);
}

static err_t on_depart(struct request *r, const struct fs_depart_in *in, struct fs_depart_out *out)
{
    struct departure *departure = request_scratch(r);
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    if (in->how < FS_DEPART_DRAIN || in->how > FS_DEPART_KEEP_DATA)
        return E_INVALID;
    TRY(departure_ask(&the_fs, in->node, in->how, departure));
    out->verdict = departure->verdict;
    out->words = departure->words;
    out->words_length = (uint32_t)strlen(departure->words);
    return E_OK;
}

const struct fs_server admin_handlers = {.holders = on_holders,
                                         .depart = on_depart,
                                         .status = on_status,
                                         .medium = on_medium,
                                         .counters = on_counters,
                                         .disks = on_disks,
                                         .scan = on_scan,
                                         .drain = on_drain,
                                         .sync = on_sync,
                                         .scrub = on_scrub,
                                         .scrubbing = on_scrubbing,
                                         .abandon = on_abandon,
                                         .fence = on_fence};
