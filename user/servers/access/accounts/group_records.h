/* Creating, changing and deleting groups of accounts. The functions block, need the admin role, and report errors as
 * the control library does. `accounts` are names and end with NULL. If one is unknown, nothing changes. */
#pragma once

#include <control/control.h>

err_t group_create(struct control *c, const char *name, char *const *accounts);
/* Without members or a directory. */
err_t group_create_bare(struct control *c, const char *name, uint32_t *id_out);
/* Its directory keeps the old name. */
err_t group_rename(struct control *c, const char *old_name, const char *name);
err_t group_add(struct control *c, const char *name, char *const *accounts);
err_t group_remove(struct control *c, const char *name, char *const *accounts);
err_t group_delete(struct control *c, const char *name);
