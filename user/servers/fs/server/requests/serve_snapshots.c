/* snapshots.msg. */
#include "server/server.h"
#include "snapshots/catalog.h"

#include <abi/cluster.h>

static err_t on_create(struct request *r, const struct snapshots_create_in *in, struct snapshots_create_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return snapshot_create(&the_fs, in->name, in->kind, &out->epoch);
}

static err_t on_keep(struct request *r, const struct snapshots_keep_in *in, struct snapshots_keep_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return snapshot_keep(&the_fs, in->epoch, in->name);
}

/* The roster stays NULL if /data is unused. */
static err_t refresh(void)
{
    const err_t err = roster_refresh(&the_fs);
    return !err || err == E_NOT_FOUND ? E_OK : E_IO;
}

static err_t on_remove(struct request *r, const struct snapshots_remove_in *in, struct snapshots_remove_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    TRY(refresh());
    const struct fs_snapshot *found = the_fs.roster ? roster_snapshot_named(the_fs.roster, in->name) : NULL;
    if (!found)
        return E_NOT_FOUND;
    return snapshot_remove(&the_fs, found->epoch);
}

static err_t on_list(struct request *r, const struct snapshots_list_in *in, struct snapshots_list_out *out)
{
    struct array rows = {0};
    *out = (struct snapshots_list_out){.rows = request_scratch(r)};
    TRY(refresh());
    if (!the_fs.roster)
        return E_OK;
    const struct snapshots *all = &the_fs.roster->snapshots;
    for (uint32_t i = 0; i < all->count && rows.bytes + sizeof all->at[i] <= SNAPSHOTS_LIST_ROWS_MAX; i++)
        if (all->at[i].epoch > in->after)
            array_add(&rows, SLICE_OF(all->at[i]));
    out->hourly = all->hourly;
    out->daily = all->daily;
    out->rows = request_output(r, &rows, &out->rows_length);
    return E_OK;
}

static err_t on_space(struct request *r, const struct snapshots_space_in *in, struct snapshots_space_out *out)
{
    struct array rows = {0};
    out->next = in->position;
    const err_t err = snapshots_measure(&the_fs, &out->next, &rows);
    out->rows = request_output(r, &rows, &out->rows_length);
    return err;
}

static err_t on_schedule(struct request *r, const struct snapshots_schedule_in *in, struct snapshots_schedule_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return snapshots_set_schedule(&the_fs, in->hourly, in->daily);
}

const struct snapshots_server snapshot_handlers = {.create = on_create,
                                                   .remove = on_remove,
                                                   .list = on_list,
                                                   .space = on_space,
                                                   .schedule = on_schedule,
                                                   .keep = on_keep};
