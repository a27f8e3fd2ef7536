#include "files/xattrs.h"
#include "files/accounts/quota.h"
#include "files/journaling.h"
#include "files/names/nodes.h"
#include "quorum/lease.h"

struct xattr_request {
    const struct opener *opener;
    struct vfs_xattr_call *call;
    struct writer writer;
    uint32_t lease;
    struct claim_attempts claims;
    err_t verdict; /* of the rules. To file_retry, E_NOT_FOUND would mean a missing chunk */
};

static err_t apply(const struct inode *inode, struct vfs_xattr_call *call)
{
    const struct vfs_node node = nodes_describe(inode);
    return vfs_xattr(call, &node, inode->xattrs.at, inode->xattrs.bytes);
}

static err_t try_xattr(struct file *file, void *context)
{
    struct xattr_request *r = context;
    struct inode next = file->inode;
    r->verdict = apply(&next, r->call);
    next.xattrs = (struct slice){r->call->result, r->call->result_bytes};
    if (r->verdict || !vfs_xattr_changes(r->call->action) || slices_equal(next.xattrs, file->inode.xattrs))
        return E_OK;
    const size_t growth = next.xattrs.bytes - smaller(next.xattrs.bytes, file->inode.xattrs.bytes);
    if (growth && r->opener->is_limited)
        TRY(quota_admit_bytes(file, growth));
    inode_mark_changed(&next);
    TRY(file->fs->journaling->contents(file, &next, false, r->writer, &r->claims));
    return file_swap(file, &next, (struct conditions){.growth = growth > 0, .lease = r->lease});
}

/* A change that finds nothing to do makes no swap, so it starts from the current inode. */
err_t opener_xattr(struct opener *o, struct vfs_xattr_call *call, struct writer writer)
{
    struct xattr_request r = {o, call, writer, .lease = o->file->fs->lease->tenure};
    struct file *file = opener_enter(o);
    err_t err;
    if (vfs_xattr_changes(call->action))
        err = file_refresh(file);
    else
        err = file_follow(file);
    if (!err)
        err = file_retry(file, try_xattr, &r);
    mutex_unlock(&file->mutex);
    if (err)
        return err;
    return r.verdict;
}

err_t path_xattr(struct fs *fs, const struct caller *caller, const char *path, struct vfs_xattr_call *call)
{
    struct inode inode;
    TRY(vfs_xattr_changes(call->action) ? E_INVALID : path_lookup(fs, caller, path, &inode));
    const err_t err = apply(&inode, call);
    value_drop(inode.value);
    return err;
}
