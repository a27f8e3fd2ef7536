/* Accounts: the caller's own, their names, and the process servers of other nodes. */
#pragma once

#include <abi/roles.h>
#include <base/format.h>

#define ACCOUNT_NEXT_ID_KEY ".shoal/accounts/next" /* the cluster key with the id that is given out next */

/* The user id of this process's account; 0 with the admin role or the user role. */
uint32_t os_account(void);

/* These read this node's copy of the cluster's keys, so they need no quorum. E_NOT_FOUND: there is no such account. */
err_t os_account_name(handle_t cluster, uint32_t user, char name_out[ACCOUNT_NAME_MAX + 1]);
err_t os_account_id(handle_t cluster, const char *name, uint32_t *user_out);
/* Whether `access remove` has closed the account, and it has got no credential since. In doubt it has not. */
bool os_account_is_removed(handle_t cluster, uint32_t user);
bool os_account_is_stopped(handle_t cluster, uint32_t user); /* the same, with --stop */

/* The cluster key that says so. Its value is empty without --stop. */
#define ACCOUNT_STOPPED           "stopped"
#define ACCOUNT_REMOVED_KEYS      ".shoal/accounts/removed/"
#define ACCOUNT_REMOVED_KEY_BYTES (sizeof ACCOUNT_REMOVED_KEYS + 10)
static inline char *os_account_removed_key(uint32_t user, char key[ACCOUNT_REMOVED_KEY_BYTES])
{
    base_format(key, ACCOUNT_REMOVED_KEY_BYTES, ACCOUNT_REMOVED_KEYS "%u", user);
    return key;
}

/* The process service of a node, with the role or the account of `cluster`. The handle is the caller's. */
err_t os_node_processes(handle_t cluster, uint64_t deadline, uint32_t node, handle_t *service_out);
/* Exchanges *service, which is closed, for one with the rights of the account of `cluster`, if it has one. */
err_t os_login(handle_t cluster, uint64_t deadline, handle_t *service);
