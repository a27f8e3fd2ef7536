/* The body of a checkpoint's image: records, each a struct record and its bytes, padded to a multiple of 8.
 *
 * A record has a kind and an owner, which is the id of the object that it describes or belongs to. The id of a kernel
 * object is its serial on the node where it was saved. Records of one kind and owner are in order. */
#pragma once

#include <abi/capture.h>
#include <abi/file_event.h>
#include <abi/recovery.h>
#include <abi/saved.h>
#include <abi/saved_net.h>
#include <abi/saved_terminal.h>
#include <abi/saved_watch.h>
#include <abi/topology.h>

#define ID_ENDPOINT (1ull << 60) /* plus a count */
#define ID_NODE     (2ull << 60) /* plus saved_node.id */
#define ID_PIPE     (3ull << 60) /* plus saved_file.pipe */
#define ID_STREAM   (4ull << 60) /* plus saved_connection.badge */

enum record_kind {
    RECORD_MEMBER = 1,   /* struct saved_member; the owner is its Budget, or 0 */
    RECORD_PROCESS,      /* struct process_record */
    RECORD_THREAD,       /* of a process: struct thread_record */
    RECORD_VECTORS,      /* of a thread: a page */
    RECORD_SIGNAL,       /* of a process: struct captured_signal */
    RECORD_WATCH,        /* of a process: struct captured_watch */
    RECORD_REGION,       /* of a process: struct captured_region */
    RECORD_HANDLE,       /* of a process: struct handle_record, for each entry of its table */
    RECORD_PAGES,        /* of a process, a Memory, a node or a copied file: some struct page */
    RECORD_MEMORY,       /* struct memory_record */
    RECORD_NOTIFICATION, /* struct captured_object */
    RECORD_ENDED,        /* struct captured_object: an object of any type that can only say that it has ended */
    RECORD_NODE,         /* struct saved_node, for each of its names */
    RECORD_BYTES,        /* of a pipe, a symbolic link, a stream or an inotify queue */
    RECORD_ENDPOINT,     /* struct endpoint_record, and then one of the next five */
    RECORD_PROCESS_HANDLE,
    RECORD_FILE,
    RECORD_SOCKET,
    RECORD_LAYER,
    RECORD_SET,
    RECORD_LOCK,        /* of an open file: struct saved_lock */
    RECORD_MESSAGE,     /* of a socket: the used part of a struct saved_message */
    RECORD_ENTRIES,     /* of a root: some struct saved_entry */
    RECORD_SET_WATCHES, /* of a set: some struct saved_watch */
    RECORD_CONNECTION,  /* version 2. Of an endpoint in place of RECORD_SOCKET, or of a listener: saved_connection */
    RECORD_DATA_FILE,   /* version 2. Of an endpoint of /data, in place of RECORD_FILE: struct data_file */
    RECORD_XATTRS,      /* of a node: a set of abi/xattr.h */
    RECORD_QUEUE_WATCH, /* of an inotify queue: the used part of a struct saved_queue_watch */
    RECORD_PROXY,       /* of an open file or a socket: struct file_attributes of its name in /data, or
                           struct saved_net_proxy */
    RECORD_PACKETS,     /* of a pipe: all its struct pipe_packet */
    RECORD_SENDER,      /* of a socket: struct saved_sender */
    RECORD_NET_FILE,    /* of an endpoint of an NFS mount, in place of RECORD_FILE: struct saved_net_file */
    RECORD_IDENTITY,    /* of a member of a job: struct member_identity */
    RECORD_UNSENT,      /* of a stream between members: the bytes that its peer may lack */
    RECORD_ALLOCATION,  /* version 3. A uint32_t: the member's, whose log it continues */
    RECORD_TERMINAL,    /* of a side of a pseudo-terminal: struct saved_terminal. A master has RECORD_BYTES */
    RECORD_KINDS
};

struct record {
    uint32_t kind, bytes;
    uint64_t owner;
};

/* A page that is not listed is absent, or in a file holds zeros. */
struct page {
    uint64_t at; /* its address or offset */
    uint64_t hash[2];
    uint32_t pack, slot; /* an index of checkpoint_header.packs, and the place in that file (packs.c) */
};

struct process_record {
    struct captured_process process;
    uint64_t budget;
    uint64_t usable_features; /* the high half of checkpoint_cpu_features(); absent up to release 0.4 */
};

struct thread_record {
    struct captured_thread thread;
    struct cpu_mask affinity; /* absent up to release 0.4 */
};

struct handle_record {
    handle_t number;
    uint32_t rights;
    uint64_t id; /* 0: the entry is free */
};

enum memory_role {
    MEMORY_OWN,
    MEMORY_FIXED,   /* the contents of a file, which never change, and for which the task does not pay */
    MEMORY_PINNED,  /* an IPC buffer */
    MEMORY_OF_NODE, /* shared mappings of one of the task's files show it */
    MEMORY_OF_DATA, /* version 2: those of a file in /data */
    MEMORY_OF_NET   /* those of a file on NFS, which cannot store */
};

struct memory_record {
    struct captured_object object;
    uint64_t role;
};

enum server_kind {
    TO_NAMES,
    TO_DATA,
    TO_NET,
    TO_IMAGES,
    TO_PROCESSES,
    TO_OUTPUT,
    TO_ERRORS,
    TO_CLUSTER,
    TO_REGISTRATION,
    TO_TERMINALS,
    SERVERS
};

/* A server can also be the client of an NFS mount: this plus the mount's number. */
#define TO_FIRST_MOUNT 0x100u

struct endpoint_record {
    uint32_t server, is_service; /* `is_service`: the server itself, with the rights of the badge's user */
    uint64_t badge;
    uint64_t inode; /* of a socket, an unnamed pipe or a counter, or else 0; absent up to release 0.8 */
};
