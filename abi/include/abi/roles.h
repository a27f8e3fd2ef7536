/* Roles and accounts. Each is one user id: 0 for the admin role, OWNER_USER_ROLE for the user role, or an account's.
 * The group id equals the user id.
 *
 * A server that tells them apart publishes a second endpoint, with USER_SERVICE_PREFIX before its name. A program
 * without the admin role only ever gets that one, with a badge that names its account. docs/internals/roles.md has the
 * design. */
#pragma once

#include <abi/types.h>

#define OWNER_ADMIN         0u
#define OWNER_ACCOUNT_FIRST 40000u /* above the ids that archives from other systems usually have */
#define OWNER_ACCOUNT_LAST  59999u
#define OWNER_UNPROVEN      65533u /* an account on another node, until it has called process.login */
#define OWNER_USER_ROLE     65534u

#define USER_SERVICE_PREFIX "user-"
#define BADGE_USER_ROLE     (1ull << 62)
#define LABEL_USER_ROLE     (1u << 31)                  /* in the label of the Budget of each of its processes */
#define LABEL_ACCOUNT       (1u << 30)                  /* with it: the label's upper half is an account's id */
#define LOGIN_SERVICE       USER_SERVICE_PREFIX "login" /* what cluster.node_service gives an account for "process" */

/* Cluster keys: an account's name under its id, and its id under its name. They are never deleted. */
#define ACCOUNT_NAME_KEYS ".shoal/accounts/name/"
#define ACCOUNT_ID_KEYS   ".shoal/accounts/id/"
#define ACCOUNT_NAME_MAX  63u
#define ACCOUNT_HOMES     "/data/home"
#define ROLES_HOME        "/tmp" /* of the user role, and where programs of the access server start by default */

/* Where an account's id is, both in a badge with BADGE_USER_ROLE and in the classes of a cluster handle. */
#define ACCOUNT_SHIFT 16
#define ACCOUNT_BITS  (0xffffu << ACCOUNT_SHIFT)

static inline bool user_is_account(uint32_t user)
{
    return user >= OWNER_ACCOUNT_FIRST && user <= OWNER_ACCOUNT_LAST;
}

static inline uint64_t badge_of_user(uint32_t user)
{
    if (user == OWNER_ADMIN)
        return 0;
    return BADGE_USER_ROLE | (user == OWNER_USER_ROLE ? 0 : user << ACCOUNT_SHIFT);
}

static inline uint32_t badge_user(uint64_t badge)
{
    uint32_t account = (uint32_t)badge >> ACCOUNT_SHIFT;
    if (!(badge & BADGE_USER_ROLE))
        return OWNER_ADMIN;
    return account ? account : OWNER_USER_ROLE;
}

#define CLASS_ADMIN (1u << 9) /* CLUSTER_MAY_ADMIN, without the rest of abi/cluster.h */

/* 0: the handle is not an account's. */
static inline uint32_t cluster_account(uint32_t classes)
{
    return classes >> ACCOUNT_SHIFT;
}

static inline uint32_t cluster_user(uint32_t classes)
{
    if (cluster_account(classes))
        return cluster_account(classes);
    return classes & CLASS_ADMIN ? OWNER_ADMIN : OWNER_USER_ROLE;
}
