/* Who may use a task's output file on NFS. A file that takes its place after a loss must admit the same people. */
#pragma once

#include <abi/types.h>
#include <abi/xattr.h>

struct output_access {
    uint32_t group, mode, acl_bytes;
    char acl[XATTR_SET_MAX]; /* the attribute's name and any value */
};

err_t output_access_read(handle_t file, uint64_t deadline, struct output_access *access_out);
/* Changes only what differs. The file becomes private if it cannot have the group or the ACL. */
err_t output_access_give(handle_t file, uint64_t deadline, const struct output_access *wanted);
