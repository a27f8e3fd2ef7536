/* What the rest of the C library needs of user and group ids. */
#pragma once

#include <abi/posix.h>
#include <sys/types.h>

void ids_save(struct inherited_user *to);
/* The effective ids are not those that the servers give to new files. */
bool ids_are_changed(void);
/* After a call that creates a name, with its result: makes the effective ids the owners. Returns `outcome`. */
int ids_give_file(int directory, const char *path, int outcome);
/* Whether a file is the effective user's, who is not root, and its mode refuses them R_OK, W_OK or X_OK. */
bool ids_deny(uid_t owner, mode_t mode, int wanted);
/* False if ids that the process has chosen may not make these the owners of a file. */
bool ids_may_give(uid_t owner, gid_t group);
