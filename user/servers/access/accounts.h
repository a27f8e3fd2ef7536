/* Creates accounts, for the `access` command. */
#pragma once

#include <abi/types.h>

/* The user id of the account with this name, which is created with its home if it is new. Exits on an error. */
uint32_t account_obtain(const char *name);
