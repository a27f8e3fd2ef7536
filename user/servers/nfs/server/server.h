/* Between the files that connect the NFS client to Shoal. Handlers run with the global mutex. */
#pragma once

#include <idl/capture.h>
#include <idl/direct_read.h>
#include <idl/file.h>
#include <idl/inotify.h>
#include <idl/lookups.h>
#include <idl/net_mounts.h>
#include <idl/special.h>
#include <mounts/record.h>
#include <os/syscall.h>
#include <vfs/serve.h>

#include "client/acls.h"
#include "client/arbiter.h"
#include "client/host.h"
#include "client/paths.h"

/* A thread that serves requests. */
struct worker {
    struct caller caller;
    struct request *request;
    uint64_t deadline;   /* of the request's waits */
    struct opened *file; /* of a request of file.msg, or the one that a request has just opened */
    struct walk walk;    /* of a request for a path */
    uint32_t bind;       /* OPEN_BIND_BITS and OPEN_TASK_OUTPUT, which it passes on to what it opens */
    alignas(8) char scratch[IPC_LENT_MAX];
};

static inline struct worker *worker_of(const struct request *r)
{
    return r->server->context;
}

/* main.c */
extern const struct mount_record *the_record;
extern handle_t server_endpoint;
extern uint64_t node_memory_bytes;
extern char mount_path[sizeof NET_DIRECTORY + NET_MOUNT_NAME_MAX + 1];

/* site.c */
err_t site_identity(uint32_t user, const struct identity **who_out);

/* peers.c */
#define HANDLE_DIGITS_BYTES (2 * NFS3_FHSIZE + 1)
/* Blocks until the node has a number. Returns the_mount.lock_id. */
uint32_t peers_lock_id(uint32_t mount_number, uint32_t *node_out);
/* Blocks. Takes the cluster's lock with the name in `lock`. */
err_t peers_lock(struct end_lock *lock, uint64_t deadline);
/* Whether the cluster's tables can spare a key for a locked file. Programs must not take their last part. */
bool peers_may_add_key(const struct payer *payer);
void peers_note_time(struct end_lock *lock); /* before the cluster is asked about it */
char *peers_handle_digits(const void *handle, uint32_t handle_bytes, char digits_out[HANDLE_DIGITS_BYTES]);
err_t serve_release_lock(struct request *r, const struct net_mounts_release_lock_in *in,
                         struct net_mounts_release_lock_out *out);

/* lock_notes.c. Begins to release the locks of this mount's earlier clients on the node. False without memory. */
bool lock_notes_start(uint32_t node);

/* cluster_locks.c */
extern const struct arbiter cluster_arbiter;

/* lending.c */
extern const struct lookups_server lookups_handlers;
void lending_start(void);
err_t serve_lend(struct request *r, const struct direct_read_lend_in *in, struct direct_read_lend_out *out);

/* serve_paths.c, serve_files.c */
extern const struct names_server path_handlers;
extern const struct file_server file_handlers;
extern const struct special_server special_handlers;
/* The handle takes the caller's reference over, also after a failure. */
err_t opened_give(struct opened *o, handle_t *handle_out);
extern const struct inotify_server inotify_handlers;

/* watches.c */
#define NAMES_CALL_MS 5000u
handle_t name_space(void); /* of this node, with the admin role. It lasts until the next call */
/* Takes on the watches that the name space has for this mount. */
err_t watches_load(void);
/* Blocks. */
err_t watches_add(struct walk *w, struct inode *inode, const struct inotify_watch_at_in *in, uint32_t *watch_out);

/* special.c. All block. */
/* A handle to the proxy of a named pipe or a socket, with the access that the server grants to the walk's user. */
err_t special_proxy_of(const struct walk *w, struct inode *inode, handle_t *proxy_out);
/* E_NO_DEVICE: no socket of this node is bound to it. */
err_t special_open_socket(const struct walk *w, struct inode *inode, handle_t *socket_out);
/* Makes the name of a socket. */
err_t special_bind(struct walk *w, const struct vfs_path *path, uint32_t mode, handle_t socket);

/* reach.c. All block. After an error, the request must change nothing. */
err_t reach_change_path(const struct caller *caller, bool is_guess); /* see client_announce_change */
err_t reach_change_file(const struct request *r);
err_t reach_write(const struct request *r, uint64_t offset);

/* saved.c */
extern const struct capture_server capture_handlers;

/* pages.c */
extern const struct direct_read_server direct_read_handlers;
err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out);
/* As vfs_cache_lend. */
uint64_t pages_lend(struct pages *p, handle_t reply, uint64_t until_ns);
void pages_recall(struct pages *p); /* accepts NULL */
void pages_recall_all(void);
/* The serial of the Memory that shared mappings of the file show, or 0. */
uint64_t mappings_shared_serial(const struct inode *inode);
bool mappings_have(uint64_t serial);
/* Blocks. Writes the stores of all shared mappings back. */
void mappings_flush(void);
