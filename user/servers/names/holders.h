/* Numbers the users that have a share (<base/shares.h>), for arrays of what each one holds. Such an array takes memory
 * only where it is used. Pure. */
#pragma once

#include <abi/roles.h>

#define HOLDERS (OWNER_ACCOUNT_LAST - OWNER_ACCOUNT_FIRST + 3)

/* Whose share pays for a file of this owner. Only an admin can give a file to an id that is no account's. */
static inline uint32_t holder_user(uint32_t owner)
{
    return user_is_account(owner) || owner == OWNER_USER_ROLE ? owner : OWNER_ADMIN;
}

static inline uint32_t holder_index(uint32_t owner)
{
    return user_is_account(owner) ? owner - OWNER_ACCOUNT_FIRST + 2 : owner == OWNER_USER_ROLE;
}
