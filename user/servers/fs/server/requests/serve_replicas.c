/* replicas.msg. */
#include "heal/heal.h"
#include "server/name_space.h"

#include <abi/cluster.h>

static err_t on_where_at(struct request *r, const struct replicas_where_at_in *in, struct replicas_where_at_out *out)
{
    struct inode inode;
    struct array rows = {0};
    TRY(request_look_up_at(r, in->directory, in->path, in->follow, &inode));
    out->next = in->position;
    const err_t err = inspect_pieces(&the_fs, &inode, in->verify, &out->next, &rows);
    value_drop(inode.value);
    out->rows = request_output(r, &rows, &out->rows_length);
    return err;
}

static err_t on_get_mirror(struct request *r, const struct replicas_get_mirror_in *in,
                           struct replicas_get_mirror_out *out)
{
    if (volume_open(&the_fs) || roster_refresh(&the_fs))
        return E_IO;
    out->is_on = the_fs.roster->mirrors_disks;
    return E_OK;
}

static err_t on_set_mirror(struct request *r, const struct replicas_set_mirror_in *in,
                           struct replicas_set_mirror_out *out)
{
    TRY(cluster_require(in->authority, CLUSTER_MAY_ADMIN));
    return mirroring_switch(&the_fs, in->is_on);
}

const struct replicas_server replicas_handlers = {
    .where_at = on_where_at, .get_mirror = on_get_mirror, .set_mirror = on_set_mirror};
