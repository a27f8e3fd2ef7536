/* The limits of accounts and groups; quota.c has the rules. Those that return an err_t block. */
#pragma once

#include "files/accounts/usage.h"
#include "files/file.h"

static inline bool quota_can_limit(uint32_t id)
{
    return user_is_account(id) || id_is_group(id);
}

/* Those of the account or group. An account without any has the defaults. */
err_t quota_limits(struct fs *fs, uint32_t user, uint64_t limits[QUOTA_RESOURCES]);
void quota_forget(struct fs *fs); /* after a limit was changed */
/* As usage_read, with what this node has not committed yet. An error leaves `used` unchanged. */
err_t quota_read_usage(struct fs *fs, uint32_t user, uint64_t patience, uint64_t used[QUOTA_RESOURCES]);

/* Before a change by an account or the user role. E_QUOTA, or E_FULL as of reserve_check. */
err_t quota_admit_inode(struct fs *fs, uint32_t user, uint32_t group, size_t bytes);
err_t quota_admit_bytes(const struct file *file, uint64_t bytes);
/* The caller holds the file's mutex. `offset` FILE_OFFSET_OWN appends. */
err_t quota_admit_write(const struct file *file, uint64_t offset, size_t bytes);
/* The caller holds the file's mutex. A file that gets another group must fit that group's limits. */
err_t quota_admit_change(const struct file *file, const struct attribute_change *change);
