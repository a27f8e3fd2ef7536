/* Creating, changing and deleting groups of accounts. The functions block, need the admin role, and report errors as
 * the control library does. `accounts` are names and end with NULL. If one is unknown, nothing changes. */
#pragma once

#include <control/control.h>

err_t group_create(struct control *c, const char *name, char *const *accounts);
err_t group_add(struct control *c, const char *name, char *const *accounts);
err_t group_remove(struct control *c, const char *name, char *const *accounts);
err_t group_delete(struct control *c, const char *name);
