/* Extended attributes. Those of a file form one *set*: for each, the value's length in two bytes, the name with its
 * zero byte, and the value. Inodes, journals, checkpoints and backups store sets. */
#pragma once

#include <stdbool.h>

#define XATTR_SET_MAX    4000u
#define XATTR_NAME_BYTES 256u /* with the zero byte */
#define XATTR_PREFIX     "user."

/* Only the files of an NFS mount have these two, which are in no set. The values have Linux's format. */
#define XATTR_ACCESS_ACL  "system.posix_acl_access"
#define XATTR_DEFAULT_ACL "system.posix_acl_default"

static inline bool xattr_is_acl(const char *name)
{
    return __builtin_strcmp(name, XATTR_ACCESS_ACL) == 0 || __builtin_strcmp(name, XATTR_DEFAULT_ACL) == 0;
}

/* The argument is a name with its zero byte, and for a change then the value. */
enum xattr_action {
    XATTR_ACTION_GET = 1,
    XATTR_ACTION_LIST, /* no argument; answers with the names, each with its zero byte */
    XATTR_ACTION_SAVE, /* no argument; answers with the set */
    /* Changes: */
    XATTR_ACTION_SET,
    XATTR_ACTION_CREATE,
    XATTR_ACTION_REPLACE,
    XATTR_ACTION_REMOVE,
    XATTR_ACTION_LOAD /* the argument is a set, which replaces the file's */
};
