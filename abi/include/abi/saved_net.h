/* The records of abi/idl/capture.msg for the client of an NFS mount. Checkpoints store them from level 9 on. */
#pragma once

#include <abi/saved.h>

#define SAVED_NET_HANDLE_BYTES 64u

enum saved_net_kind {
    /* save, on an open file: with a subject, its writes are made durable first. A refusal comes with the record, and
     * is a clause about the file.
     * load, on the client: opens the file as the caller's user. E_NO_ENTRY: it is gone. E_ACCESS: the user may not open
     * it. E_UNREACHABLE: the server rejects this node. */
    SAVED_NET_FILE = 128,

    /* The others go to the client itself. */
    SAVED_NET_TRIAL,  /* load: answers as SAVED_NET_FILE would, and opens nothing */
    SAVED_NET_WRITES, /* save: waits for the writes to files that the task in the subject has closed */
    SAVED_NET_PAGES,  /* save: E_NOT_FOUND unless it fills the Memory with the subject's serial. Waits for the server */
    SAVED_NET_ARRIVAL /* load: a task has come from another node, so all cached attributes expire */
};

/* Which file of which export. */
struct net_file_id {
    uint64_t inode;  /* the server's file id */
    uint32_t source; /* a checksum of the mount's name, host and export */
    uint32_t handle_bytes;
    uint8_t handle[SAVED_NET_HANDLE_BYTES];
};

struct saved_net_file {
    struct net_file_id id;
    uint64_t position;
    uint64_t bytes;      /* of the file */
    uint64_t memory;     /* the serial of the Memory that its shared mappings show, or 0 */
    uint8_t verifier[8]; /* of a directory's listing */
    uint32_t kind, flags, user, reserved;
    char path[SAVED_PATH_BYTES]; /* below the mount's root, where it was last seen */
};

/* What the name space answers to SAVED_PROXY for a named pipe or a socket in a mount; see special.granted_proxy. */
struct saved_net_proxy {
    struct file_attributes attributes;
    uint64_t identity;
    uint32_t granted, reserved;
};
