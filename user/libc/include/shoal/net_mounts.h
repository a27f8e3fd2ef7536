/* The NFS mounts under /net, for Shoal's own programs. Not a stable interface of the SDK. All functions block. */
#pragma once

#include <abi/net_mounts.h>

bool shoal_net_has_mounts(void);

/* This node's copy of the records (mounts/record.h). Returns their size, which is 0 after an error. */
uint32_t shoal_net_table(void *text_out, uint32_t capacity);

/* The endpoint of a mount's client on this node, which the call starts if necessary. The handle stays libc's. */
err_t shoal_net_client(const char *name, handle_t *endpoint_out);

/* Whether an absolute path begins with the site path of a mount, in the caller's root. No NFS server is asked. */
bool shoal_net_is_site_path(const char *absolute);
/* Replaces such a beginning by the same place below /net. In an image it may follow /shoal. The path ends at a colon,
 * as the source of a volume does. Returns `buffer`, or `text` if there is nothing to replace or the result does not
 * fit. */
const char *shoal_net_path_of(const char *text, char *buffer, size_t capacity);

/* For a server that must never wait for an NFS server. From now on each path into a mount gives E_UNREACHABLE. */
void shoal_net_refuse(void);
