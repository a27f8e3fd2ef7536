/* Groups of accounts. Each account also has a private group with its own name and id, which is not meant here.
 *
 * The functions read this node's copy of the cluster's keys, so they need no quorum. */
#pragma once

#include <abi/roles.h>

/* Stored files can have any group id. So a new group draws its id at random, from above those that other systems give
 * to users, containers and directory services. */
#define GROUP_ID_FIRST 2010000000u
#define GROUP_ID_LAST  2139999999u

#define ACCOUNT_GROUPS_MAX 256u /* of one account */
#define GROUP_CACHE_MS     100u /* for which a server may rely on a membership that it has read */
#define GROUP_HOMES        "/data/groups"

/* Cluster keys. They lie where the file server can read them. Numbers are decimal. */
#define GROUP_KEYS      ".shoal/fs/groups/"
#define GROUP_ID_KEYS   GROUP_KEYS "id/"   /* a group's id under its name */
#define GROUP_NAME_KEYS GROUP_KEYS "name/" /* its name under its id; a deleted group leaves an empty one */
#define GROUP_LIST_KEYS GROUP_KEYS "of/"   /* an account's groups under its id, each followed by a space */

#define GROUP_KEY_BYTES  (sizeof GROUP_NAME_KEYS + ACCOUNT_NAME_MAX)
#define GROUP_LIST_BYTES (ACCOUNT_GROUPS_MAX * sizeof "2010000000")

struct group_list {
    uint32_t count;
    uint32_t ids[ACCOUNT_GROUPS_MAX];
};

static inline bool id_is_group(uint32_t id)
{
    return id >= GROUP_ID_FIRST && id <= GROUP_ID_LAST;
}

/* Whether a file with this group and mode grants the members all of `wanted` (MAY_* of os/owners.h). */
static inline bool group_is_granted(uint32_t group, uint32_t mode, uint32_t wanted)
{
    return id_is_group(group) && ((mode | mode >> 3) & wanted) == wanted;
}

/* E_NOT_FOUND: there is no such group. No group has the name of an account. */
err_t os_group_id(handle_t cluster, const char *name, uint32_t *group_out);
err_t os_group_name(handle_t cluster, uint32_t group, char name_out[ACCOUNT_NAME_MAX + 1]);
/* The list is empty for a role, and after an error. */
err_t os_groups_of(handle_t cluster, uint32_t user, struct group_list *list_out);
/* In doubt the user is no member. */
bool os_group_has_member(handle_t cluster, uint32_t group, uint32_t user);

/* Leaves out whatever is no group's id. */
void group_list_parse(const char *text, size_t bytes, struct group_list *list_out);
bool group_list_has(const struct group_list *list, uint32_t group);
