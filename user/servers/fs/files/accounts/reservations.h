/* The space that this node has reserved for mappings and for fallocate; reservations.c has the rules. Those that return
 * an err_t block, and fail with E_FULL or E_QUOTA. `is_limited` is as in struct opener. */
#pragma once

#include "files/file.h"
#include "store/free_space.h"

struct space {
    struct mutex reading, reserving;
    uint64_t read_at, total_bytes; /* 0: the stores could not tell */
    uint64_t free_bytes;           /* beside the reservations */
    uint64_t spent_bytes;          /* since the reading */
    uint32_t reserving_files;
    err_t (*read_status)(struct fs *fs, struct fs_status *status, struct array *store_rows); /* blocks */
};

/* Blocks. The free space of /data beside the reservations. Its total is 0 if the stores cannot tell. */
struct free_space reservations_read_space(struct fs *fs);

/* Before any write. It checks only that the reservations can still be kept. */
err_t reservations_admit_write(const struct file *file, size_t bytes, bool is_limited);

/* For the others, the caller holds the file's mutex. This one comes before the first page of a block is pinned. */
err_t reservations_admit_fault(const struct file *file, uint64_t offset, bool is_limited);
/* From now on, the file can grow by that much, until the opener is closed. */
err_t reservation_make(struct file *file, uint64_t opener, uint64_t bytes, bool is_limited);
void reservation_end(struct file *file);

static inline uint64_t reservation_left(const struct file *file)
{
    const uint64_t target = file->reservation.allocated_bytes;
    return target ? target - smaller(target, file_allocated_bytes(file)) : 0;
}
