/* Extended attributes in a root. They are the image's until they change. Then the name space keeps them, so they are
 * charged and saved with the stored files: a regular file is copied up, and a directory gets an empty stored file that
 * holds them. */
#include "layer_events.h"

#include <base/try.h>
#include <vfs/xattr.h>

static uint64_t holder_of(const struct entry *e)
{
    return e->stored ? e->stored : e->xattrs;
}

static err_t forward(const struct layer *l, uint64_t number, uint32_t flags, struct vfs_xattr_call *call)
{
    char path[STORED_PATH_BYTES];
    handle_t file;
    stored_path(l, number, path);
    err_t err = names_open(l->names, DEADLINE_NEVER, flags, 0600, path, &file, NULL, NULL);
    if (err)
        return err;
    err = file_xattr(file, DEADLINE_NEVER, call->action, call->argument, call->argument_bytes, call->result,
                     XATTR_SET_MAX, &call->result_bytes);
    os_handle_close(file);
    return err;
}

static err_t apply_to_image(const struct layer *l, const struct entry *e, struct vfs_xattr_call *call)
{
    char set[XATTR_SET_MAX];
    uint32_t bytes;
    TRY(erofs_xattrs(&l->content->fs, &e->data, set, &bytes));
    return vfs_xattr(call, &(struct vfs_node){.kind = e->attributes.kind}, set, bytes);
}

/* The call's result is the changed set. */
static err_t store_first_change(struct layer *l, struct entry *e, struct vfs_xattr_call *call)
{
    if (!e->parent && e != l->root)
        return E_NO_ENTRY;
    if (e->attributes.kind == FILE_REGULAR) {
        const err_t err = stored_copy_up(l, e, false);
        events_label(l, e);
        if (err)
            return err;
        return forward(l, e->stored, OPEN_NAME_ONLY, call);
    }
    struct vfs_xattr_call load = {.action = XATTR_ACTION_LOAD,
                                  .argument = call->result,
                                  .argument_bytes = call->result_bytes,
                                  .result = call->result};
    e->xattrs = ++l->sequence;
    const err_t err = forward(l, e->xattrs, OPEN_CREATE | OPEN_EXCLUSIVE, &load);
    if (err)
        stored_drop_xattrs(l, e);
    return err;
}

/* A directory keeps no empty holder, which a node of release 0.4 would misread in a checkpoint. */
static void drop_empty_holder(const struct layer *l, struct entry *e, char *scratch)
{
    struct vfs_xattr_call list = {.action = XATTR_ACTION_LIST, .argument = "", .result = scratch};
    const err_t err = forward(l, e->xattrs, OPEN_NAME_ONLY, &list);
    if (err == E_NO_ENTRY || (!err && !list.result_bytes))
        stored_drop_xattrs(l, e);
}

static err_t apply(struct layer *l, struct entry *e, struct vfs_xattr_call *call)
{
    err_t err;
    if (holder_of(e))
        err = forward(l, holder_of(e), OPEN_NAME_ONLY, call);
    else
        err = apply_to_image(l, e, call);
    if (err || !vfs_xattr_changes(call->action))
        return err;
    if (!holder_of(e))
        err = store_first_change(l, e, call);
    if (e->xattrs && !e->data.xattr_bytes) /* otherwise it hides those of the image */
        drop_empty_holder(l, e, call->result);
    if (err || e->stored)
        return err;
    return entry_change(l, e, 0, &e->attributes);
}

err_t xattrs_serve_file(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, 0, worker_of(r)->scratch);
    const err_t err = apply(layer_of(r), worker_of(r)->object->entry, &call);
    if (!err && vfs_xattr_changes(in->action) && !worker_of(r)->object->entry->stored)
        events_of_entry(layer_of(r), worker_of(r)->object->entry, IN_ATTRIB);
    *out = (struct file_xattr_out){call.result, vfs_xattr_answer_bytes(&call)};
    return err;
}

err_t xattrs_read(struct request *r, struct entry *e, const struct directory_xattr_at_in *in,
                  struct directory_xattr_at_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, 0, worker_of(r)->scratch);
    err_t err = E_INVALID;
    if (!vfs_xattr_changes(in->action))
        err = apply(layer_of(r), e, &call);
    *out = (struct directory_xattr_at_out){call.result, call.result_bytes};
    return err;
}
