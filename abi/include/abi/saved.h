/* The records of abi/idl/capture.msg. Checkpoints store them, so a change needs a new version of that format. */
#pragma once

#include <abi/file.h>
#include <abi/socket.h>

#define SAVED_PATH_BYTES 1024u
#define LAYERS_DIRECTORY "/tmp/.layers" /* has a directory for each layer of an image, named by its number */

/* A kind with several records is read from index 0 on, then from each `next`, until E_NOT_FOUND. */
enum saved_kind {
    /* On the control handle of a task's first process. */
    SAVED_TASK = 16,      /* load, before it starts: answers with its Budget. Subject 0 makes it movable */
    SAVED_MEMBER,         /* with its Budget. load: parents first; answers with the new serial */
    SAVED_STARTED,        /* load: `related` is the Process of the member whose serial is the subject */
    SAVED_PROCESS_HANDLE, /* save: what the badge in the subject stands for. load: mints such a handle */

    /* On the name space. The subject is the task of a struct task_mark. */
    SAVED_NODE,      /* the task's files, each with a handle to read it. load: marks the file that has the path */
    SAVED_DIRECTORY, /* load: all files below the directory, whose path is the record, are the task's */
    SAVED_REMOVAL,   /* load: removes the task's files, but for those that others have used */

    /* On an open file of the name space, of /data or of an image. */
    SAVED_FILE,  /* load: on a counter, sets its count; on the service of /data, opens the inode */
    SAVED_BYTES, /* of a pipe, from the offset in the index */
    SAVED_LOCK,

    SAVED_SOCKET,  /* load: after binding; `related` is the peer of a Unix socket. The subject is the task */
    SAVED_MESSAGE, /* the subject counts the pieces of a socket's input, and the index is an offset in one */

    SAVED_LAYER, /* on the root of an image. load: empties its layer, and answers with that one's number */
    SAVED_ENTRY, /* as many as fit, parents first. load: one */

    SAVED_OUTPUT, /* on a task's output stream: `next` is how much the task has written */
    SAVED_LENGTH, /* load, on a file of /data: shortens it to the subject. E_BUSY: its length is not the record */

    /* On a TCP socket. save: the subject is 0 for the socket itself, or a place in its queue, from 1. */
    SAVED_CONNECTION, /* load: on a new socket; `related` is its peer */
    SAVED_STREAM,     /* what its peer has written and it has not read, from the offset in the index. load: appends */
    SAVED_CONNECTED,  /* load, last: wakes its watchers. `related` is the listener whose queue takes it */

    /* save, on the control handle of a task's first process: `next` is its share (abi/share.h), also after its end.
     * With a subject: E_NOT_FOUND unless a task with that share still runs. */
    SAVED_SHARE,

    /* load, on the name space. */
    SAVED_END,      /* the record is a struct saved_end. Answers with the bytes that it has freed */
    SAVED_LEFTOVER, /* the record is a path. E_BUSY: it is in use. Answers with the share that may still use it, or 0 */

    /* load, on the name space. Answers whether the task that a struct saved_end names has met a disk error in a scratch
     * file or, if it names none, with how many tasks ever have. */
    SAVED_DISK_ERRORS,

    /* load, on the control handle of a frozen task's first process: until it is thawed, signals to the task fail with
     * E_AGAIN. They would not reach the copy that continues. */
    SAVED_DEPARTURE,

    /* load, on a socket or an open file of the name space: the record is a struct saved_status. `related` is the task's
     * scratch directory. For a socket, an unnamed pipe and a counter, the save of SAVED_SOCKET or SAVED_FILE gives the
     * inode number as `next`. */
    SAVED_STATUS,

    /* load, on the name space: the task's files are restored, so copies from its earlier stay get new inode numbers. */
    SAVED_ARRIVAL,

    /* load, on the name space. Answers whether a file in /tmp was last changed by the task that a struct saved_end
     * names. Those of layers do not count, and those of scratch directories only with a subject. */
    SAVED_CHANGES
};

