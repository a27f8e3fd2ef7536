/* transfer.msg. All handlers block. */
#include "files/history/frozen.h"
#include "heal/heal.h"
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "server/server.h"
#include "snapshots/catalog.h"
#include "snapshots/transfer.h"

#include <abi/cluster.h>

static err_t admit(handle_t authority)
{
    TRY(cluster_require(authority, CLUSTER_MAY_ADMIN));
    return volume_open(&the_fs);
}

static err_t on_volume(struct request *r, const struct transfer_volume_in *in, struct transfer_volume_out *out)
{
    TRY(admit(in->authority));
    out->volume = the_fs.roster->volume;
    return fs_last_id_range(&the_fs, &out->last_range);
}

static err_t on_list(struct request *r, const struct transfer_list_in *in, struct transfer_list_out *out)
{
    struct comparison c = {in->snapshot,
                           in->base,
                           in->directory,
                           in->position,
                           smaller(in->entries_length, IPC_LENT_MAX),
                           .only_added = in->only_added};
    TRY(admit(in->authority));
    err_t err = export_entries(&the_fs, &c);
    if (!err && c.rows.bytes)
        err = lent_write(r->reply, 0, c.rows.at, c.rows.bytes);
    out->next = c.next;
    out->count = (uint32_t)c.rows.bytes;
    array_free(&c.rows);
    return err;
}

static err_t on_extents(struct request *r, const struct transfer_extents_in *in, struct transfer_extents_out *out)
{
    struct comparison c = {in->snapshot, in->base, in->inode, in->offset, .rows_bytes_max = TRANSFER_EXTENTS_ROWS_MAX};
    TRY(admit(in->authority));
    const err_t err = export_extents(&the_fs, &c);
    out->next = c.next;
    out->is_cut = c.is_cut;
    out->rows = request_output(r, &c.rows, &out->rows_length);
    return err;
}

static err_t on_open(struct request *r, const struct transfer_open_in *in, struct transfer_open_out *out)
{
    struct value *value;
    struct inode inode;
    TRY(admit(in->authority));
    TRY(in->snapshot ? frozen_read(&the_fs, in->snapshot, in->inode, &value) : record_read(&the_fs, in->inode, &value));
    const bool exists =
        inode_decode(value, &inode) == E_OK && (in->snapshot || inode.fields.header.type == FILE_REGULAR);
    struct file *file = exists ? file_acquire(&the_fs, &inode) : NULL;
    value_drop(value);
    if (!file)
        return E_NO_ENTRY;
    struct opener opener = opener_of_file(file, in->snapshot ? OPEN_READ : OPEN_WRITE, OWNER_ADMIN, 0);
    out->file_give = true;
    return badge_create(&opener, &out->file);
}

static err_t on_reserve(struct request *r, const struct transfer_reserve_in *in, struct transfer_reserve_out *out)
{
    TRY(admit(in->authority));
    reaper_flush(&the_fs);
    return snapshots_reserve_ranges(&the_fs, in->last_range);
}

static err_t on_create(struct request *r, const struct transfer_create_in *in, struct transfer_create_out *out)
{
    TRY(admit(in->authority));
    TRY(in->entries_length > IPC_LENT_MAX ? E_INVALID : lent_read(r->reply, 0, request_scratch(r), in->entries_length));
    return import_create(&the_fs, (struct slice){request_scratch(r), in->entries_length});
}

static err_t on_change(struct request *r, const struct transfer_change_in *in, struct transfer_change_out *out)
{
    const struct slice entry = {request_scratch(r), in->entry_length};
    TRY(admit(in->authority));
    TRY(entry.bytes > IPC_LENT_MAX ? E_INVALID : lent_read(r->reply, 0, request_scratch(r), entry.bytes));
    return import_change(&the_fs, in->change, entry, in->trash);
}

const struct transfer_server transfer_handlers = {.volume = on_volume,
                                                  .list = on_list,
                                                  .extents = on_extents,
                                                  .open = on_open,
                                                  .reserve = on_reserve,
                                                  .create = on_create,
                                                  .change = on_change};
