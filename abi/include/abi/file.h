/* Numbers of the names and file services. */
#pragma once

#include <abi/types.h>

enum file_kind {
    FILE_REGULAR = 1,
    FILE_DIRECTORY = 2,
    FILE_TERMINAL = 3,
    FILE_PIPE = 4,
    FILE_ENDPOINT = 5,
    FILE_SOCKET = 6,
    FILE_SYMLINK = 7,
    FILE_COUNTER = 8 /* see names.counter */
};

enum open_flags {
    OPEN_READ = 1,
    OPEN_WRITE = 2,
    OPEN_CREATE = 4,
    OPEN_EXCLUSIVE = 8,
    OPEN_TRUNCATE = 16,
    OPEN_APPEND = 32,
    OPEN_DIRECTORY = 64,
    OPEN_NO_WAIT = 128 /* a named pipe opens without its other end; other files ignore it */
};

enum file_device {
    FILE_DEVICE_BUNDLE = 1,
    FILE_DEVICE_MEMORY = 2,
    FILE_DEVICE_PIPES = 3,
    FILE_DEVICE_DATA = 4,
    FILE_DEVICE_IMAGE = 5
};

struct file_attributes {
    uint32_t kind; /* enum file_kind */
    uint32_t mode; /* 07777 */
    uint32_t links, user, group;
    uint32_t device; /* enum file_device */
    uint64_t inode, bytes, allocated_bytes;
    uint64_t accessed_ns, modified_ns, changed_ns;
};
_Static_assert(sizeof(struct file_attributes) == 72, "file_attributes");

enum file_change {
    CHANGE_MODE = 1,
    CHANGE_USER = 2,
    CHANGE_GROUP = 4,
    CHANGE_ACCESSED = 8,
    CHANGE_MODIFIED = 16,
    CHANGE_LINK = 32 /* change a final symbolic link itself */
};

/* file.memory answers with the Memory, the offset of the file's first byte in it, and the file's size. Without
 * FILE_MAP_SHARED the contents never change, and E_BUSY says that the file is mapped shared. */
enum file_map {
    FILE_MAP_SHARED = 1, /* the Memory and the file are one; it is writable if the open file is */
    FILE_MAP_STORES = 2  /* the caller is about to map it writable */
};

enum file_lock_type { FILE_UNLOCKED = 0, FILE_LOCK_SHARED = 1, FILE_LOCK_EXCLUSIVE = 2 };
/* As a lock's owner: the open file owns the lock (flock). Such locks never conflict with record locks. */
#define FILE_LOCK_FLOCK 0

#define FILE_OFFSET_OWN     UINT64_MAX
#define FILE_OFFSET_NO_WAIT (UINT64_MAX - 1) /* of a pipe: E_AGAIN instead of waiting; E_INVALID before release 0.3 */
/* For file.write on a pipe: writes nothing, and waits until an end has been read or polled for input. E_PIPE: all such
 * ends were closed first. E_INVALID before release 0.8. */
#define FILE_OFFSET_AWAIT_READER (UINT64_MAX - 2)
/* RAW: no line editing, no ^C; a line feed that arrives is delivered as what the Enter key sends, a carriage return.
 * BINARY (with RAW): every byte passes unchanged, in both directions. */
enum { TERMINAL_RAW = 1, TERMINAL_NO_ECHO = 2, TERMINAL_BINARY = 4 };
enum { POLL_READABLE = 1, POLL_WRITABLE = 2, POLL_HANGUP = 4, POLL_INPUT_ENDED = 16 /* of a socket */ };

enum watch_action {
    WATCH_ADD = 1,    /* E_NO_ENTRY if the file's server has no such set */
    WATCH_REMOVE = 2, /* also of a set: whichever file has the key */
    WATCH_CHANGE = 3,
    WATCH_OPEN_SET = 4 /* makes the set if need be. It ends with its last handle */
};
/* With POLL_* in the events of file.watch. */
enum { WATCH_EDGE = 0x100, WATCH_ONCE = 0x200 };

struct watch_event {
    uint64_t data;
    uint32_t key, events;
};
#define WATCH_EVENTS_MAX 128u /* in one answer */

enum counter_type { COUNTER_EVENTS = 1, COUNTER_SEMAPHORE = 2, COUNTER_TIMER = 3, COUNTER_REALTIME_TIMER = 4 };
enum timer_action {
    TIMER_GET = 0,
    TIMER_SET_AFTER = 1,
    TIMER_SET_AT = 2,
    TIMER_SET_AT_UNTIL_STEP = 3 /* a step of the date makes a read fail with E_CANCELLED */
};
