/* Between the files of the C library that map memory. */
#pragma once

#include <abi/paging.h>
#include <fcntl.h>
#include <limits.h>
#include <os/memory.h>
#include <os/replica.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "process/process.h"

/* A request of mmap. `at` becomes the result. */
struct mapping {
    uint64_t at, bytes, offset;
    int protection, flags;
};

/* The first region that ends above `address` and starts below `end`. */
static inline bool region_next(uint64_t address, uint64_t end, struct region_info *out)
{
    return address < end && !os_control(os_process(), OP_PROCESS_REGION, address, (uint64_t)out, 0, 0).err &&
           out->start < end;
}

/* --- mman.c --- */
/* Maps `bytes` of a Memory, or zeros, where and how the request says. */
err_t mapping_place(struct mapping *m, handle_t memory, uint64_t offset, uint64_t bytes);
/* Allocates the pages of a new mapping if its flags or mlockall ask for that. */
void mapping_populate(const struct mapping *m);

/* --- sysv_shm.c, linked only if the program uses it --- */
/* The range has a new mapping. It came from the address `from`, unless that is 0. */
void attachments_replace(uint64_t at, uint64_t bytes, uint64_t from) __attribute__((weak));

/* --- file_map.c --- */
/* Blocks. */
int map_file(struct mapping *m, int fd);

/* --- views.c --- */
/* A file with MAP_SHARED mappings whose stores must be written back. It keeps the file open while any is left. */
struct view {
    struct view *next;
    handle_t memory;       /* that its mappings show, unless it has a replica. A move changes its serial */
    uint64_t mapped_bytes; /* in this process */
    uint64_t leaving_bytes;
    struct open_file *file;
    bool claims;              /* it is in /data, where one node at a time may store */
    bool stores;              /* it has been mapped writable */
    struct os_memory replica; /* for a file that is served by another node; see remote_map.c */
    handle_t token;
    uint64_t device, inode; /* the replica's key in the process server */
};

/* Maps a file whose Memory is `memory`, or that is remote if there is none. Blocks. */
err_t view_map(struct mapping *m, struct open_file *file, const struct stat *status, handle_t memory);
/* Around a call that unmaps the range. views_leave writes its stores back, and if it returns true, views_left must
 * follow. */
bool views_leave(uint64_t at, uint64_t bytes, err_t *err_out);
void views_left(bool unmapped);
/* These block. */
err_t views_sync(uint64_t at, uint64_t bytes);
err_t views_allow_stores(uint64_t at, uint64_t bytes);
/* Before the region grows by `bytes` that show its Memory from `offset`, and with negative bytes if that failed. */
err_t views_grow(const struct region_info *region, uint64_t offset, int64_t bytes);

static inline bool file_may_store(const struct open_file *file)
{
    return (file->flags & (O_ACCMODE | O_APPEND)) == O_RDWR;
}

/* --- remote_map.c --- */
err_t replica_open(struct view *v, const struct stat *status);
/* Has the process server save the stores that are left when the last mapper ends. */
err_t replica_protect(const struct view *v);
/* Writes stores to the file, and with `refresh` brings the file's changes into the mapping. Blocks. */
err_t replica_sync(const struct view *v, uint64_t offset, uint64_t bytes, bool refresh);

/* --- named.c --- */
#define NAMED_PATH_BYTES (NAME_MAX + sizeof "/dev/shm/.sem.")
int named_path(const char *prefix, const char *name, char path[NAMED_PATH_BYTES]);
/* Creates a file of `bytes` that begins with `start`. The name appears only then. Returns 0 or an errno value. */
int named_create(const char *path, mode_t mode, const void *start, size_t start_bytes, uint64_t bytes);
