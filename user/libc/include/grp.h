/* newlib's, with getgrouplist. */
#pragma once
#include_next <grp.h>
int getgrouplist(const char *user, gid_t group, gid_t *groups, int *count);
