/* The part of the key and lock name space that belongs to Shoal's own servers. Changing it needs the class `serve` or
 * `admin`, and it keeps a reserve when users' keys have filled the tables. */
#pragma once

#include <abi/types.h>

#define SYSTEM_KEY_PREFIX ".shoal/"

/* Each file server fences its writes with one lock under this prefix, so a full lock table still grants those. */
#define FILE_LEASE_PREFIX SYSTEM_KEY_PREFIX "fs/node/"

/* A name that contains this, a user id and a slash is hidden from all other users but admins. It need not begin the
 * name, so that a handle with a prefix has such names too. */
#define PRIVATE_KEY_MARK ".shoal-user/"

static inline bool is_system_key(const void *name, size_t bytes)
{
    size_t prefix = sizeof(SYSTEM_KEY_PREFIX) - 1;
    return bytes >= prefix && __builtin_memcmp(name, SYSTEM_KEY_PREFIX, prefix) == 0;
}
