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
/* Whether the start is the absolute path of a mount's top. */
bool net_is_top(const struct start *s);
err_t net_send(const struct start *s, path_request *request, void *context);
void net_forget(void);
/* Whether this process has reached any mount. Does not block. */
bool net_is_used(void);
/* For "/net/NAME". False: the mount has no site path, or this process must not use mounts. */
bool net_site_path(const char *top, char path_out[NET_SITE_PATH_MAX + 1]);

/* ---- site_paths.c ---- */
/* Whether the process knows that the path is in a mount. The top is "/net/NAME". */
bool site_path_find(const char *absolute, char top_out[NET_MOUNT_PATH_BYTES]);
/* Remembers the head of a PATH_STOP_SITE, and replaces it by its site path. False: it is unchanged. */
bool site_path_enter(char *head);
/* Asks the process's root whether the path is at a site path, and remembers that. */
bool site_path_learn(const char *absolute);
void site_path_forget(const char *absolute);
/* For another root. No other thread may be using a path. */
void site_paths_forget(void);
