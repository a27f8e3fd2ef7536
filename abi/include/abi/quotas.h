/* Rows and values of quotas.msg. */
#pragma once

#include <abi/types.h>

#define QUOTA_ALL_ACCOUNTS 0u /* as a user: the accounts without a limit of their own */
#define QUOTA_NONE         0xffffffffffffffffull
#define QUOTA_DEFAULT      0xfffffffffffffffeull /* for quotas.set: removes the setting */

enum quota_resource { QUOTA_BYTES, QUOTA_FILES, QUOTA_RESOURCES };

struct quota_usage {
    uint32_t user, reserved;
    uint64_t used[QUOTA_RESOURCES], limits[QUOTA_RESOURCES];
};
