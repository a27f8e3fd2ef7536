/* The node's side of named pipes and sockets in /data. */
#pragma once

#include "names.h"

#include <idl/special.h>

#define REFERENCE_BITS (0xffull << 56) /* what a socket's reference has beside the socket's badge */

extern const struct special_server special_handlers;
void proxies_freed(const struct memfs_node *node);
/* SAVED_PROXY, of the open file or else of the socket. */
err_t proxies_save(const struct open_file *file, uint64_t socket, struct capture_save_out *out);
