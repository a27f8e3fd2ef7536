/* Rows and values of quotas.msg. */
#pragma once

#include <abi/types.h>

#define QUOTA_ALL_ACCOUNTS 0u /* as a user: the accounts without a limit of their own */
#define QUOTA_NONE         0xffffffffffffffffull
#define QUOTA_DEFAULT      0xfffffffffffffffeull /* for quotas.set: removes the setting */
/* For quotas.set of the default on bytes: removes that setting, and gives each account a share of /data instead. */
#define QUOTA_SHARE 0xfffffffffffffffdull

enum quota_resource { QUOTA_BYTES, QUOTA_FILES, QUOTA_RESOURCES };

/* The cluster key of a limit, from the id of an account or a group and the name of the resource. */
#define QUOTA_KEY_FORMAT ".shoal/fs/quota/%u/%s"

static inline const char *quota_resource_name(uint32_t resource)
{
    return resource == QUOTA_BYTES ? "bytes" : "files";
}

struct quota_usage {
    uint32_t user, reserved;
    uint64_t used[QUOTA_RESOURCES], limits[QUOTA_RESOURCES];
};
