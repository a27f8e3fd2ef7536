/* Extended attributes. A file's set is the contents of a node without a name, for which the file's payer pays. */
#include "events/events.h"
#include "files/files.h"
#include "memory.h"
#include "paths/paths.h"
#include "tasks/tasks.h"

#include <base/try.h>
#include <os/syscall.h>
#include <vfs/xattr.h>

static_assert(XATTR_SET_MAX <= PAGE_BYTES, "a set is written whole or not at all");

static err_t store(const struct request *r, struct memfs_node *node, const void *set, uint32_t bytes)
{
    const uint64_t now_ns = os_clock(CLOCK_ID_REALTIME_NS);
    uint32_t written;
    if (!node->xattrs)
        TRY(memfs_create_unnamed(&memfs, node->content, 0, node->user, now_ns, &node->xattrs));
    tasks_before_write(r, node->xattrs, bytes);
    err_t err = memfs_write(&memfs, node->xattrs, 0, set, bytes, now_ns, &written);
    if (!err) {
        memfs_truncate(&memfs, node->xattrs, bytes, now_ns);
        node->changed_ns = now_ns;
    }
    if (!memfs.nodes[node->xattrs].bytes) {
        memfs_release(&memfs, node->xattrs);
        node->xattrs = 0;
    }
    return err;
}

static err_t apply(const struct request *r, const struct vfs_node *file, struct vfs_xattr_call *call)
{
    if (!node_is_in_memory(file->id))
        return vfs_xattr(call, file, NULL, 0);
    struct memfs_node *node = &memfs.nodes[memfs_content(&memfs, (uint32_t)file->id)];
    uint32_t bytes = node->xattrs ? XATTR_SET_MAX : 0;
    const void *set = bytes ? memfs_peek(&memfs, node->xattrs, 0, &bytes) : NULL;
    const err_t err = vfs_xattr(call, file, set, bytes);
    if (err || !vfs_xattr_changes(call->action))
        return err;
    return store(r, node, call->result, call->result_bytes);
}

err_t xattrs_serve_file(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out)
{
    const struct open_file *file = open_of_badge(r->badge);
    if (!file)
        return E_BAD_HANDLE;
    struct file_attributes a = attributes_of_file(file);
    if (file->kind == OPEN_MEMORY)
        a.mode = memfs_checked_mode(&memfs.nodes[file->index]);
    const struct vfs_node node = {
        file->kind == OPEN_MEMORY ? file->index : NODE_BUNDLE, a.kind, a.mode, a.user, a.group,
        a.device == FILE_DEVICE_BUNDLE ? VFS_READ_ONLY : 0};
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, file->user, names_bulk);
    const err_t err = apply(r, &node, &call);
    if (!err && vfs_xattr_changes(in->action))
        events_of_xattrs(file);
    *out = (struct file_xattr_out){call.result, vfs_xattr_answer_bytes(&call)};
    return err;
}

err_t xattrs_read(const struct vfs_node *file, const struct directory_xattr_at_in *in,
                  struct directory_xattr_at_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, names.user, names_bulk);
    err_t err = E_INVALID;
    if (!vfs_xattr_changes(in->action))
        err = apply(names.request, file, &call);
    *out = (struct directory_xattr_at_out){call.result, call.result_bytes};
    return err;
}
