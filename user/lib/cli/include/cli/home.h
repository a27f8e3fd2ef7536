/* The home that all admins share. */
#pragma once

#include <os/account_site.h>

/* Blocks. Creates ADMIN_HOME if it is missing. Returns 0 or an errno value: EPERM if it is not an admin's directory. */
int admin_home_make(void);