/* An entry of the process table. */
struct saved_member {
    uint64_t memory_bytes, cpu_ns, peak_bytes, detail;
    uint32_t serial, tree; /* `tree` is the serial of the member whose Budget holds its own, or 0 */
    uint32_t process;      /* the low half of its Process's serial; 0: it is not attached yet, or has ended */
    uint32_t pid, parent, group, session, user;
    uint32_t cause, code, tree_flags, cpu_millis, priority, child_options, stop_changes, stop_signal;
    uint8_t is_first, ended, root, attached, owned, keep, change_unreported, fenced;
    char command[64];
};

struct saved_process_handle {
    uint64_t kind;   /* the badge, without the member */
    uint32_t member; /* its serial; 0: the handle is one of the service */
    uint32_t user;
};

struct saved_node {
    struct file_attributes attributes;
    uint64_t id;                 /* the same for all names of a file */
    uint64_t sequence;           /* its place in its directory */
    uint64_t memory;             /* the serial of the Memory that shared mappings show, or 0 */
    uint64_t reference;          /* of a socket's name: the socket's badge, or 0. Of a file: enum memfs_origin */
    char path[SAVED_PATH_BYTES]; /* empty: it was removed and is still open */
};

enum saved_file_kind {
    SAVED_AS_NODE = 1, /* a file of the task */
    SAVED_AS_PATH,     /* a directory or a device that every node has, or a file of an image */
    SAVED_AS_COPY,     /* a file of the boot bundle, which an upgrade replaces */
    SAVED_AS_PIPE,     /* with `node` if it is a named one */
    SAVED_AS_COUNTER,
    SAVED_AS_INODE /* in /data */
};

/* The `mode` of a timer that was set to a date. Release 0.7 leaves it 0, and ignores it. */
enum saved_timer_mode { SAVED_FOLLOWS_DATE = 1, SAVED_REPORTS_STEPS = 2, SAVED_HAS_STEP = 4 };

struct saved_file {
    uint32_t kind, flags, user;
    uint32_t ends, had_writer; /* of a pipe: its open files */
    uint32_t counter_type, mode;
    uint32_t capacity; /* of a pipe; 0: the default */
    uint64_t node;     /* the id of a struct saved_node, an inode, or the number of a layer */
    uint64_t pipe, position;
    uint64_t count;                    /* of a counter, or the bytes of a pipe or a copy */
    uint64_t deadline_ns, interval_ns; /* the server gives its monotonic time, and a checkpoint has the real time */
    char path[SAVED_PATH_BYTES];
};

struct saved_lock {
    uint64_t owner, first, last, type;
};

#define SAVED_SETTINGS 32u

struct saved_socket {
    struct socket_address local, peer;
    uint64_t peer_badge; /* of a Unix socket whose peer is open */
    uint32_t family, type, error, backlog;
    uint32_t settings[SAVED_SETTINGS];
    uint8_t bound, listens, connected, input_ended, output_ended, end_told;
    uint8_t has_connections; /* TCP: it is one, or has some in its queue. SAVED_CONNECTION describes them */
    uint8_t was_connection;  /* TCP: it can only report how it ended */
};

/* Only in version 2 of the format. `socket.input_ended` holds once the stream has been read. */
struct saved_connection {
    struct saved_socket socket; /* its `peer_badge` is 0 if the peer has closed */
    uint64_t badge;
    uint8_t is_local; /* its peer is a socket of this node, or was one */
    uint8_t is_queued, reserved[6];
};

struct saved_message {
    struct socket_address from;
    uint32_t offset, bytes; /* where `data` begins in the piece, and the length of the piece */
    uint8_t data[3584];
};

struct saved_layer {
    uint64_t number, sequence;
    char hash[72];
};

struct saved_entry {
    struct file_attributes attributes;
    uint64_t sequence, stored;
    uint32_t depth; /* 0: the root */
    uint8_t changed, shadows, removed, mount_point;
    char name[256];
};

/* It is not stored. What only the server can set. */
struct saved_status {
    struct file_attributes attributes; /* the inode number and, of a file in memory, the times */
    uint64_t sequence;                 /* as in struct saved_node; 0: the name stays where it is */
};

/* It is not stored. With neither a task nor a share, it says that all tasks of the node were killed. */
struct saved_end {
    uint64_t task; /* of its mark; 0: it is not movable */
    uint64_t share;
    uint64_t has_failed;
};
