/* The file server on Shoal. Each task is a thread that holds one global lock except while it blocks. */
#pragma once

#include "files/opener.h"

#include <idl/capture.h>
#include <idl/file.h>
#include <idl/fs.h>
#include <idl/names.h>
#include <os/owners.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>

#define MOUNT_POINT "/data"

/* Makes a call to another process and lets other tasks run meanwhile. */
#define UNLOCKED(call) (tasks_unlock(), tasks_relock(call))

struct peer_address {
    uint32_t ipv4;
    uint64_t boot;
};

extern struct fs the_fs;
extern handle_t fs_endpoint;
extern const struct names_server path_handlers;
extern const struct file_server file_handlers;
extern const struct fs_server admin_handlers;
extern const struct capture_server capture_handlers;

/* tasks.c */
void tasks_lock(void);
void tasks_unlock(void);
err_t tasks_relock(err_t result);
err_t task_start(void (*task)(void *), void *argument);
uint64_t mirrors_bytes_max(void); /* of the Budget, beside host_memory_bytes */
void random_bytes(void *to, size_t bytes);

/* cluster.c */
void cluster_await_membership(void);
err_t cluster_find_peer(uint32_t node, struct peer_address *address);
/* `id` 0 asks for the key in use. */
err_t cluster_service_key(uint64_t *id, uint8_t key[32]);
/* E_NO_RIGHT unless a client's handle to the cluster service has one of the classes, for all names. */
err_t cluster_require(handle_t authority, uint32_t any_of_classes);

/* transport.c */
void transport_listen(void *unused);
/* Closes connections to nodes that are down or have restarted, and those made with a dropped key. */
void transport_review(const struct array *node_states);

/* main.c */
void *request_scratch(const struct request *r); /* IPC_LENT_MAX bytes, valid until the reply is sent */
/* Moves an array's bytes to the scratch memory. */
const void *request_output(const struct request *r, struct array *bytes, uint32_t *length);
struct fence request_fence(const struct request *r);
/* Strips "/data". */
err_t path_below_mount(const char *absolute, const char **path);

/* serve_paths.c. Needs the permission to search the path's directories. The caller drops inode->value. */
err_t request_look_up(const struct request *r, const char *absolute, struct inode *inode);

/* serve_files.c: a badge names an open file, which lives while it has handles or calls. */
err_t badge_create(struct opener *opener, handle_t *handle);
err_t badge_hold(uint64_t badge);
void badge_release(uint64_t badge);
struct opener *badge_opener(uint64_t badge); /* of one that is held */

/* mirror.c */
err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out);

/* serve_locks.c */
err_t serve_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out);
err_t serve_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out);
void lock_waiters_wake(void); /* after a lock was released on this node */

/* journal.c. These block for a task with --checkpoint, and do nothing for any other caller. They precede the change,
 * which must not be made after an error. Paths come from path_below_mount(). */
err_t journal_open(const struct request *r, const char *path, uint32_t flags, bool *is_new_out);
err_t journal_create(const struct request *r, const char *path, bool *is_new_out);
err_t journal_remove(const struct request *r, const char *path);
err_t journal_rename(const struct request *r, const char *from, const char *to, bool *is_new_out);
err_t journal_truncate(const struct request *r, struct opener *o, uint64_t bytes);
err_t journal_invalidate(const struct request *r, const char *change);
/* This one also makes the write, for any caller, and blocks. */
err_t journal_write(const struct request *r, struct opener *o, uint64_t offset, struct slice data);
/* Follows the change if *is_new_out was set, and returns its outcome. `o` is the new file, or NULL. */
err_t journal_created(const struct request *r, const char *path, const struct opener *o, err_t outcome);
