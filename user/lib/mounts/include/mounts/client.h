/* The beginning and the end of an NFS client process. */
#pragma once

#include <mounts/record.h>

/* Returns the record of the mount that the process's argument names. A record never changes. If there is none, the
 * process exits with status 0. When the mount is removed, another thread calls `removed` once. The process then has to
 * exit with status 0, and is ended after MOUNT_CLIENT_END_MS if it does not. */
const struct mount_record *mount_client_begin(const char *argument, void (*removed)(void));
#define MOUNT_CLIENT_END_MS 15000u

/* Offers the endpoint. The admin role calls it without a badge, and all others with badge_of_user. */
err_t mount_client_publish(handle_t endpoint);
