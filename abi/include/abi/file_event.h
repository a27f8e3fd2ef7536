/* What file servers and the mover exchange with the name space about watches and proxies. */
#pragma once

#include <abi/inotify.h>
#include <abi/saved.h>

/* An id means a node of the name space, an inode of /data, or an inode of one layer. */
enum file_space { SPACE_NONE, SPACE_NAMES, SPACE_DATA, SPACE_LAYERS /* plus a layer's, in the low half */ };

/* The space of the NFS mount with this device number. It is the same on every node, and no layer has its low half. */
static inline uint64_t file_space_of_mount(uint32_t device)
{
    return (uint64_t)device << 32;
}

struct file_key {
    uint64_t space, id;
};

struct file_name {
    struct file_key directory;
    char text[256];
};

/* Any key may be zero. IN_CREATE has a `file` only for a further link. IN_MOVE is a whole rename. IN_DELETE_SELF ends
 * the watches of the file, or with IN_MOVE of the replaced one. IN_Q_OVERFLOW: changes of the file may be missing. */
struct file_event {
    uint32_t mask;
    uint32_t mode, user, group; /* of the file */
    struct file_key file, replaced;
    struct file_name name, new_name;
};

struct watched_file {
    uint64_t id, mask;
};

/* For capture.msg, beside enum saved_kind. Checkpoints store their records from format level 6 on. */
enum saved_event_kind {
    SAVED_QUEUE = 96,  /* on a queue: whole events, from the offset in the index. load: appends them */
    SAVED_QUEUE_WATCH, /* on a queue. The subject is the task */
    SAVED_PROXY        /* on an open file, or on the name space with a socket's badge as the subject */
};

#define COUNTER_INOTIFY 16u /* as the type of a counter: it is a queue. Its saved count is its last watch's number */

struct saved_queue_watch {
    struct file_key file;
    uint32_t number, mask;
    uint32_t is_tasks;           /* the file moves with the task */
    char path[SAVED_PATH_BYTES]; /* in SPACE_NAMES */
};
