/* The messages of ONC RPC (RFC 5531), NFS and MOUNT version 3 (RFC 1813), and NLM version 4. libnfs has their codecs.
 */
#pragma once

#include <abi/types.h>
#include <libnfs-raw-mount.h>
#include <libnfs-raw-nfs.h>
#include <libnfs-raw-nlm.h>
#include <libnfs-raw-portmap.h>

#define E_STALE E_COMPACTED /* which is ESTALE to programs */

#define TRANSFER_BYTES_MAX (512u << 10) /* of one READ or WRITE */
#define REPLY_BYTES_MAX    (TRANSFER_BYTES_MAX + 4096u)
#define CALL_BYTES_MAX     2560u /* without a WRITE's data */
#define LAST_FRAGMENT      0x80000000u
#define XID_OFFSET         4u /* in a call, after the record mark */
#define NO_GROUP           UINT32_MAX

/* A user as the NFS server knows it. Equal identities have one address, and last as long as the process. */
struct identity {
    uint32_t uid, gid, group_count;
    const uint32_t *groups;
};

/* NULL without memory. */
const struct identity *identity_find(const struct identity *like);

struct procedure {
    uint32_t number;
    bool (*arguments)(ZDR *zdr, void *arguments);
    bool (*result)(ZDR *zdr, void *result);
    size_t result_bytes;
    const struct program *program; /* NULL: that of its connection. The server may lack any other */
};

struct program {
    uint32_t number, version;
    const char *name;
};

struct call_text {
    const struct procedure *procedure;
    void *arguments;
    const struct identity *who;
    uint32_t group;   /* is sent if `who` has it, also among more than 16 groups */
    const void *data; /* of a WRITE, whose arguments have none */
    uint32_t data_bytes;
};

extern const struct program nfs_program, mount_program, lock_program, port_program;
extern char machine_name[64];

#define NFS_PROCEDURES(X)                                                                                              \
    X(GETATTR)                                                                                                         \
    X(SETATTR)                                                                                                         \
    X(LOOKUP)                                                                                                          \
    X(ACCESS)                                                                                                          \
    X(READLINK)                                                                                                        \
    X(READ)                                                                                                            \
    X(WRITE)                                                                                                           \
    X(CREATE)                                                                                                          \
    X(MKDIR)                                                                                                           \
    X(SYMLINK)                                                                                                         \
    X(MKNOD)                                                                                                           \
    X(REMOVE)                                                                                                          \
    X(RMDIR)                                                                                                           \
    X(RENAME)                                                                                                          \
    X(LINK)                                                                                                            \
    X(FSSTAT)                                                                                                          \
    X(FSINFO)                                                                                                          \
    X(COMMIT)
#define DECLARE_PROCEDURE(NAME) extern const struct procedure nfs_##NAME;
NFS_PROCEDURES(DECLARE_PROCEDURE)
extern const struct procedure any_NULL, port_GETPORT, mount_MNT, lock_TEST, lock_LOCK, lock_UNLOCK;

/* They use the connection of NFS. E_AGAIN: the server has no ACLs. */
extern const struct procedure acl_GET, acl_SET;

/* The result of these two is a listing_head. libnfs would decode the entries by recursion, to any depth. */
extern const struct procedure nfs_READDIR, nfs_READDIRPLUS;
struct listing_head {
    nfsstat3 status;
    post_op_attr directory;
    cookieverf3 verifier;
};
/* Decodes the next entry. After the last one, its name is NULL and *is_end_out tells whether the directory ends. */
bool message_next_entry(ZDR *zdr, bool is_plus, entryplus3 *entry_out, bool *is_end_out);

/* Returns the length, or 0 if the call does not fit. The xid is left to be filled in. */
uint32_t message_encode_call(const struct program *program, const struct call_text *text, char to[CALL_BYTES_MAX]);
/* Leaves `zdr` at the result. E_AGAIN: the server does not run the program yet. */
err_t message_decode_header(ZDR *zdr);
err_t message_decode_result(ZDR *zdr, const struct procedure *procedure, void *result_out);

err_t error_of_status(nfsstat3 status);
