/* The rules of extended attributes. A back end only stores each file's set (abi/xattr.h). Pure. */
#pragma once

#include <abi/xattr.h>
#include <vfs/vfs.h>

struct vfs_xattr_call {
    uint32_t user;   /* whose permissions count */
    uint32_t action; /* enum xattr_action */
    const void *argument;
    uint32_t argument_bytes;
    char *result; /* the caller supplies XATTR_SET_MAX bytes */
    uint32_t result_bytes;
};

/* For a request of file.xattr or directory.xattr_at. */
#define VFS_XATTR_CALL_OF(in, caller, buffer)                                                                          \
    ((struct vfs_xattr_call){caller, (in)->action, (in)->argument, (in)->argument_length, (char *)(buffer), 0})

static inline bool vfs_xattr_changes(uint32_t action)
{
    return action >= XATTR_ACTION_SET;
}

/* The result is the answer or, for a change, the set that the server is to store. */
err_t vfs_xattr(struct vfs_xattr_call *call, const struct vfs_node *file, const void *set, size_t set_bytes);

static inline uint32_t vfs_xattr_answer_bytes(const struct vfs_xattr_call *call)
{
    return vfs_xattr_changes(call->action) ? 0 : call->result_bytes;
}
