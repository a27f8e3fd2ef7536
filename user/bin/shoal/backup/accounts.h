/* Keeps a restore from giving one account's files to another. Both checks return NULL, or why it must not begin. */
#pragma once

#include "backup_file.h"

/* Compares a backup's accounts with this cluster's. */
backup_visitor accounts_check_key;
/* Compares the accounts that accounts_check_key() has seen with the owners in /data/home. */
const char *accounts_check_homes(void);
