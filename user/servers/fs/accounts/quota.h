/* The limits of accounts; quota.c has the rules. Those that return an err_t block. */
#pragma once

#include "accounts/usage.h"
#include "files/file.h"

/* Those of the account, or else the defaults. */
err_t quota_limits(struct fs *fs, uint32_t user, uint64_t limits[QUOTA_RESOURCES]);
void quota_forget(struct fs *fs); /* after a limit was changed */

/* Before a change by an account or the user role. E_QUOTA, or E_FULL as of reserve_check. */
err_t quota_admit_inode(struct fs *fs, uint32_t payer, size_t bytes);
err_t quota_admit_bytes(const struct file *file, uint64_t bytes);
/* The caller holds the file's mutex. `offset` FILE_OFFSET_OWN appends. */
err_t quota_admit_write(const struct file *file, uint64_t offset, size_t bytes);
