/* Site ids: the user and group ids that accounts and groups have on the site's other systems, such as its NFS servers.
 * Inside Shoal they grant nothing. Each site uid belongs to one user at most, and each site gid to one group.
 *
 * The functions read this node's copy of the cluster's keys, so they need no quorum. */
#pragma once

#include <os/account_groups.h>

#define SITE_NOBODY    65534u /* the site uid and gid of a caller who has none */
#define OWNER_UNMAPPED 65530u /* shown for a site id that nobody here has. Not 65534, which is the user role */
#define UNMAPPED_NAME  "nobody"

#define ADMIN_HOME         ACCOUNT_HOMES "/root"
#define ACCOUNT_HOME_BYTES 256u /* with the terminator */

/* Cluster keys. Numbers are decimal. A user is an account, or OWNER_ADMIN. A group is one of
 * os/account_groups.h, or an account's private group, which has the account's id. */
#define SITE_KEYS       ".shoal/accounts/site/"
#define SITE_USER_KEYS  SITE_KEYS "user/"  /* "UID GID IMPORTED HOME" under a user's id; HOME may be empty */
#define SITE_GROUP_KEYS SITE_KEYS "group/" /* "GID IMPORTED" under a group's id */
#define SITE_UID_KEYS   SITE_KEYS "uid/"   /* a user's id under its site uid */
#define SITE_GID_KEYS   SITE_KEYS "gid/"   /* a group's id under its site gid */

#define SITE_KEY_BYTES    (sizeof SITE_GROUP_KEYS + 10)
#define SITE_RECORD_BYTES (sizeof "4294967294 4294967294 1 " + ACCOUNT_HOME_BYTES)

struct site_user {
    uint32_t uid, gid;
    bool is_imported;              /* `access import` may remove it */
    char home[ACCOUNT_HOME_BYTES]; /* empty: it is in ACCOUNT_HOMES */
};

struct site_group {
    uint32_t gid;
    bool is_imported; /* `access import` may remove members */
};

/* A malformed record gives false, so that it is never taken for id 0. */
bool site_user_parse(const char *record, struct site_user *user_out);
bool site_group_parse(const char *record, struct site_group *group_out);

/* These are not cached. E_NOT_FOUND: it has no site id. */
err_t os_site_user(handle_t cluster, uint32_t user, struct site_user *user_out);
err_t os_site_group(handle_t cluster, uint32_t group, struct site_group *group_out);
/* The home of the account with this id and name. After an error it is the one in ACCOUNT_HOMES. */
void os_account_home(handle_t cluster, uint32_t user, const char *name, char home_out[ACCOUNT_HOME_BYTES]);
/* Who has a site id. `keys` is SITE_UID_KEYS or SITE_GID_KEYS. E_NOT_FOUND: nobody. */
err_t os_site_holder(handle_t cluster, const char *keys, uint32_t site_id, uint32_t *id_out);
