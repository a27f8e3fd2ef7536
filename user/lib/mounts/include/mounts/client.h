/* The beginning and the end of an NFS client process. */
#pragma once

#include <mounts/record.h>

/* Returns the record of the mount that the process's argument names. A record never changes, apart from
 * its site path. If there is none, the
 * process exits with status 0. When the mount is removed, another thread calls `removed` once. The process then has to
 * exit with status 0, and is ended after MOUNT_CLIENT_END_MS if it does not. */
const struct mount_record *mount_client_begin(const char *argument, void (*removed)(void));
#define MOUNT_CLIENT_END_MS 15000u

/* The mount's site path, as it was at most half a second ago. It may be empty. Returns `path_out`. */
char *mount_client_site_path(char path_out[NET_SITE_PATH_MAX + 1]);
/* What follows the site path in an absolute path, or NULL if that lies elsewhere. A new site path counts at once. */
const char *mount_client_below_site_path(const char *absolute);

/* Offers the endpoint. The admin role calls it without a badge, and all others with badge_of_user. */
err_t mount_client_publish(handle_t endpoint);
