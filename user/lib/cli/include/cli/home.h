/* The home that all admins share. */
#pragma once

#include <os/account_site.h>

/* Blocks. Creates ADMIN_HOME if it is missing. Returns 0 or an errno value: EPERM if it is not an admin's directory. */
int admin_home_make(void);

/* Stands in for it on one node. Only admins can add a name with a dot to /tmp. */
#define ADMIN_SPARE_HOME "/tmp/.admin"

/* Returns ADMIN_SPARE_HOME, which it creates, or "/" if it cannot. */
const char *admin_spare_home(void);

#define ADMIN_HOME_NOTICE_BYTES 200u

/* Returns ADMIN_HOME, or else the spare one with a line that says so. It waits for a slow /data if `waits`, but never
 * for long for one that is unavailable. */
const char *admin_home_choose(bool waits, char notice_out[ADMIN_HOME_NOTICE_BYTES]);
