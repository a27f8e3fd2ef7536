/* replicas.msg. */
#include "heal/heal.h"
#include "shoal/name_space.h"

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

const struct replicas_server replicas_handlers = {.where_at = on_where_at};
