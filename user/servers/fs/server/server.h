/* The file server on Shoal. Each task is a thread that holds one global lock except while it blocks. */
#pragma once

#include "files/opener.h"

#include <abi/recovery.h>
#include <idl/capture.h>
#include <idl/direct_read.h>
#include <idl/file.h>
#include <idl/fs.h>
#include <idl/lookups.h>
#include <idl/names.h>
#include <idl/quotas.h>
#include <idl/recovery.h>
#include <idl/replicas.h>
#include <idl/snapshots.h>
#include <idl/transfer.h>
#include <os/owners.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <vfs/serve.h>

#define MOUNT_POINT "/data"

/* Makes a call to another process and lets other tasks run meanwhile. */
#define UNLOCKED(call) (tasks_unlock(), tasks_relock(call))

#define PARALLEL_COPY_BYTES (16u << 10) /* a smaller copy does not pay for releasing the lock */

struct peer_address {
    uint32_t ipv4;
    uint64_t boot;
};

extern struct fs the_fs;
extern handle_t fs_endpoint;
extern const struct names_server path_handlers;
extern const struct file_server file_handlers;
extern const struct lookups_server lookups_handlers;
extern const struct direct_read_server direct_read_handlers;
extern const struct fs_server admin_handlers;
extern const struct replicas_server replicas_handlers;
extern const struct snapshots_server snapshot_handlers;
extern const struct transfer_server transfer_handlers;
extern const struct quotas_server quota_handlers;
extern const struct capture_server capture_handlers;
extern const struct recovery_server recovery_handlers;

/* tasks.c */
err_t thread_start(void (*run)(void *), void *argument); /* it does not hold the tasks' lock */
void tasks_lock(void);
void tasks_unlock(void);
err_t tasks_relock(err_t result);
err_t task_start(void (*task)(void *), void *argument);
bool task_is_waiting(handle_t thread); /* in the kernel */
uint64_t mirrors_bytes_max(void);      /* of the Budget, beside host_memory_bytes */
void random_bytes(void *to, size_t bytes);

/* disk.c */
bool disk_is_being_checked(void); /* for being blank; blocks */

/* cluster.c */
bool cluster_awaits_finalize(void);  /* blocks, but only until the server has begun to work */
void cluster_await_membership(void); /* and for LEVEL_PREVIOUS_RELEASE */
err_t cluster_find_peer(uint32_t node, struct peer_address *address);
/* `id` 0 asks for the key in use. */
err_t cluster_service_key(uint64_t *id, uint8_t key[32]);
/* E_NO_RIGHT unless a client's handle to the cluster service has one of the classes, for all names. */
err_t cluster_require(handle_t authority, uint32_t any_of_classes);

/* lost_flocks.c. Once for an open file, before its first flock. E_FULL: it must not get one. */
err_t lost_flocks_watch(uint64_t badge);

/* transport.c */
void transport_listen(void *unused);
/* Closes connections to nodes that are down or have restarted, and those made with a dropped key. */
void transport_review(const struct array *node_states);

/* workers.c */
void workers_run(void); /* the caller becomes the first */
/* Blocks until badge_close was called for each IPC_CLOSED that the kernel has delivered. */
void workers_catch_up(uint64_t deadline);
/* Blocks until the other calls have ended whose callers have gone. */
void workers_await_abandoned(const struct request *own);
void *request_scratch(const struct request *r); /* IPC_LENT_MAX bytes, valid until the reply is sent */

/* main.c */
/* Moves an array's bytes to the scratch memory. */
const void *request_output(const struct request *r, struct array *bytes, uint32_t *length);
struct fence request_fence(const struct request *r);
/* `counts_as_change` matters only for a watched task. E_INTERRUPTED: the caller has gone, or will ask again. */
err_t request_writer(const struct request *r, bool counts_as_change, struct writer *writer);
/* Strips "/data". */
err_t path_below_mount(const char *absolute, const char **path);

/* serve_paths.c. Needs the permission to search the path's directories. The caller drops inode->value. */
err_t request_look_up(const struct request *r, const char *absolute, struct inode *inode);
err_t request_look_up_at(const struct request *r, handle_t directory, const char *path, bool follows,
                         struct inode *inode);
/* directory.open_at. It tells the badge, unless the file is a named pipe or a socket. `found` is 0, or the regular file
 * to which the absolute path is known to lead. */
err_t request_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out,
                   uint64_t found, uint64_t *badge_out);

/* serve_files.c: a badge names an open file, which lives while it has handles or calls. */
err_t badge_require_room(uint32_t user); /* before an open that may create or truncate the file */
err_t badge_create(struct opener *opener, handle_t *handle);
err_t badge_hold(uint64_t badge);
err_t badge_note_lock(uint64_t badge, const struct range_lock *lock); /* before it is requested */
void badge_release(uint64_t badge);
/* Its last handle has gone, and badge_release is to follow. True: that may release locks. */
bool badge_close(uint64_t badge);
/* Blocks until the inode's open files that are closed by now have released their locks, or `caller` is closed itself.
 */
void badges_await_closes(uint64_t inode, uint64_t caller, uint64_t deadline);
struct opener *badge_opener(uint64_t badge);                                        /* NULL if it names none */
err_t request_origin(const struct request *r, bool changes, struct origin *origin); /* of a request on an open file */

/* mirror.c */
err_t serve_memory(struct request *r, const struct file_memory_in *in, struct file_memory_out *out);
/* `is_alone`: no other program has the file mapped writable. Blocks. */
err_t mirror_map(const struct opener *o, const struct file_memory_in *in, struct origin origin, bool is_alone,
                 struct file_memory_out *out);
void mirror_describe(const struct file *file, struct data_file *saved); /* the caller holds the mutex */

/* refusals.c. Returns E_QUOTA, or REPLY_LATER. */
err_t refuse_for_quota(struct request *r, uint32_t user);
void refusal_note(const struct request *r, err_t err);
uint32_t refusal_of(uint64_t share); /* enum shortage */

/* serve_locks.c */
err_t serve_lock(struct request *r, const struct file_lock_in *in, struct file_lock_out *out);
err_t serve_lock_test(struct request *r, const struct file_lock_test_in *in, struct file_lock_test_out *out);
void serve_peer(struct envelope *envelope); /* rpc_receive, which it delays for QUERY_AFTER_CLOSES */

/* lock_waiters.c */
err_t lock_waiters_add(struct request *r, struct range_lock lock, uint64_t task); /* REPLY_LATER or E_FULL */
void lock_waiters_wake(void); /* after a lock was released on this node */
