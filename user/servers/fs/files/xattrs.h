/* Extended attributes, which are a part of the inode. Both functions block. */
#pragma once

#include "files/opener.h"

#include <vfs/xattr.h>

err_t opener_xattr(struct opener *o, struct vfs_xattr_call *call, struct writer writer);
/* For the actions that change nothing. */
err_t path_xattr(struct fs *fs, const struct caller *caller, const char *path, struct vfs_xattr_call *call);
