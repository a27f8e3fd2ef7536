/* The part of the mount table that is under /net. All functions may block. */
#pragma once

#include "route.h"

/* For a path under /net. INHERITED_NAMES: it is the list of mounts, and there are some. UNKNOWN_MOUNT: no mount has it.
 */
enum mount net_find(const char *absolute);
/* For an open file with this serial. UNKNOWN_MOUNT: no client serves it. */
enum mount net_mount_of(handle_t file, uint64_t serial);
/* The start at the top of the mount that has this device. */
err_t net_root(uint32_t device, char path_out[NET_MOUNT_PATH_BYTES], struct start *start_out);
err_t net_send(const struct start *s, path_request *request, void *context);
void net_forget(void);
/* Whether this process has reached any mount. Does not block. */
bool net_is_used(void);
