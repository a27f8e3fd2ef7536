/* The name space: it turns paths into nodes, and serves names.msg, directory.msg and special.msg.
 *
 * This module owns the boot bundle, the fixed directories, the devices, the endpoints that are bound to paths, the
 * views of tasks (views.c) and the proxies of pipes and sockets in /data (proxies.c). The module of memory files stores
 * the nodes.
 *
 * 1. /tmp, /dev, /svc, /net, /usr and the site paths of NFS mounts are nodes in memory. Every other name belongs to
 *    the boot bundle, which is read-only.
 * 2. The shared path walk (user/lib/vfs) checks each request with the caller's user id. No other request runs between
 *    that check and the change.
 * 3. A request for a path passes through tree_dispatch, which sets names.user and names.request. It may come through a
 *    handle of the name space, but not through that of an open file.
 * 4. The module reports each change of a name to the change events, and each creation or opening to the tasks. */
#pragma once

#include "files/files.h"
#include "nodes.h"

#include <idl/net_mounts.h>
#include <idl/special.h>
#include <os/startup.h>
#include <vfs/serve.h>

#define REFERENCE_BITS (0xffull << 56) /* what a socket's reference has beside the socket's badge */

/* The nodes in memory together with the boot bundle. */
extern const struct nodes name_space;

extern const struct names_server tree_handlers;
extern const struct net_mounts_server net_handlers;
extern const struct special_server special_handlers;

/* Makes the fixed directories and devices, and an entry for each argument PATH=SERVICE. */
void paths_init(const struct startup *startup);
/* Returns the node of /dev/shm. */
uint32_t paths_shared_memory(void);

/* ---- paths ---- */

/* The argument is a struct service whose requests have paths. */
err_t tree_dispatch(const void *service, struct request *r);
/* Finds a path of the request at hand as stat does, with the permissions of names.user. */
err_t tree_look(const struct request *r, handle_t directory, const char *text, bool follow, struct vfs_place *p);
/* The node of an absolute path in memory, for a request of the job server or the mover. `in_bundle` is the error for a
 * path that exists in the bundle. */
err_t tree_find_node(const char *text, err_t in_bundle, uint32_t *node_out);
err_t tree_create(const char *text, enum file_kind kind, uint32_t mode, uint32_t *node_out);
err_t tree_unlink(uint32_t node);

/* The answer to readdir or list, in names_bulk. */
struct listing {
    uint64_t position;
    uint32_t used;
    bool with_inodes;
};

/* Adds as many entries of an open directory as fit. */
void listing_fill(const struct open_file *directory, struct listing *l);

/* ---- /dev/null and the other built-in devices ---- */

err_t devices_read(const struct open_file *file, uint8_t *to, uint32_t count, uint32_t *done_out);
err_t devices_write(const struct open_file *file);
/* Returns the node's own inode number, unless it is such a device. */
uint64_t devices_inode(const struct memfs_node *node);

/* ---- views and proxies ---- */

err_t views_make(struct request *r, const struct names_view_in *in, struct names_view_out *out);
uint32_t views_scratch(uint32_t dir);                    /* `dir` itself, unless it is a view beside one */
void views_note_truncate(uint32_t node, uint64_t bytes); /* before it happens */
/* SAVED_PROXY, of the open file or else of the socket. */
err_t proxies_save(const struct open_file *file, uint64_t socket, struct capture_save_out *out);
