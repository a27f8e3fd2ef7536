/* The rows of abi/idl/recovery.msg. Checkpoints store struct data_file, so a change needs a new version of those. */
#pragma once

#include <abi/file.h>

#define DATA_PATH_BYTES 1024u

struct data_inode {
    struct file_attributes attributes;
    uint64_t token, digest;         /* as in struct change_claim */
    uint64_t lock_count, lock_task; /* see recovery.hold */
    uint64_t is_removed;            /* it has no name but hidden ones */
    char path[DATA_PATH_BYTES];     /* below /data; empty if it has no name, or that is too long */
};

/* An open file. */
struct data_file {
    struct file_attributes attributes;
    uint64_t volume, position;
    uint32_t flags, user;
    uint64_t lock_count; /* from recovery.hold */
    uint64_t memory;     /* the serial of the Memory that shared mappings show, or 0 */
    uint64_t mapped_low, mapped_high;
    uint32_t has_stores; /* 0 unless a program has mapped it writable; then the number of servers that hold `memory` */
    uint32_t has_locks;  /* this open file holds locks */
    char path[DATA_PATH_BYTES]; /* as in struct data_inode */
};

static inline bool data_file_may_store(const struct data_file *file)
{
    return (file->flags & (OPEN_WRITE | OPEN_APPEND)) == OPEN_WRITE;
}
