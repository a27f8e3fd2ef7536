/* The mover's work on NFS mounts. A server can be down for any time, and a node saves one task at a time, so each call
 * that needs a server has a deadline. A missed deadline only fails this try of the save or the restore. */
#pragma once

#include <abi/net_mounts.h>
#include <idl/capture.h>
#include <idl/file.h>

#include "../mover.h"

#define ANSWER_MS 10000u
#define FLUSH_MS  30000u /* for the writes to one file */

/* ---- clients.c ---- */

struct nfs_mount {
    uint32_t number, flags;
};

bool nfs_identify(handle_t handle, struct nfs_mount *mount_out);
/* The client of a mount, with a user's rights. The handle stays the mover's. HANDLE_NONE: the mount was removed. */
handle_t nfs_client(uint32_t number, uint32_t user);
/* Of a mount that one of those two has found. */
const char *nfs_name(uint32_t number);
/* Visits the clients that run on this node, with the admin role's rights. */
void nfs_each_client(void (*visit)(uint32_t number, handle_t client));

uint32_t nfs_user_of(const struct saved_net_file *file); /* with whose rights the task has it */
/* `what` is SAVED_NET_FILE or SAVED_NET_TRIAL, and the owner's rights apply. E_NO_ENTRY also if the mount was removed.
 */
err_t nfs_load(uint32_t number, enum saved_net_kind what, const struct saved_net_file *file, handle_t *file_out);
/* A clause about a file for which that has failed permanently. NULL: it has succeeded, or another try may. */
const char *nfs_loss_text(err_t err);
bool nfs_is_silent(err_t err); /* whether the error means that the server does not answer */
/* For messages, so it may be shortened. It is valid until the next call. */
const char *nfs_path_text(uint32_t number, const struct saved_net_file *file);

/* ---- restore_files.c ---- */

handle_t nfs_reopen(uint32_t number, const struct saved_net_file *saved);

/* ---- outputs.c ---- */

/* Copies what the checkpoint had of an output file, and makes the image's records refer to the copy. */
void nfs_output_copy(uint32_t number, const struct saved_net_file *saved);
