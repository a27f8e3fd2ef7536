/* What the rest of the mover calls in nfs/, which has all of its work on NFS mounts. */
#pragma once

#include <abi/types.h>

struct object;
struct saved_net_proxy;

/* ---- clients.c ---- */

bool nfs_serves(handle_t handle);
handle_t nfs_client_restore(uint32_t number, uint32_t user);
/* After watches in mounts were attached. A client that starts later finds them itself. */
void nfs_watches_resume(void);

/* ---- save_files.c ---- */

void nfs_files_begin(void);                     /* at the start of a capture, once the task has stopped */
bool nfs_endpoint_save(const struct object *o); /* false: no mount's client serves it */
/* Whether the Memory is that of a shared mapping which a restore can make again. */
bool nfs_memory_is_saved(const struct object *o);
/* After the trial capture, while the task runs. It asks the servers whether a restore could succeed. */
void nfs_files_try(void);

/* ---- restore_files.c ---- */

/* Before an undo. It changes no file that exists, and gives the handles to restored_set(). */
void nfs_files_restore(void);
handle_t nfs_memory_restore(uint64_t serial);
/* `is_open`: for an end of a pipe, whose permissions the server has checked already. `reference` binds a socket. */
handle_t nfs_proxy_restore(const struct saved_net_proxy *saved, bool is_open, handle_t reference);

/* ---- outputs.c ---- */

void nfs_outputs_finish(void);  /* when little else can fail */
void nfs_outputs_abandon(void); /* when the mover fails */
