/* What the servers share in serving file.allocate. Pure. */
#pragma once

#include <abi/directory.h>

#define VFS_ALLOCATE_STEP (4u << 20) /* the bytes that one request stores or frees */

struct vfs_allocation {
    uint32_t action; /* enum allocate_action */
    uint64_t offset, end;
};

/* `bytes_max` is the length of the largest file. */
static inline err_t vfs_check_allocation(const struct vfs_allocation *a, uint64_t bytes_max)
{
    if (a->action < ALLOCATE_CHECK || a->action > ALLOCATE_PUNCH || a->end <= a->offset)
        return E_INVALID;
    return a->action != ALLOCATE_PUNCH && a->end > bytes_max ? E_TOO_BIG : E_OK;
}

/* The end of the part that applies to a file of this length. It may lie before the offset. */
static inline uint64_t vfs_allocation_end(const struct vfs_allocation *a, uint64_t file_bytes)
{
    return a->action == ALLOCATE_GROW || a->end < file_bytes ? a->end : file_bytes;
}

/* For ALLOCATE_CHECK: the least that the range needs, wherever the file's holes are. */
static inline uint64_t vfs_allocation_need(const struct vfs_allocation *a, const struct file_attributes *file)
{
    const uint64_t end = vfs_allocation_end(a, file->bytes), inside = end > a->offset ? end - a->offset : 0;
    return a->end - a->offset - (inside < file->allocated_bytes ? inside : file->allocated_bytes);
}
