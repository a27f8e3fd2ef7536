/* What the rest of the C library needs of user and group ids. */
#pragma once

#include <abi/posix.h>
#include <sys/types.h>

void ids_save(struct inherited_user *to);
uint32_t ids_owner(void); /* the user id of the process's role or account */
/* The effective ids are not those that the servers give to new files. */
bool ids_are_changed(void);
/* Without the admin role, a process's files belong to its role whatever ids it has chosen. It sees that owner and group
 * as its effective ids. These convert an owner with the effective user id, or a group with the effective group id. */
uint32_t ids_shown(uint32_t stored, uint32_t effective);
uint32_t ids_stored(uint32_t shown, uint32_t effective);
/* After a call that creates a name, with its result: makes the effective ids the owners. Returns `outcome`. */
int ids_give_file(int directory, const char *path, int outcome);
/* Whether a file is the effective user's, who is not root, and its mode refuses them R_OK, W_OK or X_OK. */
bool ids_deny(uid_t owner, mode_t mode, int wanted);
/* False if ids that the process has chosen may not make these the owners of a file. */
bool ids_may_give(uid_t owner, gid_t group);
